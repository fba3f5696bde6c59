<?xml version="1.0" encoding="UTF-8"?>
<!-- An Artemis whose Proton-J is older than 0.35. `tests/steps/tools older-artemis` copies it. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>sizegate</groupId>
  <artifactId>older-artemis</artifactId>
  <version>0</version>
  <dependencies>
    <dependency>
      <groupId>org.apache.activemq</groupId>
      <artifactId>artemis-server</artifactId>
      <version>2.44.0</version>
    </dependency>
    <dependency>
      <groupId>org.apache.activemq</groupId>
      <artifactId>artemis-amqp-protocol</artifactId>
      <version>2.44.0</version>
    </dependency>
  </dependencies>
</project>

<?xml version="1.0" encoding="UTF-8"?>
<!-- Standard output belongs to the answers of the drivers. -->
<configuration>
  <appender name="errors" class="ch.qos.logback.core.ConsoleAppender">
    <target>System.err</target>
    <encoder><pattern>%level %logger{0} %message%n%exception{3}</pattern></encoder>
  </appender>
  <root level="WARN"><appender-ref ref="errors"/></root>
</configuration>

# Adds the ports of spec.tls to ../rabbitmq-operator.yaml. With caSecretName, you also need operator-certificates.yaml.
# Append each part to the setting or the container of the same name. Omit the lines for a plugin that you do not use.
# If you use mqtt_port_to_vhost_mapping, add the broker's new ports to it first.
additionalConfig: |
  listeners.ssl.default = 127.0.0.1:5674
  # rabbitmq_mqtt
  mqtt.listeners.ssl.default = 127.0.0.1:8884
  mqtt.proxy_protocol = true
  # rabbitmq_web_mqtt: sizegate ends WebSocket, so it needs an MQTT listener. The plugin's own listener stays unused.
  mqtt.listeners.tcp.wss = 127.0.0.1:1886
  web_mqtt.ssl.ip = 127.0.0.1
  web_mqtt.ssl.port = 25676
sizegate:
  args:
    - --listen=tls://[::]:5671
    - --upstream=amqps://127.0.0.1:5674
    - --tls-cert=/tls/tls.crt
    - --tls-key=/tls/tls.key
    - --upstream-tls-ca=/broker-ca/ca.crt
    # Change this to a name in your broker's certificate.
    - --upstream-tls-name=rabbitmq.default.svc
    # rabbitmq_mqtt
    - --listen=tls://[::]:8883
    - --upstream=mqtts://127.0.0.1:8884
    # rabbitmq_web_mqtt. If you have set web_mqtt.ssl.verify, add --tls-client-ca=[::]:15676=/tls/ca.crt,
    # or this port no longer demands certificates.
    - --listen=wss://[::]:15676
    - --upstream=mqtt://127.0.0.1:1886
  volumeMounts:
    # The operator creates this volume, whatever your cluster and its secret are called.
    - {name: rabbitmq-tls, mountPath: /tls, readOnly: true}
    - {name: sizegate-broker-ca, mountPath: /broker-ca, readOnly: true}
volumes:
  - name: sizegate-broker-ca
    secret:
      # Change this to a secret whose ca.crt has signed your broker's certificate.
      secretName: rabbitmq-ca
      items: [{key: ca.crt, path: ca.crt}]

# Adds MQTT and Web MQTT without TLS to ../rabbitmq-operator.yaml.
# Append each part to the setting or the container of the same name. Omit the lines for a plugin that you do not use.
# If you use mqtt_port_to_vhost_mapping, add the broker's new ports to it first.
additionalConfig: |
  # rabbitmq_mqtt
  mqtt.listeners.tcp.default = 127.0.0.1:1884
  mqtt.proxy_protocol = true
  # rabbitmq_web_mqtt: sizegate ends WebSocket, so it needs an MQTT listener. The plugin's own listener stays unused.
  mqtt.listeners.tcp.ws = 127.0.0.1:1885
  web_mqtt.tcp.ip = 127.0.0.1
  web_mqtt.tcp.port = 25675
sizegate:
  args:
    # rabbitmq_mqtt
    - --listen=[::]:1883
    - --upstream=mqtt://127.0.0.1:1884
    # rabbitmq_web_mqtt
    - --listen=ws://[::]:15675
    - --upstream=mqtt://127.0.0.1:1885

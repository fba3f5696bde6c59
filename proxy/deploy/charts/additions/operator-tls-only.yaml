# For disableNonTLSListeners. Add operator-tls.yaml but not operator-mqtt.yaml, and then remove these lines.
remove:
  - listeners.tcp.default = 127.0.0.1:5673
  - mqtt.listeners.tcp.wss = 127.0.0.1:1886
  - --listen=[::]:5672
  - --upstream=amqp://127.0.0.1:5673
# The first listener is now 5671, so replace the command of sizegate's startup probe with this one.
startupCommand: [/sizegate, top, --once, ":5671"]
# Only rabbitmq_web_mqtt needs this setting of spec.rabbitmq. It opens the local listener for the WebSocket clients,
# which additionalConfig cannot do here. If you have an advancedConfig, add the entry to its list.
advancedConfig: |
  [{rabbitmq_mqtt, [{tcp_listeners, [{"127.0.0.1", 1886}]}]}].

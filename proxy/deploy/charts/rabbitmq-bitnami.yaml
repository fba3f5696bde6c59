# sizegate for Bitnami's RabbitMQ chart. Add these settings to your own values, and keep your own lines and list entries.
# Do not pass this file beside your values: Helm would replace your texts and lists, such as extraVolumes.
# The steps are in docs/integrations/kubernetes.md. They end with `sizegate verify`.
# This file covers plain AMQP. With auth.tls.enabled, you also need additions/bitnami-tls.yaml.
# For MQTT, take the broker's lines and the flags of additions/operator-mqtt.yaml.
extraConfiguration: |
  listeners.tcp.default = 127.0.0.1:5673
  proxy_protocol = true
# The chart's network policy keeps port 9090 closed, which does not affect probes. To admit Prometheus, name its namespace:
# networkPolicy:
#   extraIngress:
#     - ports: [{port: 9090}]
#       from: [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: monitoring}}}]
initContainers:
  - name: sizegate
    image: registry.example/sizegate:0.3.0
    restartPolicy: Always
    args:
      - --listen=[::]:5672
      - --upstream=amqp://127.0.0.1:5673
      # A shutdown spreads its closes, so that the clients do not all reach the other nodes at once.
      - --drain-timeout=25s
      - --admin=[::]:9090
      - --limits-file=/limits/limits
      # If a load balancer already sends PROXY headers, also name it in --proxy-protocol-from.
      - --send-proxy-protocol=v2
    ports: [{name: sizegate, containerPort: 9090}]
    volumeMounts:
      - {name: sizegate, mountPath: /limits}
    terminationMessagePolicy: FallbackToLogsOnError
    # Istio sends HTTP probes to its proxy, which may start only after this probe has passed.
    # The port must be that of a --listen.
    startupProbe:
      exec: {command: [/sizegate, top, --once, ":5672"]}
      periodSeconds: 1
      timeoutSeconds: 5
      failureThreshold: 30
    resources:
      requests: {cpu: 100m, memory: 64Mi}
      # A quota may require a CPU limit. Allow one CPU for each of --threads; less delays clients.
      limits: {cpu: "1", memory: 1Gi}
    securityContext:
      runAsNonRoot: true
      allowPrivilegeEscalation: false
      readOnlyRootFilesystem: true
      capabilities: {drop: [ALL]}
      seccompProfile: {type: RuntimeDefault}
extraVolumes:
  - {name: sizegate, configMap: {name: sizegate}}

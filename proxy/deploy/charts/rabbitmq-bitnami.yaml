# Values for Bitnami's RabbitMQ chart; see docs/integrations/rabbitmq.md.
extraConfiguration: |
  listeners.tcp.default = 127.0.0.1:5673
  proxy_protocol = true
networkPolicy:
  extraIngress:
    - ports: [{port: 9090}]
initContainers:
  - name: sizegate
    image: registry.example/sizegate:0.1.6
    restartPolicy: Always
    args:
      - --listen=[::]:5672
      - --upstream=127.0.0.1:5673
      - --on-broker-down=refuse
      - --local-user=guest
      - --admin=[::]:9090
      - --limits-file=/limits/limits
      - --send-proxy-protocol=v2
    volumeMounts: [{name: sizegate, mountPath: /limits}]
    terminationMessagePolicy: FallbackToLogsOnError
    startupProbe:
      httpGet: {path: /readyz, port: 9090}
      periodSeconds: 1
      failureThreshold: 30
    resources:
      requests: {cpu: 100m, memory: 64Mi}
      limits: {memory: 1Gi}
    securityContext:
      runAsNonRoot: true
      runAsUser: 65532
      allowPrivilegeEscalation: false
      readOnlyRootFilesystem: true
      capabilities: {drop: [ALL]}
      seccompProfile: {type: RuntimeDefault}
extraVolumes: [{name: sizegate, configMap: {name: sizegate}}]

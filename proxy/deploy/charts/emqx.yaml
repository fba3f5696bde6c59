# sizegate for EMQX's chart. Add these settings to your own values, and keep your own lines and list entries.
# Do not pass this file beside your values: Helm would replace your texts and lists, such as extraVolumes.
# The steps are in docs/integrations/kubernetes.md. They end with `sizegate verify`.
# This file covers port 1883. additions/emqx-ports.yaml covers or closes 8883, 8083 and 8084.
emqxConfig:
  EMQX_LISTENERS__TCP__DEFAULT__BIND: 127.0.0.1:1883
  # Keep this setting and --send-proxy-protocol below. Without them, EMQX sees one address for all clients,
  # so its rules and bans for addresses cannot tell them apart.
  EMQX_LISTENERS__TCP__DEFAULT__PROXY_PROTOCOL: "true"
initContainers:
  - name: sizegate
    image: registry.example/sizegate:0.3.0
    restartPolicy: Always
    args:
      - --listen=$(POD_IP):1883
      - --upstream=127.0.0.1:1883
      # A shutdown spreads its closes, so that the clients do not all reach the other nodes at once.
      - --drain-timeout=25s
      - --admin=[::]:9090
      - --limits-file=/limits/limits
      - --send-proxy-protocol=v2
    env:
      - name: POD_IP
        valueFrom: {fieldRef: {fieldPath: status.podIP}}
    ports: [{name: sizegate, containerPort: 9090}]
    volumeMounts:
      - {name: sizegate, mountPath: /limits}
    terminationMessagePolicy: FallbackToLogsOnError
    # Istio sends HTTP probes to its proxy, which may start only after this probe has passed.
    # The port must be that of a --listen.
    startupProbe:
      exec: {command: [/sizegate, top, --once, ":1883"]}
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

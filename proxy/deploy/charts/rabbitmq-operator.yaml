# sizegate for RabbitMQ's operator. Add these settings to your own manifest, and keep your own lines and list entries.
# Never pass this file to kubectl if your cluster exists: `apply` and `patch` replace its settings, and `delete` deletes it.
# The steps are in docs/integrations/kubernetes.md. They end with `sizegate verify`.
# This file covers plain AMQP. With TLS or MQTT, you also need the files in additions/.
apiVersion: rabbitmq.com/v1beta1
kind: RabbitmqCluster
metadata: {name: rabbitmq}
spec:
  rabbitmq:
    additionalConfig: |
      listeners.tcp.default = 127.0.0.1:5673
      proxy_protocol = true
  override:
    statefulSet:
      spec:
        template:
          spec:
            # The operator requires this key. If you have entries, rabbitmq must stay the first.
            containers: []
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
            volumes:
              - {name: sizegate, configMap: {name: sizegate}}

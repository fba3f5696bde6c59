# sizegate for ArkMQ's operator for Artemis. Add these settings to your own manifest, and keep your own lines and list entries.
# Never pass this file to kubectl if your broker exists: `apply` and `patch` replace its settings, and `delete` deletes it.
# The steps are in docs/integrations/kubernetes.md. They end with `sizegate verify`.
# The kind Broker of broker.arkmq.org/v1beta2 takes the same settings.
apiVersion: broker.amq.io/v1beta1
kind: ActiveMQArtemis
metadata: {name: artemis}
spec:
  # The operator's Services lead to this port, which sizegate takes. If you have this acceptor already, keep yours.
  # Other acceptors have no limit. If one of yours is on port 61616, give it `protocols: core`.
  acceptors: [{name: amqp, port: 5672, protocols: amqp}]
  # These override the acceptor in the broker, but not in the Services.
  brokerProperties:
    - acceptorConfigurations.amqp.params.host=127.0.0.1
    - acceptorConfigurations.amqp.params.port=5673
  resourceTemplates:
    - selector: {kind: StatefulSet}
      patch:
        kind: StatefulSet
        spec:
          template:
            spec:
              initContainers:
                - name: sizegate
                  image: registry.example/sizegate:0.3.0
                  restartPolicy: Always
                  args:
                    - --listen=[::]:5672
                    - --upstream=127.0.0.1:5673
                    # A shutdown spreads its closes, so that the clients do not all reach the other nodes at once.
                    - --drain-timeout=25s
                    - --admin=[::]:9090
                    - --limits-file=/limits/limits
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

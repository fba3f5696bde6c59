# The sidecar. mosquitto-sidecar.yaml explains its probes and how it starts and stops.
#
# Kustomize requires a kind and a name here, but uses the target in kustomization.yaml.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: broker
spec:
  template:
    spec:
      initContainers:
        - name: sizegate
          image: registry.example/sizegate:0.3.0
          restartPolicy: Always
          args:
            # The port that clients use, and the broker's new port. For RabbitMQ, write 5672 and 5673.
            # Repeat both flags for each further listener of the broker, such as that of RabbitMQ's MQTT plugin.
            - --listen=[::]:1883
            - --upstream=127.0.0.1:1884
            - --limits-file=/limits/limits
            - --reload-interval=10s
            - --admin=[::]:9090
            - --log-format=json
          ports:
            - name: sizegate
              containerPort: 9090
          terminationMessagePolicy: FallbackToLogsOnError
          # Istio sends HTTP probes to its proxy, which may start only after this probe has passed.
          # The port must be that of a --listen.
          startupProbe:
            exec: {command: [/sizegate, top, --once, ":1883"]}
            periodSeconds: 1
            timeoutSeconds: 5
            failureThreshold: 30
          # This probe keeps the pod unready while the broker is down, even if the broker has no probe of its own.
          readinessProbe:
            httpGet: {path: /brokerz, port: 9090}
            periodSeconds: 5
            timeoutSeconds: 5
          livenessProbe:
            httpGet: {path: /livez, port: 9090}
            periodSeconds: 30
            timeoutSeconds: 30
            failureThreshold: 20
          resources:
            requests: {cpu: 50m, memory: 32Mi}
            limits:
              # A quota may require a CPU limit. Allow one CPU for each of --threads; less delays clients.
              cpu: "1"
              # docs/reference/memory.md shows how many clients fit.
              memory: 1Gi
          securityContext:
            runAsNonRoot: true
            # Your pod's own user may be root. On OpenShift, which assigns users, remove these two lines.
            runAsUser: 65532
            runAsGroup: 65532
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
            seccompProfile: {type: RuntimeDefault}
          volumeMounts:
            - name: sizegate
              mountPath: /limits
      volumes:
        - name: sizegate
          configMap:
            name: sizegate

# RabbitMQ with sizegate as a native sidecar, for Kubernetes 1.29 and later.
#
# This file creates a new broker. Apply it in a namespace of its own, because it would replace an
# existing broker named rabbitmq. The steps are in docs/integrations/kubernetes.md.
#
# One sizegate listens on all ports that clients use, and forwards each to a port of the broker:
# 5672 for AMQP 0-9-1 and AMQP 1.0, which it detects, and 1883 for MQTT. mosquitto-sidecar.yaml
# describes how a native sidecar starts and stops.
#
# The broker listens only inside the pod. PROXY headers give it the real addresses of the clients.
#
# The pod needs a secret with the broker's first user. It starts once you have created that secret:
#
#     kubectl -n NAMESPACE create secret generic rabbitmq-default-user \
#         --from-literal=username=admin --from-literal=password="$(openssl rand -hex 16)"
apiVersion: v1
kind: ConfigMap
metadata:
  name: rabbitmq
data:
  enabled_plugins: |
    [rabbitmq_mqtt].
  sizegate.conf: |
    listeners.tcp.default = 127.0.0.1:5673
    proxy_protocol = true
    mqtt.listeners.tcp.default = 127.0.0.1:1884
    mqtt.proxy_protocol = true
    loopback_users.guest = true
    # The largest limit of sizegate, 64Mi. The default of RabbitMQ 4 is 16Mi.
    max_message_size = 67108864
    mqtt.max_packet_size_authenticated = 67108864
    # The memory limit of the container, 1Gi, which RabbitMQ may not see.
    total_memory_available_override_value = 1073741824
---
# The limits. A change needs no restart; see docs/integrations/kubernetes.md.
apiVersion: v1
kind: ConfigMap
metadata:
  name: sizegate
data:
  limits: |
    # To see first what a limit would do, add --dry-run.
    --max-message-size=1Mi
    --limit=user:loader=64Mi
---
apiVersion: v1
kind: Service
metadata:
  name: rabbitmq
spec:
  selector:
    app.kubernetes.io/name: rabbitmq
  ports:
    # Numbers, because services support port names of native sidecars only from Kubernetes 1.33 on.
    - name: amqp
      port: 5672
      targetPort: 5672
    - name: mqtt
      port: 1883
      targetPort: 1883
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: rabbitmq
spec:
  serviceName: rabbitmq
  replicas: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: rabbitmq
  template:
    metadata:
      labels:
        app.kubernetes.io/name: rabbitmq
      annotations:
        prometheus.io/scrape: "true"
        prometheus.io/port: "9090"
        prometheus.io/path: /metrics
    spec:
      # RabbitMQ 60 s, then sizegate: --drain-timeout 25 s and --linger 5 s; 10 s are spare.
      terminationGracePeriodSeconds: 100
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        fsGroup: 999
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      initContainers:
        - name: sizegate
          image: registry.example/sizegate:0.3.0
          terminationMessagePolicy: FallbackToLogsOnError
          restartPolicy: Always
          args:
            # The first upstream belongs to the first listener, the second to the second.
            - --listen=[::]:5672
            - --upstream=127.0.0.1:5673
            - --listen=[::]:1883
            - --upstream=127.0.0.1:1884
            - --send-proxy-protocol=v2
            - --limits-file=/limits/limits
            - --reload-interval=10s
            - --state-dir=/state
            - --drain-timeout=25s
            - --admin=[::]:9090
            # The live page has no login, so it is open only to the pod and to kubectl port-forward.
            - --live=127.0.0.1:8080
            - --log-format=json
          ports:
            - name: amqp
              containerPort: 5672
            - name: mqtt
              containerPort: 1883
            - name: sizegate
              containerPort: 9090
          # Istio sends HTTP probes to its proxy, which may start only after this probe has passed.
          # The port must be that of a --listen.
          startupProbe:
            exec:
              command: [/sizegate, top, --once, ":5672"]
            periodSeconds: 1
            timeoutSeconds: 5
            failureThreshold: 30
          readinessProbe:
            httpGet:
              path: /readyz
              port: 9090
            periodSeconds: 5
            timeoutSeconds: 5
          livenessProbe:
            httpGet:
              path: /livez
              port: 9090
            periodSeconds: 30
            # A restart cuts all clients, so only ten minutes without an answer cause one.
            timeoutSeconds: 30
            failureThreshold: 20
          volumeMounts:
            - name: limits
              mountPath: /limits
            # The observed sizes outlast the pod in a folder of the broker's volume, because an existing
            # StatefulSet accepts no further claim. sizegate sees nothing else of that volume.
            - name: data
              mountPath: /state
              subPath: sizegate
          resources:
            requests:
              cpu: 100m
              memory: 64Mi
            limits:
              # A quota may require a CPU limit. Allow one CPU for each of --threads; less delays clients.
              cpu: "1"
              # docs/reference/memory.md shows how many clients fit.
              memory: 1Gi
          securityContext:
            runAsNonRoot: true
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
            seccompProfile:
              type: RuntimeDefault
      containers:
        - name: rabbitmq
          image: docker.io/library/rabbitmq:4
          terminationMessagePolicy: FallbackToLogsOnError
          env:
            # The user that the broker creates when it first starts.
            - name: RABBITMQ_DEFAULT_USER
              valueFrom:
                secretKeyRef:
                  name: rabbitmq-default-user
                  key: username
            - name: RABBITMQ_DEFAULT_PASS
              valueFrom:
                secretKeyRef:
                  name: rabbitmq-default-user
                  key: password
          startupProbe:
            exec:
              command: [rabbitmq-diagnostics, -q, check_running]
            periodSeconds: 10
            timeoutSeconds: 10
            failureThreshold: 30
          # check_running also succeeds on a drained node, and a TCP probe of 5672 reaches only sizegate.
          readinessProbe:
            exec:
              command: [bash, -c, ": </dev/tcp/127.0.0.1/5673"]
            periodSeconds: 30
            timeoutSeconds: 10
          resources:
            requests:
              cpu: 250m
              memory: 512Mi
            limits:
              # Raise this for a busy broker.
              cpu: "2"
              memory: 1Gi
          securityContext:
            runAsUser: 999
            runAsGroup: 999
            allowPrivilegeEscalation: false
            capabilities:
              drop: [ALL]
          volumeMounts:
            - name: config
              mountPath: /etc/rabbitmq/enabled_plugins
              subPath: enabled_plugins
            - name: config
              mountPath: /etc/rabbitmq/conf.d/90-sizegate.conf
              subPath: sizegate.conf
            - name: data
              mountPath: /var/lib/rabbitmq/mnesia
      volumes:
        - name: limits
          configMap:
            name: sizegate
        - name: config
          configMap:
            name: rabbitmq
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: 5Gi

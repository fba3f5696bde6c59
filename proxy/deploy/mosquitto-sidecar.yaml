# mosquitto with sizegate as a native sidecar, for Kubernetes 1.29 and later.
#
# This file creates a new broker. Apply it in a namespace of its own, because it would replace an
# existing broker named mosquitto. The steps are in docs/integrations/kubernetes.md.
#
# The pod starts once you have created a secret with the clients' passwords. Omit -c for further users:
#
#     mosquitto_passwd -c passwords camera
#     kubectl -n NAMESPACE create secret generic mosquitto-passwords --from-file=passwords
#
# sizegate listens on the port that clients use. mosquitto listens only inside the pod, and sees all
# clients at the pod's own address.
#
# A native sidecar is an init container that keeps running. It starts before the broker. A client that
# connects before the broker is ready waits for up to 4 seconds (--connect-timeout). The sidecar stops
# after the broker, so the broker's last packets still reach the clients.
apiVersion: v1
kind: ConfigMap
metadata:
  name: mosquitto
data:
  mosquitto.conf: |
    # One listener for each listener of sizegate, so that each can have its own login settings.
    listener 1884 127.0.0.1
    listener 1885 127.0.0.1
    allow_anonymous false
    password_file /mosquitto/secret/passwords
    # Above the largest limit of sizegate. The default of mosquitto 2.1 is 2,000,000.
    max_packet_size 17000000
    persistence true
    persistence_location /mosquitto/data/
    log_dest stderr
---
# The limits. A change applies to all connected clients, without a restart, once Kubernetes has updated the
# file in the pod, which takes a minute or two. A faulty file keeps the next pod from starting, so try each
# change with --check.
apiVersion: v1
kind: ConfigMap
metadata:
  name: sizegate
data:
  limits: |
    # To see first what a limit would do, add --dry-run.
    --max-message-size=256Ki
    --limit=address:firmware/#=16Mi
---
apiVersion: v1
kind: Service
metadata:
  name: mosquitto
spec:
  selector:
    app.kubernetes.io/name: mosquitto
  ports:
    # A number, because services support port names of native sidecars only from Kubernetes 1.33 on.
    - name: mqtt
      port: 1883
      targetPort: 1883
    - name: websocket
      port: 8083
      targetPort: 8083
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: mosquitto
spec:
  serviceName: mosquitto
  replicas: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: mosquitto
  template:
    metadata:
      labels:
        app.kubernetes.io/name: mosquitto
      annotations:
        # For a Prometheus that uses annotations. For prometheus-operator, see podmonitor.yaml.
        prometheus.io/scrape: "true"
        prometheus.io/port: "9090"
        prometheus.io/path: /metrics
    spec:
      # mosquitto 10 s, then sizegate: --drain-timeout 25 s and --linger 5 s; 5 s are spare. Once
      # the broker has stopped, all connections are closed, and sizegate exits at once.
      terminationGracePeriodSeconds: 45
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        fsGroup: 1883
        seccompProfile:
          type: RuntimeDefault
      initContainers:
        - name: sizegate
          image: registry.example/sizegate:0.3.0
          terminationMessagePolicy: FallbackToLogsOnError
          # This makes it a native sidecar.
          restartPolicy: Always
          args:
            # [::] serves IPv4 and IPv6. On a kernel without IPv6, use 0.0.0.0.
            - --listen=[::]:1883
            - --upstream=127.0.0.1:1884
            # For browsers: mqtt.connect('ws://mosquitto:8083'). The broker gets plain MQTT.
            - --listen=ws://[::]:8083
            - --upstream=127.0.0.1:1885
            - --limits-file=/limits/limits
            - --reload-interval=10s
            - --state-dir=/state
            - --drain-timeout=25s
            - --admin=[::]:9090
            # The live page has no login, so it is open only to the pod and to kubectl port-forward.
            - --live=127.0.0.1:8080
            - --log-format=json
          ports:
            - name: mqtt
              containerPort: 1883
            - name: websocket
              containerPort: 8083
            - name: sizegate
              containerPort: 9090
          # The broker starts once sizegate answers. `top` needs no broker.
          # Istio sends HTTP probes to its proxy, which may start only after this probe has passed.
          # The port must be that of a --listen.
          startupProbe:
            exec:
              command: [/sizegate, top, --once, ":1883"]
            periodSeconds: 1
            timeoutSeconds: 5
            failureThreshold: 30
          # These probes cover only sizegate, because restarting it does not repair a broker.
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
          resources:
            requests:
              cpu: 50m
              memory: 32Mi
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
          # A folder: Kubernetes never updates a single mounted file.
          volumeMounts:
            - name: limits
              mountPath: /limits
            # The observed sizes outlast the pod in a folder of the broker's volume, because an existing
            # StatefulSet accepts no further claim. sizegate sees nothing else of that volume.
            - name: data
              mountPath: /state
              subPath: sizegate
      containers:
        - name: mosquitto
          image: docker.io/library/eclipse-mosquitto:2
          terminationMessagePolicy: FallbackToLogsOnError
          env:
            # Kubernetes mounts a secret's files as symbolic links, which mosquitto 2.1 otherwise refuses.
            - name: MOSQUITTO_UNSAFE_ALLOW_SYMLINKS
              value: "1"
          # sizegate checks the broker's port.
          readinessProbe:
            httpGet:
              path: /brokerz
              port: 9090
            periodSeconds: 10
            timeoutSeconds: 5
          resources:
            requests:
              cpu: 100m
              memory: 64Mi
            limits:
              # mosquitto has one thread.
              cpu: "1"
              # The broker holds the messages of subscribers that do not read.
              memory: 512Mi
          securityContext:
            runAsUser: 1883
            runAsGroup: 1883
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - name: config
              mountPath: /mosquitto/config
            - name: data
              mountPath: /mosquitto/data
            - name: passwords
              mountPath: /mosquitto/secret
              readOnly: true
      volumes:
        - name: passwords
          secret:
            secretName: mosquitto-passwords
            # mosquitto reads the file through fsGroup. Its warning that root owns the file is harmless.
            defaultMode: 0440
        - name: config
          configMap:
            name: mosquitto
        - name: limits
          configMap:
            name: sizegate
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: 1Gi

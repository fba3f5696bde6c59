# mosquitto with sizegate as an ordinary second container, for any Kubernetes version.
#
# This file creates a new broker. Apply it in a namespace of its own, because it would replace an
# existing broker named mosquitto. The steps are in docs/integrations/kubernetes.md.
#
# The pod starts once you have created a secret with the clients' passwords. Omit -c for further users:
#
#     mosquitto_passwd -c passwords camera
#     kubectl -n NAMESPACE create secret generic mosquitto-passwords --from-file=passwords
#
# Unlike in mosquitto-sidecar.yaml, Kubernetes stops both containers at the same time. The preStop
# hook of the broker waits until sizegate has closed all connections gradually. Until then, the
# broker can still acknowledge messages.
apiVersion: v1
kind: ConfigMap
metadata:
  name: mosquitto
data:
  mosquitto.conf: |
    listener 1884 127.0.0.1
    allow_anonymous false
    password_file /mosquitto/secret/passwords
    # Above the largest limit of sizegate. The default of mosquitto 2.1 is 2,000,000.
    max_packet_size 17000000
    persistence true
    persistence_location /mosquitto/data/
    log_dest stderr
---
# The limits. A change needs no restart; see docs/integrations/kubernetes.md.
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
    - name: mqtt
      port: 1883
      targetPort: 1883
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
        prometheus.io/scrape: "true"
        prometheus.io/port: "9090"
        prometheus.io/path: /metrics
    spec:
      # sizegate: --drain-timeout 15 s and --linger 5 s. The broker waits 22 s for sizegate and then
      # has 10 s to stop; 8 s are spare.
      terminationGracePeriodSeconds: 40
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        fsGroup: 1883
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: sizegate
          image: registry.example/sizegate:0.3.0
          terminationMessagePolicy: FallbackToLogsOnError
          args:
            - --listen=[::]:1883
            - --upstream=127.0.0.1:1884
            - --limits-file=/limits/limits
            - --reload-interval=10s
            - --state-dir=/state
            - --drain-timeout=15s
            - --linger=5s
            - --admin=[::]:9090
            # The live page has no login, so it is open only to the pod and to kubectl port-forward.
            - --live=127.0.0.1:8080
            - --log-format=json
          ports:
            - name: mqtt
              containerPort: 1883
            - name: sizegate
              containerPort: 9090
          # Istio sends HTTP probes to its proxy, which may start much later.
          # The port must be that of a --listen.
          startupProbe:
            exec:
              command: [/sizegate, top, --once, ":1883"]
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
        - name: mosquitto
          image: docker.io/library/eclipse-mosquitto:2
          terminationMessagePolicy: FallbackToLogsOnError
          env:
            # Kubernetes mounts a secret's files as symbolic links, which mosquitto 2.1 otherwise refuses.
            - name: MOSQUITTO_UNSAFE_ALLOW_SYMLINKS
              value: "1"
          lifecycle:
            preStop:
              exec:
                command: [sleep, "22"]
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
        - name: limits
          configMap:
            name: sizegate
        - name: config
          configMap:
            name: mosquitto
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: 1Gi

# mosquitto behind sizegate, without changes to the broker or its clients.
#
# This file creates a new broker. Apply it in a namespace of its own, because it would replace an
# existing broker named mosquitto. The steps are in docs/integrations/kubernetes.md.
#
# The pod starts once you have created a secret with the clients' passwords. Omit -c for further users:
#
#     mosquitto_passwd -c passwords camera
#     kubectl -n NAMESPACE create secret generic mosquitto-passwords --from-file=passwords
#
# mosquitto still listens on port 1883, and clients still connect to that port. An iptables rule in
# the pod redirects their connections to sizegate, which gets the original destination from the
# kernel and connects to it.
#
# Do not use this file in a service mesh, which redirects the same connections. Clients could bypass
# sizegate's limits or the mesh's authorization. Use mosquitto-sidecar.yaml there.
#
# The rules require NET_ADMIN, which the pod security standards restricted and baseline do not
# allow: the namespace needs pod-security.kubernetes.io/enforce: privileged. Only the init container
# has this capability, and it exits before the other containers start. sizegate and the broker
# comply with restricted. If your namespace cannot allow this, use one of the other manifests.
apiVersion: v1
kind: ConfigMap
metadata:
  name: mosquitto
data:
  mosquitto.conf: |
    # IPv4 only, like the rules below, so that no client bypasses sizegate.
    listener 1883 0.0.0.0
    allow_anonymous false
    password_file /mosquitto/secret/passwords
    # Above the largest limit of sizegate. The default of mosquitto 2.1 is 2,000,000.
    max_packet_size 17000000
    persistence true
    persistence_location /mosquitto/data/
    log_dest stderr
  # PREROUTING applies to connections from outside the pod. OUTPUT applies to connections from other
  # containers of the pod and from sizegate itself. The rule excludes sizegate by its user id;
  # otherwise its connections would be redirected back to it.
  rules.v4: |
    *nat
    -A PREROUTING -p tcp --dport 1883 -j REDIRECT --to-ports 11883
    -A OUTPUT -o lo -p tcp --dport 1883 -m owner ! --uid-owner 65532 -j REDIRECT --to-ports 11883
    COMMIT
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
      # mosquitto 10 s, then sizegate: --drain-timeout 25 s and --linger 5 s; 5 s are spare.
      terminationGracePeriodSeconds: 45
      automountServiceAccountToken: false
      securityContext:
        fsGroup: 1883
        seccompProfile:
          type: RuntimeDefault
      initContainers:
        # This container runs first, so clients can never reach the broker without sizegate.
        #
        # For IPv6 clients, add this container a second time with ip6tables-nft-restore. Only then
        # remove 0.0.0.0 from mosquitto's listener, or these clients bypass sizegate.
        - name: redirect
          # Any image with iptables, for example one built from these two lines:
          #     FROM docker.io/library/debian:stable-slim
          #     RUN apt-get update && apt-get install -y --no-install-recommends iptables
          image: registry.example/iptables:1.8
          terminationMessagePolicy: FallbackToLogsOnError
          # Without --noflush, this would remove all other rules.
          command: [iptables-nft-restore, --noflush, /rules/rules.v4]
          resources:
            requests:
              cpu: 10m
              memory: 16Mi
            limits:
              cpu: 200m
              memory: 64Mi
          securityContext:
            runAsUser: 0
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
              add: [NET_ADMIN]
          volumeMounts:
            - name: config
              mountPath: /rules
        - name: sizegate
          image: registry.example/sizegate:0.3.0
          terminationMessagePolicy: FallbackToLogsOnError
          restartPolicy: Always
          args:
            # All addresses, because redirected connections arrive at the address of their network
            # interface. Any free port works.
            - --listen=[::]:11883
            - --original-destination
            - --limits-file=/limits/limits
            - --reload-interval=10s
            - --state-dir=/state
            - --drain-timeout=25s
            - --admin=[::]:9090
            # The live page has no login, so it is open only to the pod and to kubectl port-forward.
            - --live=127.0.0.1:8080
            - --log-format=json
          ports:
            - name: sizegate
              containerPort: 9090
          # Istio sends HTTP probes to its proxy, which may start only after this probe has passed.
          # The port must be that of a --listen.
          startupProbe:
            exec:
              command: [/sizegate, top, --once, ":11883"]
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
            # The user id in the iptables rules. No other container of the pod may use it.
            runAsUser: 65532
            runAsGroup: 65532
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
            seccompProfile:
              type: RuntimeDefault
      containers:
        - name: mosquitto
          image: docker.io/library/eclipse-mosquitto:2
          terminationMessagePolicy: FallbackToLogsOnError
          env:
            # Kubernetes mounts a secret's files as symbolic links, which mosquitto 2.1 otherwise refuses.
            - name: MOSQUITTO_UNSAFE_ALLOW_SYMLINKS
              value: "1"
          ports:
            - name: mqtt
              containerPort: 1883
          # A port probe by Kubernetes would reach sizegate, not the broker.
          readinessProbe:
            exec:
              # This needs no login: it looks for a socket that listens (0A) on port 1883 (075B).
              command: [grep, -q, ":075B 00000000:0000 0A", /proc/net/tcp]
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
            runAsNonRoot: true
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

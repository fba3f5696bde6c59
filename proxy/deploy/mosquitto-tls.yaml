# mosquitto with sizegate as a native sidecar that serves TLS.
#
# This file creates a new broker. Apply it in a namespace of its own, because it would replace an
# existing broker named mosquitto. The steps are in docs/integrations/kubernetes.md.
#
# TLS ends at sizegate, because sizegate has to read the messages. Clients present certificates, and
# rules can use their subjects: --limit=user:CN=camera-*=2Mi. mosquitto-sidecar.yaml describes how a
# native sidecar starts and stops.
#
# The secret mosquitto-tls contains tls.crt, tls.key and ca.crt, the CA of the client certificates.
# certificate.yaml creates it with cert-manager. To create it manually:
#
#     kubectl -n NAMESPACE create secret generic mosquitto-tls \
#         --from-file=tls.crt --from-file=tls.key --from-file=ca.crt
#
# When the secret changes, Kubernetes updates the files within a minute or two, and sizegate reloads
# them. New connections use the new certificate, and existing connections stay open. A metric shows
# when the certificate expires.
apiVersion: v1
kind: ConfigMap
metadata:
  name: mosquitto
data:
  mosquitto.conf: |
    # In a pod with only IPv6, write ::1 here and [::1]:1884 in --upstream, or clients need a user name.
    listener 1884 127.0.0.1
    # sizegate admits only clients with a certificate, and no other pod can reach this listener.
    allow_anonymous true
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
    - name: mqtts
      port: 8883
      targetPort: 8883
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
        runAsNonRoot: true
        # This is also the group of the secret's files, so that sizegate can read the key.
        fsGroup: 1883
        seccompProfile:
          type: RuntimeDefault
      initContainers:
        - name: sizegate
          image: registry.example/sizegate:0.3.0
          terminationMessagePolicy: FallbackToLogsOnError
          restartPolicy: Always
          args:
            - --listen=tls://[::]:8883
            - --upstream=127.0.0.1:1884
            - --tls-cert=/tls/tls.crt
            - --tls-key=/tls/tls.key
            # Keep this line: the broker asks for no password, so any client would get in without it.
            - --tls-client-ca=/tls/ca.crt
            - --limits-file=/limits/limits
            - --reload-interval=10s
            - --state-dir=/state
            - --drain-timeout=25s
            - --admin=[::]:9090
            # The live page has no login, so it is open only to the pod and to kubectl port-forward.
            - --live=127.0.0.1:8080
            - --log-format=json
          ports:
            - name: mqtts
              containerPort: 8883
            - name: sizegate
              containerPort: 9090
          # Istio sends HTTP probes to its proxy, which may start only after this probe has passed.
          # The port must be that of a --listen.
          startupProbe:
            exec:
              command: [/sizegate, top, --once, ":8883"]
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
          volumeMounts:
            # Mount the folder and not single files with subPath, which are not updated.
            - name: limits
              mountPath: /limits
            # The observed sizes outlast the pod in a folder of the broker's volume, because an existing
            # StatefulSet accepts no further claim. sizegate sees nothing else of that volume.
            - name: data
              mountPath: /state
              subPath: sizegate
            - name: tls
              mountPath: /tls
              readOnly: true
      containers:
        - name: mosquitto
          image: docker.io/library/eclipse-mosquitto:2
          terminationMessagePolicy: FallbackToLogsOnError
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
      volumes:
        - name: limits
          configMap:
            name: sizegate
        - name: tls
          secret:
            secretName: mosquitto-tls
            defaultMode: 0440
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

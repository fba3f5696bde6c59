# A broker without sizegate. Only its listener has moved; the Service, the port and the probe still name 1883.
apiVersion: v1
kind: ConfigMap
metadata: {name: mosquitto}
data:
  mosquitto.conf: |
    listener 1884 127.0.0.1
    allow_anonymous true
---
apiVersion: v1
kind: Service
metadata: {name: mosquitto}
spec:
  selector: {app: mosquitto}
  ports: [{port: 1883, targetPort: mqtt}]
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: mosquitto}
spec:
  serviceName: mosquitto
  selector:
    matchLabels: {app: mosquitto}
  template:
    metadata:
      labels: {app: mosquitto}
    spec:
      containers:
        - name: mosquitto
          image: docker.io/library/eclipse-mosquitto:2
          ports: [{name: mqtt, containerPort: 1883}]
          readinessProbe:
            tcpSocket: {port: mqtt}
            timeoutSeconds: 5
          resources:
            requests: {cpu: 100m, memory: 64Mi}
            limits: {cpu: "1", memory: 512Mi}
          securityContext:
            runAsNonRoot: true
            runAsUser: 1883
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
            seccompProfile: {type: RuntimeDefault}
          volumeMounts: [{name: config, mountPath: /mosquitto/config}]
      volumes: [{name: config, configMap: {name: mosquitto}}]

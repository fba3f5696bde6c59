# Makes prometheus-operator scrape sizegate in this namespace. Set the selector to your broker's labels.
#
# The port is selected by its name, which also works for native sidecars. Remove the annotations
# prometheus.io/* from the pods, or each pod is scraped twice.
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: sizegate
spec:
  selector:
    matchExpressions:
      - key: app.kubernetes.io/name
        operator: In
        values: [mosquitto, rabbitmq]
  podMetricsEndpoints:
    - port: sizegate
      path: /metrics

# Makes prometheus-operator scrape each pod in this namespace that has a port named sizegate.
#
# The port is selected by its name, which also works for native sidecars. Remove the annotations
# prometheus.io/* from the pods, or each pod is scraped twice.
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: sizegate
spec:
  # Each chart and operator labels its pods differently, so only the port selects them.
  selector: {}
  podMetricsEndpoints:
    - port: sizegate
      path: /metrics

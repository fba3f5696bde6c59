# Adds sizegate to the pods of an existing broker; see docs/integrations/kubernetes.md. Needs Kubernetes 1.29.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component

patches:
  - path: sidecar.yaml
    target:
      kind: Deployment|StatefulSet
      # The name of your broker's Deployment or StatefulSet.
      name: mosquitto

configMapGenerator:
  - name: sizegate
    files: [limits]
    options:
      # With a hash in the name, each change of the limits would restart the broker.
      disableNameSuffixHash: true

# A site that adds the component to its broker, with the limits that tests/clients/scripts/paho_pod.py expects.
resources: [broker.yaml]
components: [../../../proxy/deploy/kustomize]
patches:
  - patch: |
      apiVersion: v1
      kind: ConfigMap
      metadata: {name: sizegate}
      data:
        limits: |
          --max-message-size=256Ki
          --limit=address:firmware/#=16Mi

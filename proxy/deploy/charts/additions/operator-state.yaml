# Lets ../rabbitmq-operator.yaml keep the observed sizes when a pod is deleted; see docs/integrations/kubernetes.md.
# Append each part to the setting of the same name in the sidecar's container.
sizegate:
  args:
    - --state-dir=/state
  volumeMounts:
    # The operator creates this volume for the broker's data. sizegate sees only a folder of its own there.
    # For a chart or another operator, write the name that `kubectl describe pod` shows for the broker's volume.
    # For Bitnami's chart, use bitnami-state.yaml instead, because this folder would leave the password at `guest`.
    - {name: persistence, mountPath: /state, subPath: sizegate}

# Lets ../rabbitmq-bitnami.yaml keep the observed sizes when a pod is deleted; see docs/integrations/kubernetes.md.
# Append each part to the setting of the same name in the sidecar's container.
sizegate:
  args:
    - --state-dir=/state
  volumeMounts:
    # The chart creates this volume for the broker's data. Keep the folder below lost+found: Bitnami's image sets
    # the administrator's password only if a new volume has nothing else. Otherwise that password is `guest`.
    # With loadDefinition and definitions without users, the administrator would not be created at all.
    # Kubernetes creates both folders before the broker starts, and a file system check keeps their contents.
    - {name: data, mountPath: /state, subPath: lost+found/sizegate}

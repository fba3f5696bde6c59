# Creates the secret for mosquitto-tls.yaml with cert-manager. Apply it in the same namespace, and write
# that namespace instead of `default` below. cert-manager overwrites an existing secret mosquitto-tls.
#
# ca.crt in the secret is the CA of the issuer, so client certificates must come from the same
# issuer. Use a private CA: a public CA issues certificates to anyone.
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: mosquitto
spec:
  secretName: mosquitto-tls
  dnsNames:
    - mosquitto
    - mosquitto.default.svc
    - mosquitto.default.svc.cluster.local
  duration: 2160h
  # Much earlier than the alert for certificates that were not renewed, see alerts.yaml.
  renewBefore: 720h
  privateKey:
    algorithm: ECDSA
    size: 384
    rotationPolicy: Always
  issuerRef:
    name: mosquitto-ca
    kind: Issuer

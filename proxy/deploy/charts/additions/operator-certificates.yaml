# Adds client certificates (caSecretName) to operator-tls.yaml.
# Each TLS client then needs a certificate. If your broker has no fail_if_no_peer_cert = true, it also admits clients
# without one, so add --tls-client-auth=optional. Move its revocation list to --tls-client-crl.
# Append each part to the setting or the container of the same name.
#
# sizegate verifies each client, and shows the broker a certificate with the same names. Create issuer.crt and
# issuer.key as in docs/reference/tls.md. Then store them, with your clients' CA as ca.crt:
#
#     kubectl create secret tls sizegate-issuer --cert=issuer.crt --key=issuer.key
#     kubectl create configmap sizegate-trust --from-literal=ca.crt="$(cat issuer.crt ca.crt)"
#
# The broker trusts both CAs, because STOMP and stream clients still connect directly. Their ports therefore accept
# the issuer too, so protect its key like that of your CA.
additionalConfig: |
  ssl_options.cacertfile = /etc/sizegate-trust/ca.crt
containers:
  - name: rabbitmq
    volumeMounts:
      - {name: sizegate-trust, mountPath: /etc/sizegate-trust, readOnly: true}
sizegate:
  args:
    - --tls-client-ca=[::]:5671=/tls/ca.crt
    - --upstream-tls-issuer=/issuer/tls.crt
    - --upstream-tls-issuer-key=/issuer/tls.key
    # rabbitmq_mqtt
    - --tls-client-ca=[::]:8883=/tls/ca.crt
  volumeMounts:
    - {name: sizegate-issuer, mountPath: /issuer, readOnly: true}
volumes:
  - {name: sizegate-issuer, secret: {secretName: sizegate-issuer}}
  - {name: sizegate-trust, configMap: {name: sizegate-trust}}

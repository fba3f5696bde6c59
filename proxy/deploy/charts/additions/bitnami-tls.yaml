# Adds the port of auth.tls.enabled to ../rabbitmq-bitnami.yaml, for clients that log in by password.
# Append each part to the setting or the container of the same name.
# An MQTT listener with TLS must move in the same way, or it resets its clients or has no limit.
extraConfiguration: |
  listeners.tcp.tls = 127.0.0.1:5674
# The chart writes its TLS listener after extraConfiguration, so only this setting frees port 5671.
# If you have an advancedConfiguration, add the entry to its list.
advancedConfiguration: |
  [{rabbit, [{ssl_listeners, []}]}].
sizegate:
  args:
    - --listen=tls://[::]:5671
    - --upstream=amqp://127.0.0.1:5674
    - --tls-cert=/tls/server_certificate.pem
    - --tls-key=/tls/server_key.pem
    # The chart demands client certificates, and now only this flag checks them. With failIfNoPeerCert: false,
    # add --tls-client-auth=optional. With sslOptionsVerify: verify_none, remove the flag.
    - --tls-client-ca=[::]:5671=/tls/ca_certificate.pem
  volumeMounts:
    # The chart creates this volume.
    - {name: certs, mountPath: /tls, readOnly: true}

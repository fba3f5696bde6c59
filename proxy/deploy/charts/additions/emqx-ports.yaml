# Adds ports 8083, 8883 and 8084 to ../emqx.yaml. Append each part to the setting or the container of the same name.
# For a port that no client uses, add only its line with ENABLE, which closes it.
#
# sizegate ends TLS and WebSocket, so a local TCP listener replaces each of these listeners.
# Give it the old listener's own settings, such as its mountpoint, zone and authentication.
emqxConfig:
  # Keep the quotation marks, because the chart omits a plain false.
  EMQX_LISTENERS__WS__DEFAULT__ENABLE: "false"
  EMQX_LISTENERS__TCP__WS__BIND: 127.0.0.1:1885
  EMQX_LISTENERS__TCP__WS__PROXY_PROTOCOL: "true"

  EMQX_LISTENERS__SSL__DEFAULT__ENABLE: "false"
  EMQX_LISTENERS__TCP__SSL__BIND: 127.0.0.1:1884
  EMQX_LISTENERS__TCP__SSL__PROXY_PROTOCOL: "true"

  EMQX_LISTENERS__WSS__DEFAULT__ENABLE: "false"
  EMQX_LISTENERS__TCP__WSS__BIND: 127.0.0.1:1886
  EMQX_LISTENERS__TCP__WSS__PROXY_PROTOCOL: "true"
sizegate:
  args:
    - --listen=ws://[::]:8083
    - --upstream=127.0.0.1:1885
    # The rest of this file is for the two ports with TLS. If a listener has verify_peer,
    # add a flag like --tls-client-ca=[::]:8883=/tls/ca.crt, or its port no longer demands certificates.
    - --listen=tls://[::]:8883
    - --upstream=127.0.0.1:1884
    - --listen=wss://[::]:8084
    - --upstream=127.0.0.1:1886
    - --tls-cert=/tls/tls.crt
    - --tls-key=/tls/tls.key
  volumeMounts:
    # The chart creates this volume if ssl.enabled is set.
    - {name: ssl-cert, mountPath: /tls, readOnly: true}

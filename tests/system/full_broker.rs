//! A broker that has no room for one client still trusts sizegate's issuer.

use crate::support::mqtt::{Connect, Version};
use crate::support::{AsClient, Certificates, Mosquitto, Peer, Sidecar, free_port, wait_for};

/// At `max_connections`, mosquitto ends a handshake without a TLS alert.
#[test]
fn a_mosquitto_that_was_full_is_up_again_without_a_further_login() {
    let (certificates, port) = (Certificates::new(), free_port());
    let at = certificates.file("");
    let _broker = Mosquitto::start(&format!(
        "user root\nlistener {port} 127.0.0.1\nmax_connections {MAX_CONNECTIONS}\n\
         cafile {at}stranger-ca.crt\ncertfile {at}server.crt\nkeyfile {at}server.key\n\
         require_certificate true"
    ));
    let flags = "--tls-cert @server.crt --tls-key @server.key --tls-client-ca @ca.crt \
                 --upstream-tls --upstream-tls-ca @ca.crt \
                 --upstream-tls-issuer @stranger-ca.crt --upstream-tls-issuer-key @stranger-ca.key";
    let flags = certificates.flags(&Vec::from_iter(flags.split(' ')));
    let sidecar = Sidecar::start(([127, 0, 0, 1], port).into(), &flags);
    let log_in = || {
        let config = AsClient::with(&certificates, "alice").config();
        let client = Peer::connect(sidecar.listen());
        let mut client = client.secure(config, "localhost").unwrap();
        client.send(Connect::new(Version::V5, "").encode());
        client
    };
    let admitted = [(); MAX_CONNECTIONS].map(|()| {
        let mut client = log_in();
        assert_eq!(client.read_packet()[3], 0, "CONNACK");
        client
    });
    log_in().expect_gone("the end of the client that does not fit");
    sidecar.nth_line("broker unreachable", 1);

    drop(admitted);
    wait_for("a successful probe", || {
        (sidecar.get("/brokerz").0 == 200).then_some(())
    });
    // After a rejected issuer, only a login would raise this gauge.
    assert_eq!(sidecar.metrics().value("sizegate_upstream_up", &[]), 1.0);
}

const MAX_CONNECTIONS: usize = 2;

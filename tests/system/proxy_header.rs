//! mosquitto takes the addresses and the users of devices from sizegate's PROXY header.
//!
//! That needs mosquitto 2.1, because 2.0 does not know the setting.

use std::fs;

use serde_json::json;

use crate::generate::Valid;
use crate::support::{Certificates, Mosquitto, Running, Sidecar, free_port, wait_for};

#[test]
fn mosquitto_2_1_takes_the_user_from_the_header() {
    let site = Site::start(&listener_of_the_manual());
    site.certificates.client("bob", "O=Acme,CN=bob", Valid::Now);
    // sizegate has no revocation list here, so this device is another `bob`.
    site.certificates.client("revoked", "CN=bob", Valid::Now);
    // A client without a certificate passes sizegate, so that the broker has to reject it.
    let sidecar = site.sidecar("--tls-client-ca @ca.crt --tls-client-auth optional");
    let port = sidecar.listen().port().to_string();
    let words = ["mqtt", &port, &site.certificates.file("")];
    assert_eq!(
        Running::client("devices.py", &words).json(),
        json!({"alice": ["alice"], "bob": ["bob"], "revoked": ["bob"], "nobody": "rejected"})
    );
}

#[test]
fn mosquitto_2_1_sees_the_address_and_user_of_a_device_that_tries_to_resume() {
    let site = Site::start(&listener_of_the_manual());
    let sidecar = site.sidecar("--tls-client-ca @ca.crt");
    // sizegate verifies the certificate for each connection, so the header always has the name.
    assert_eq!(
        site.log_in_twice(&sidecar),
        json!({"tls12-first": false, "tls12-second": false, "tls13-first": false, "tls13-second": false})
    );
    for client in CLIENTS {
        let line = site.login_line(client);
        assert!(line.contains(&format!("from {DEVICE}:")), "{line}");
        assert!(line.contains("u'alice'"), "{line}");
    }
}

#[test]
fn mosquitto_2_1_sees_the_address_and_tls_of_a_resumed_session() {
    // The last setting rejects a client whose header has no TLS fields.
    let site = Site::start("enable_proxy_protocol 2\nproxy_protocol_v2_require_tls true");
    assert_eq!(
        site.log_in_twice(&site.sidecar("")),
        json!({"tls12-first": false, "tls12-second": true, "tls13-first": false, "tls13-second": true})
    );
    for client in CLIENTS {
        let line = site.login_line(client);
        assert!(line.contains(&format!("from {DEVICE}:")), "{line}");
    }
}

/// A broker with a listener that expects the header. Each user may publish only to the topic of its own name.
struct Site {
    _broker: Mosquitto,
    port: u16,
    certificates: Certificates,
}

impl Site {
    /// Starts the broker with these settings for that listener.
    fn start(settings: &str) -> Self {
        let (certificates, port) = (Certificates::new(), free_port());
        let at = certificates.file("");
        fs::write(certificates.file("acl"), "pattern write %u\n").unwrap();
        let configuration = format!(
            "user root\nacl_file {at}acl\nlog_dest file {at}log\nlistener {port} 127.0.0.1\n{settings}\n"
        );
        Self {
            _broker: Mosquitto::start_newer(&configuration),
            port,
            certificates,
        }
    }

    /// Starts a sizegate that ends TLS and sends the header, with these further flags.
    fn sidecar(&self, flags: &'static str) -> Sidecar {
        let common = "--tls-cert @server.crt --tls-key @server.key --send-proxy-protocol v2";
        let flags = Vec::from_iter(common.split(' ').chain(flags.split_whitespace()));
        let broker = ([127, 0, 0, 1], self.port).into();
        Sidecar::start(broker, &self.certificates.flags(&flags))
    }

    /// Logs in as each of the `CLIENTS`, and returns which of them have resumed a TLS session.
    fn log_in_twice(&self, sidecar: &Sidecar) -> serde_json::Value {
        let port = sidecar.listen().port().to_string();
        let words = [&port, &self.certificates.file(""), DEVICE];
        Running::client("resuming_device.py", &words).json()
    }

    /// The line that the broker has logged for the login of this client.
    fn login_line(&self, client: &str) -> String {
        wait_for("the login in the broker's log", || {
            let log = fs::read_to_string(self.certificates.file("log")).ok()?;
            let mut lines = log.lines();
            let line = lines.find(|line| line.contains(&format!(" as {client} ")))?;
            Some(line.to_owned())
        })
    }
}

/// The settings that the manual puts after the line `listener`.
fn listener_of_the_manual() -> String {
    let page = include_str!("../../docs/integrations/mosquitto.md");
    let (_, block) = page.split_once("listener 18883 127.0.0.1\n").unwrap();
    block.split_once("```").unwrap().0.to_owned()
}

/// The devices' address, which differs from the address from which sizegate connects.
const DEVICE: &str = "127.0.0.7";
/// The client ids that `resuming_device.py` uses.
const CLIENTS: [&str; 4] = ["tls12-first", "tls12-second", "tls13-first", "tls13-second"];

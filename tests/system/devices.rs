//! Devices that log in by certificate have the same rights with and without sizegate.

use std::fs;
use std::process::Command;

use serde_json::json;

use crate::generate::Valid;
use crate::support::{
    Certificates, Mosquitto, RabbitMq, Release, Running, Sidecar, free_port, wait_for,
};

/// The devices, a revocation list, and `both.crt` with their CA and sizegate's issuer.
fn fleet() -> Certificates {
    let certificates = Certificates::new();
    certificates.client("bob", "O=Acme,CN=bob", Valid::Now);
    certificates.client("revoked", "CN=bob", Valid::Now);
    let script = "cat ca.crt stranger-ca.crt >both.crt; touch index; echo 01 >number
        printf '[own]\\ndatabase=index\\ncrlnumber=number\\n' >conf
        ca='openssl ca -config conf -name own -md sha256 -cert ca.crt -keyfile ca.key'
        $ca -revoke revoked.crt; $ca -gencrl -crldays 1 -out crl";
    let output = Command::new("sh")
        .args(["-ec", script])
        .current_dir(certificates.file(""))
        .output()
        .unwrap();
    assert!(output.status.success(), "{output:?}");
    certificates
}

fn expect_own_rights(certificates: &Certificates, protocol: &str, port: u16) {
    let flags = "--tls-cert @server.crt --tls-key @server.key --tls-client-ca @ca.crt \
                 --tls-client-crl @crl --upstream-tls --upstream-tls-ca @ca.crt \
                 --upstream-tls-issuer @stranger-ca.crt --upstream-tls-issuer-key @stranger-ca.key";
    let flags = certificates.flags(&Vec::from_iter(flags.split(' ')));
    let sidecar = Sidecar::start(([127, 0, 0, 1], port).into(), &flags);
    wait_for("a probe", || {
        (sidecar.get("/brokerz").0 == 200).then_some(())
    });
    // Only sizegate has the revocation list.
    for (port, revoked) in [
        (port, json!(["bob"])),
        (sidecar.listen().port(), json!("rejected")),
    ] {
        let words = [protocol, &port.to_string(), &certificates.file("")];
        let rights =
            json!({"alice": ["alice"], "bob": ["bob"], "revoked": revoked, "nobody": "rejected"});
        assert_eq!(Running::client("devices.py", &words).json(), rights);
    }
}

#[test]
fn mosquitto_takes_the_user_from_an_issued_certificate() {
    let (certificates, port) = (fleet(), free_port());
    let at = certificates.file("");
    fs::write(certificates.file("acl"), "pattern write %u\n").unwrap();
    let _broker = Mosquitto::start(&format!(
        "user root\nacl_file {at}acl\nlistener {port} 127.0.0.1\ncafile {at}both.crt\n\
         certfile {at}server.crt\nkeyfile {at}server.key\n\
         require_certificate true\nuse_identity_as_username true"
    ));
    expect_own_rights(&certificates, "mqtt", port);
}

#[test]
fn optional_certificates_admit_a_client_without_one_but_no_revoked_device() {
    let (certificates, broker) = (fleet(), Mosquitto::start(""));
    let flags = "--tls-cert @server.crt --tls-key @server.key --tls-client-ca @ca.crt \
                 --tls-client-crl @crl --tls-client-auth optional";
    let flags = certificates.flags(&Vec::from_iter(flags.split(' ')));
    let sidecar = Sidecar::start(broker.address, &flags);
    let port = sidecar.listen().port().to_string();
    let seen = Running::client("devices.py", &["mqtt", &port, &certificates.file("")]).json();
    let all = ["alice", "bob"];
    let expected = json!({"alice": all, "bob": all, "revoked": "rejected", "nobody": all});
    assert_eq!(seen, expected);
}

#[test]
fn rabbitmq_accepts_external_with_an_issued_certificate() {
    let (certificates, port) = (fleet(), free_port());
    let at = certificates.file("");
    let users = ["alice", "bob"];
    let permission =
        |it| json!({"user": it, "vhost": "/", "configure": it, "write": it, "read": it});
    let definitions = json!({
        "vhosts": [{"name": "/"}],
        "users": users.map(|it| json!({"name": it, "password_hash": "", "tags": []})),
        "permissions": users.map(permission),
    });
    fs::write(certificates.file("users.json"), definitions.to_string()).unwrap();
    // TLS 1.2 refuses a probe in another way than mosquitto's TLS 1.3.
    let lines = format!(
        "listeners.ssl.1 = 127.0.0.1:{port}\nssl_options.cacertfile = {at}both.crt\n\
         ssl_options.certfile = {at}server.crt\nssl_options.keyfile = {at}server.key\n\
         ssl_options.verify = verify_peer\nssl_options.fail_if_no_peer_cert = true\n\
         ssl_options.versions.1 = tlsv1.2\nauth_mechanisms.1 = EXTERNAL\n\
         ssl_cert_login_from = common_name\nload_definitions = {at}users.json\n"
    );
    let _broker = RabbitMq::start_with(Release::V4, None, &["rabbitmq_auth_mechanism_ssl"], &lines);
    expect_own_rights(&certificates, "amqp", port);
}

#[test]
fn client_certificates_get_the_verdict_of_openssl() {
    let certificates = Certificates::new();
    let output = Command::new("python3")
        .arg(concat!(
            env!("CARGO_MANIFEST_DIR"),
            "/tests/clients/scripts/chains.py"
        ))
        .args([env!("CARGO_BIN_EXE_sizegate"), &certificates.file("")])
        .output()
        .unwrap();
    assert!(output.status.success(), "{output:?}");
    let result: serde_json::Value = serde_json::from_slice(&output.stdout).unwrap();
    assert_eq!(result["wrong"], json!([]));
    assert!(result["admitted"] != 0 && result["refused"] != 0);
}

//! Devices that log in by certificate have the same rights with and without sizegate.

use std::fs;
use std::process::Command;

use serde_json::{Value, json};

use crate::generate::Valid;
use crate::support::{
    Certificates, Mosquitto, RabbitMq, Release, Running, Sidecar, field, free_port, program,
    stock_client, wait_for,
};

/// The devices, a revocation list, and `both.crt` with their CA and sizegate's issuer.
fn fleet() -> Certificates {
    let certificates = Certificates::new();
    certificates.client("bob", "O=Acme,CN=bob", Valid::Now);
    certificates.client("revoked", "CN=bob", Valid::Now);
    run_script(&certificates, "cat ca.crt stranger-ca.crt >both.crt");
    run_script(&certificates, REVOKE);
    certificates
}

fn run_script(certificates: &Certificates, script: &str) {
    let output = Command::new("sh")
        .args(["-ec", script])
        .current_dir(certificates.file(""))
        .output()
        .unwrap();
    assert!(output.status.success(), "{output:?}");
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
    let trust = format!("cafile {}", certificates.file("both.crt"));
    let _broker = mosquitto_with_identities(&certificates, port, &trust);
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
    let _broker = RabbitMq::start_with(Release::V4, &["rabbitmq_auth_mechanism_ssl"], &lines);
    expect_own_rights(&certificates, "amqp", port);
}

#[test]
fn client_certificates_get_the_verdict_of_openssl() {
    let certificates = Certificates::new();
    let output = stock_client("python3")
        .arg(concat!(
            env!("CARGO_MANIFEST_DIR"),
            "/tests/clients/scripts/chains.py"
        ))
        .arg(program().get_program())
        .arg(certificates.file(""))
        .output()
        .unwrap();
    assert!(output.status.success(), "{output:?}");
    let result: Value = serde_json::from_slice(&output.stdout).unwrap();
    assert_eq!(result["wrong"], json!([]));
    assert!(result["admitted"] != 0 && result["refused"] != 0);
}

#[test]
fn devices_with_version_1_keep_their_rights_when_mosquitto_moves() {
    let (certificates, port, moved) = (fleet_of_the_manual(), free_port(), free_port());
    let expected =
        json!({"alice": ["alice"], "bob": ["bob"], "revoked": "rejected", "nobody": "rejected"});
    let at = certificates.file("");
    let trust = format!("cafile {at}ca.crt\ncrlfile {at}crl");
    let broker = mosquitto_with_identities(&certificates, port, &trust);
    assert_eq!(mqtt_rights(&certificates, port), expected, "before");
    drop(broker);

    let trust = format!("cafile {at}stranger-ca.crt");
    let _broker = mosquitto_with_identities(&certificates, moved, &trust);
    let flags = format!(
        "--listen tls://127.0.0.1:{port} --tls-cert server.crt --tls-key server.key \
         --tls-client-ca ca.crt --tls-client-crl crl --upstream-tls-ca server.crt \
         --upstream-tls-issuer stranger-ca.crt --upstream-tls-issuer-key stranger-ca.key \
         --max-message-size 100 --limit user:CN=alice=1Ki"
    );
    let sidecar = sidecar_with_upstream_tls(&certificates, moved, &flags);
    expect_version_warning(&sidecar, "--tls-cert");
    assert_eq!(mqtt_rights(&certificates, port), expected, "after");

    for (device, size, fits) in [("alice", 500, true), ("bob", 50, true), ("bob", 500, false)] {
        let login = format!("--cafile {at}ca.crt --cert {at}{device}.crt --key {at}{device}.key");
        let is_accepted = publishes(port, &format!("{login} -t {device}"), size);
        assert_eq!(is_accepted, fits, "{device}, {size} bytes");
    }
}

#[test]
fn sizegate_logs_in_with_version_1_and_trusts_only_the_listed_broker() {
    let (certificates, port) = (fleet_of_the_manual(), free_port());
    let trust = format!("cafile {}", certificates.file("ca.crt"));
    let _broker = mosquitto_with_identities(&certificates, port, &trust);
    let start = |trusted: &str| {
        let flags = format!(
            "--upstream-tls-ca {trusted} --upstream-tls-cert alice.crt --upstream-tls-key alice.key"
        );
        sidecar_with_upstream_tls(&certificates, port, &flags)
    };

    let sidecar = start("server.crt");
    expect_version_warning(&sidecar, "--upstream-tls-cert");
    assert!(publishes(sidecar.listen().port(), "-t alice", 5));
    assert!(!publishes(sidecar.listen().port(), "-t bob", 5));

    for trusted in ["ca.crt", "namesake.crt"] {
        let sidecar = start(trusted);
        assert!(!publishes(sidecar.listen().port(), "-t alice", 5));
        let error = field(&sidecar.nth_line("broker unreachable", 1), "error");
        assert!(error.contains("--upstream-tls-ca"), "{trusted}: {error}");
    }
}

/// A CA, a broker and devices from the commands of mosquitto-tls(7), and a revocation list.
/// `namesake.crt` has the broker's name and CA, but another key.
fn fleet_of_the_manual() -> Certificates {
    let certificates = Certificates::new();
    let script = r#"
        openssl req -new -x509 -days 2 -extensions v3_ca -keyout ca.key -out ca.crt -nodes -subj /CN=CA
        issue() {
            openssl genrsa -out $1.key 2048
            openssl req -out $1.csr -key $1.key -new -subj /O=Acme/CN=$2
            openssl x509 -req -in $1.csr -CA ca.crt -CAkey ca.key -CAcreateserial -out $1.crt -days 2
            openssl x509 -in $1.crt -noout -text | grep 'Version: 1 ' ||
                { echo "this OpenSSL does not create version 1; use one before 3.2"; exit 1; }
        }
        issue server localhost; issue namesake localhost
        issue alice alice; issue bob bob; issue revoked bob"#;
    run_script(&certificates, script);
    run_script(&certificates, REVOKE);
    certificates
}

/// A mosquitto that takes its users from certificates. Each user may write to the topic with its own name.
fn mosquitto_with_identities(certificates: &Certificates, port: u16, trust: &str) -> Mosquitto {
    let at = certificates.file("");
    fs::write(certificates.file("acl"), "pattern write %u\n").unwrap();
    let lines = format!(
        "user root\nacl_file {at}acl\nlistener {port} 127.0.0.1\n{trust}\n\
         certfile {at}server.crt\nkeyfile {at}server.key\n\
         require_certificate true\nuse_identity_as_username true\n"
    );
    Mosquitto::start_exactly(port, &lines)
}

fn sidecar_with_upstream_tls(certificates: &Certificates, port: u16, flags: &str) -> Sidecar {
    let flags = format!("{flags} --upstream 127.0.0.1:{port} --upstream-tls");
    let mut command = program();
    command.current_dir(certificates.file(""));
    Sidecar::start_by(command, &Vec::from_iter(flags.split(' ')))
}

fn mqtt_rights(certificates: &Certificates, port: u16) -> Value {
    let arguments = ["mqtt", &port.to_string(), &certificates.file("")];
    Running::client("devices.py", &arguments).json()
}

/// Whether `mosquitto_pub` gets a positive acknowledgement for a message of this size.
fn publishes(port: u16, arguments: &str, size: usize) -> bool {
    let message = "x".repeat(size);
    let line = format!("-d -V 5 -q 1 -h localhost -p {port} -m {message} {arguments}");
    let output = Running::start("mosquitto_pub", &Vec::from_iter(line.split(' '))).finish();
    // Reason code 16 is a success without subscribers.
    let is_success = |line: &String| line.ends_with("PUBACK (Mid: 1, RC:16)");
    output.lines.iter().any(is_success)
}

fn expect_version_warning(sidecar: &Sidecar, flag: &str) {
    sidecar.log_line(|line| {
        field(line, "level") == "WARN"
            && field(line, "flag") == flag
            && field(line, "hint").contains("version 1")
    });
}

/// Writes the list `crl`, in which `ca.crt` revokes `revoked.crt`.
const REVOKE: &str = "touch index; echo 01 >number
    printf '[own]\\ndatabase=index\\ncrlnumber=number\\n' >conf
    ca='openssl ca -config conf -name own -md sha256 -cert ca.crt -keyfile ca.key'
    $ca -revoke revoked.crt; $ca -gencrl -crldays 1 -out crl";

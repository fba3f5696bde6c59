//! A broker with several listeners admits the same clients to the same topics before and after its move behind sizegate.

use std::fs;
use std::net::TcpStream;
use std::path::Path;

use serde_json::{Value, json};

use crate::generate::Authority;
use crate::support::{
    Certificates, Mosquitto, RabbitMq, Release, Running, Sidecar, free_port, program, wait_for,
};

#[test]
fn each_listener_of_mosquitto_keeps_its_logins_and_topics() {
    let certificates = certificates_with_an_issuer();
    let at = certificates.file("");
    fs::write(certificates.file("acl"), "pattern readwrite %u\n").unwrap();
    run("mosquitto_passwd", &format!("-c -b {at}users bob secret"));
    let tls = format!("certfile {at}server.crt\nkeyfile {at}server.key");
    let by_password = format!("password_file {at}users\nacl_file {at}acl");
    let by_certificate =
        format!("{tls}\nrequire_certificate true\nuse_identity_as_username true\nacl_file {at}acl");

    let [local, passwords, devices, browsers] = [(); 4].map(|()| free_port());
    let listeners = [
        ("mqtt", local),
        ("mqtts", passwords),
        ("mqtts", devices),
        ("ws", browsers),
    ];
    let expected = json!([
        admits(&LOGINS, &TOPICS),
        admits(&["password"], &["bob"]),
        admits(&["certificate"], &["alice"]),
        admits(&["password"], &["bob"]),
    ]);
    let before = format!(
        "listener {passwords} 127.0.0.1\n{by_password}\n{tls}\n\
         listener {devices} 127.0.0.1\n{by_certificate}\ncafile {at}ca.crt\n\
         listener {browsers} 127.0.0.1\n{by_password}\nprotocol websockets\nsocket_domain ipv4"
    );
    let broker = mosquitto(local, &before);
    assert_eq!(rights(&certificates, &listeners), expected, "before");
    drop(broker);

    let [moved_passwords, moved_devices, moved_browsers] = [(); 3].map(|()| free_port());
    let after = format!(
        "listener {moved_passwords} 127.0.0.1\n{by_password}\n\
         listener {moved_devices} 127.0.0.1\n{by_certificate}\ncafile {at}issuer.crt\n\
         listener {moved_browsers} 127.0.0.1\n{by_password}"
    );
    let _broker = mosquitto(local, &after);
    let routes = format!(
        "--listen tls://127.0.0.1:{passwords} --upstream mqtt://127.0.0.1:{moved_passwords} \
         --listen tls://127.0.0.1:{devices} --upstream mqtts://127.0.0.1:{moved_devices} \
         --listen ws://127.0.0.1:{browsers} --upstream mqtt://127.0.0.1:{moved_browsers} \
         --tls-client-ca 127.0.0.1:{devices}=ca.crt"
    );
    let _sidecar = sidecar(&certificates, &routes);
    assert_eq!(rights(&certificates, &listeners), expected, "after");
}

/// RabbitMQ starts slowly, so one node serves both parts. It trusts the devices' CA and the issuer.
#[test]
fn each_listener_of_rabbitmq_keeps_its_logins_and_topics() {
    let certificates = certificates_with_an_issuer();
    let at = certificates.file("");
    let both = ["ca.crt", "issuer.crt"].map(|name| fs::read(certificates.file(name)).unwrap());
    fs::write(certificates.file("both.crt"), both.concat()).unwrap();
    fs::write(certificates.file("site.json"), definitions().to_string()).unwrap();
    let [passwords, devices] = [(); 2].map(|()| free_port());
    let lines = format!(
        "listeners.tcp.passwords = 127.0.0.1:{passwords}\nlisteners.ssl.devices = 127.0.0.1:{devices}\n\
         ssl_options.certfile = {at}server.crt\nssl_options.keyfile = {at}server.key\n\
         ssl_options.cacertfile = {at}both.crt\nssl_options.verify = verify_peer\n\
         ssl_options.fail_if_no_peer_cert = true\nssl_cert_login_from = common_name\n\
         auth_mechanisms.1 = PLAIN\nauth_mechanisms.2 = EXTERNAL\nload_definitions = {at}site.json\n"
    );
    let broker = RabbitMq::start_with(Release::V4, None, &["rabbitmq_auth_mechanism_ssl"], &lines);
    for port in [passwords, devices] {
        wait_for("a listener", || {
            TcpStream::connect(("127.0.0.1", port)).ok()
        });
    }
    let local = ("amqp", broker.address.port());
    let expected = json!([
        admits(&["password"], &["bob"]),
        admits(&["password"], &["bob"]),
        admits(&["certificate"], &["alice"]),
    ]);
    let before = [local, ("amqp", passwords), ("amqps", devices)];
    assert_eq!(rights(&certificates, &before), expected, "before");

    let [plain, tls] = [(); 2].map(|()| free_port());
    let routes = format!(
        "--listen tcp://127.0.0.1:{plain} --upstream amqp://127.0.0.1:{passwords} \
         --listen tls://127.0.0.1:{tls} --upstream amqps://127.0.0.1:{devices} \
         --tls-client-ca ca.crt"
    );
    let _sidecar = sidecar(&certificates, &routes);
    let after = [local, ("amqp", plain), ("amqps", tls)];
    assert_eq!(rights(&certificates, &after), expected, "after");
}

fn certificates_with_an_issuer() -> Certificates {
    let certificates = Certificates::new();
    let issuer = Authority::new("issuer").unwrap().own();
    let folder = certificates.file("");
    issuer.write(Path::new(&folder), "issuer").unwrap();
    certificates
}

/// A mosquitto with an open local listener, these further ones, and a retained message on each topic.
fn mosquitto(local: u16, listeners: &str) -> Mosquitto {
    let lines = format!(
        "per_listener_settings true\nuser root\n\
         listener {local} 127.0.0.1\nallow_anonymous true\n{listeners}\n"
    );
    let broker = Mosquitto::start_exactly(local, &lines);
    for topic in TOPICS {
        let arguments = format!("-h 127.0.0.1 -p {local} -q 1 -r -t {topic} -m hello");
        run("mosquitto_pub", &arguments);
    }
    broker
}

/// RabbitMQ's users, each of which may use only the exchange and the queue with its own name.
fn definitions() -> Value {
    json!({
        "vhosts": [{"name": "/"}],
        "users": [
            {"name": "alice", "password_hash": "", "tags": []},
            {"name": "bob", "password": "secret", "tags": []},
        ],
        "permissions": TOPICS.map(|name| {
            json!({"user": name, "vhost": "/", "configure": "", "write": name, "read": name})
        }),
        "exchanges": TOPICS.map(|name| {
            json!({"name": name, "vhost": "/", "type": "fanout", "durable": true, "auto_delete": false})
        }),
        "queues": TOPICS.map(|name| {
            json!({"name": name, "vhost": "/", "durable": true, "auto_delete": false})
        }),
    })
}

fn sidecar(certificates: &Certificates, routes: &str) -> Sidecar {
    let flags = format!(
        "{routes} --max-message-size 1Mi --tls-cert server.crt --tls-key server.key \
         --upstream-tls-ca ca.crt --upstream-tls-issuer issuer.crt --upstream-tls-issuer-key issuer.key"
    );
    let mut command = program();
    command.current_dir(certificates.file(""));
    Sidecar::start_by(command, &Vec::from_iter(flags.split(' ')))
}

/// What each login may do on the listeners with these schemes and ports.
fn rights(certificates: &Certificates, listeners: &[(&str, u16)]) -> Value {
    let mut arguments = vec![certificates.file("")];
    for (scheme, port) in listeners {
        arguments.push(format!("{scheme}://127.0.0.1:{port}"));
    }
    let arguments = Vec::from_iter(arguments.iter().map(String::as_str));
    Running::client("logins.py", &arguments).json()
}

/// The rights on a listener that admits only these logins, and only to these topics.
fn admits(logins: &[&str], topics: &[&str]) -> Value {
    let mut rights = Value::from_iter(LOGINS.map(|login| (login, "rejected")));
    for login in logins {
        rights[login] = json!({"reads": topics, "writes": topics});
    }
    rights
}

fn run(program: &str, arguments: &str) {
    let output = Running::start(program, &Vec::from_iter(arguments.split(' '))).finish();
    assert_eq!(output.code, Some(0), "{output:?}");
}

/// The topics and the logins that `logins.py` tries.
const TOPICS: [&str; 2] = ["alice", "bob"];
const LOGINS: [&str; 5] = [
    "nothing",
    "password",
    "wrong password",
    "certificate",
    "foreign certificate",
];

//! Whose deliveries widen. That depends on all ports of the host, so each case has a network of its own.

use crate::support::network::Network;
use crate::support::{program, python};

#[test]
fn a_remote_subscriber_widens_only_if_its_broker_cannot_be_rabbitmq() {
    let (local, remote) = ("127.0.0.1", "198.18.0.2");
    for (client, broker, further, widens) in [
        (remote, local, "--port=9001", true),
        (remote, local, "--port=4369", false),
        (remote, local, "--port=4370", false),
        (remote, local, "--port=25672", false),
        (remote, local, "--local-user=guest", false),
        (remote, remote, "--port=9001", false),
        (local, local, "--port=25672", true),
    ] {
        let network = Network::new();
        let script = concat!(
            env!("CARGO_MANIFEST_DIR"),
            "/tests/clients/scripts/widening.py"
        );
        let mut command = network.broker.command(&python());
        command.arg(script).arg(program().get_program());
        let output = command.args([client, broker, further]).output().unwrap();
        assert_eq!(
            output.stdout,
            format!("{widens}\n").as_bytes(),
            "{client} {broker} {further}: {output:?}"
        );
    }
}

//! How far deliveries widen. That depends on the address of the client, so each case has a network of its own.

use crate::support::network::Network;
use crate::support::{program, python};

#[test]
fn only_the_address_of_a_subscriber_decides_how_far_it_widens() {
    let (local, remote) = ("127.0.0.1", "198.18.0.2");
    // Messages of 10 kB borrow 18 KiB for their reads, and what the receive buffer has above its first 8 KiB.
    for (client, broker, further, kib) in [
        (remote, local, "--port=25672", 18 + 24),
        (remote, local, "--local-user=guest", 18 + 24),
        (remote, remote, "--port=9001", 18 + 24),
        (local, local, "--port=25672", 18 + 40),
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
            format!("{kib}\n").as_bytes(),
            "{client} {broker} {further}: {output:?}"
        );
    }
}

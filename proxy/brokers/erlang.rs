//! Finds out whether a broker beside sizegate may be written in Erlang, as RabbitMQ, EMQX and VerneMQ are.
//!
//! MQTT does not show the product, but such a broker listens for the other nodes of its cluster even if it has none.

use crate::transport::open_ports::listening;

/// Whether an Erlang node listens in this network namespace, or that cannot be seen.
pub(super) fn may_run_erlang() -> bool {
    match listening() {
        Ok(ports) => ports.keys().any(|it| PORTS.contains(&it.address.port())),
        Err(_) => true,
    }
}

/// Erlang's port mapper, and the ports for the nodes of EMQX and of RabbitMQ.
const PORTS: [u16; 3] = [4369, 4370, 25672];

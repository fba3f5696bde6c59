//! Held logins on sockets that show a peer's end, and in each transport.

use support::{amqp091, greeting};

use super::one_socket::TRANSPORTS;
use crate::relay::tests::harness::script::{SECOND, with_rules};
use crate::relay::tests::simulation::world::line::{BROKER_IS_UP, Line};
use crate::relay::tests::*;

#[tokio::test(start_paused = true)]
async fn a_broker_that_leaves_behind_its_refusal_does_not_shorten_the_wait_of_a_denied_client() {
    for transport in TRANSPORTS {
        let shared = with_rules("--deny user:alice");
        let mut line = Line::relayed(&shared, transport, BROKER_IS_UP).await;
        line.play(&greeting("amqp091")[..3]).await;
        let refusal = amqp091::close(403, "ACCESS_REFUSED");
        line.broker.send(&refusal);
        line.run(SECOND).await;
        line.broker.socket.close();

        line.run(CONNECT - 2 * SECOND).await;
        assert!(!line.client.has_heard(&refusal), "{transport:?}");
        assert!(!line.client.has_seen_the_end(), "{transport:?}");
        line.run(2 * SECOND).await;
        assert!(line.client.has_heard(&refusal), "{transport:?}");
    }
}

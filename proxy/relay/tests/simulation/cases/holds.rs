//! Held logins on sockets that show a peer's end, and in each transport.

use support::{PROTOCOLS, amqp091, greeting};

use super::one_socket::TRANSPORTS;
use crate::relay::tests::harness::script::{SECOND, reload, with_rules};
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

#[tokio::test(start_paused = true)]
async fn the_login_of_a_client_that_has_closed_or_reset_is_dropped_in_each_transport() {
    for (protocol, steps) in PROTOCOLS.into_iter().zip([1, 3, 5]) {
        for transport in TRANSPORTS {
            for (closes, resets) in [(false, false), (true, false), (false, true)] {
                let shared = with_rules("--deny peer:127.0.0.1");
                let mut line = Line::relayed(&shared, transport, BROKER_IS_UP).await;
                line.play(&greeting(protocol)[..steps]).await;
                let before = line.broker.heard.len();
                if closes {
                    line.client.socket.close();
                } else if resets {
                    line.client.reset();
                }

                line.run(SECOND).await;
                reload(&shared, "");
                line.run(SECOND).await;
                let has_passed = line.broker.heard.len() > before;
                let case = format!("{protocol} {transport:?} {closes} {resets}");
                assert_eq!(has_passed, !closes && !resets, "{case}");
            }
        }
    }
}

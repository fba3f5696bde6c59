//! The last bytes of an ending connection, which wait in the socket of a slow broker.

use tokio::time::timeout;

use crate::relay::tests::simulation::world::network::SimSocket;
use crate::relay::tests::*;

#[tokio::test(start_paused = true)]
async fn a_connection_lingers_for_as_long_as_its_broker_reads() {
    all_arrives(&small_messages(), Cause::Refusal, Duration::ZERO).await;
}

#[tokio::test(start_paused = true)]
async fn a_shutdown_waits_for_a_broker_that_pauses() {
    all_arrives(&small_messages(), Cause::Shutdown, 2 * LINGER).await;
}

#[tokio::test(start_paused = true)]
async fn a_refusal_waits_until_a_pausing_broker_has_read_the_large_message_before_it() {
    all_arrives(&message(LIMIT - 100), Cause::Refusal, 2 * LINGER).await;
}

/// Few enough to fit into the broker's socket at once.
fn small_messages() -> Vec<u8> {
    message(1).repeat(100)
}

/// A PUBLISH of MQTT 5 with a payload of this length.
fn message(payload: usize) -> Vec<u8> {
    use support::mqtt::{Version, publish};
    publish(Version::V5, 0, 0, "t", &vec![b'x'; payload])
}

/// What ends the connection.
enum Cause {
    Refusal,
    Shutdown,
}

/// The broker reads nothing for `pause`, and then needs several times `--linger` for the client's messages.
async fn all_arrives(messages: &[u8], cause: Cause, pause: Duration) {
    let shared = Setting {
        max_message_size: LIMIT as u64,
        on_oversize: OnOversize::Close,
        ..Setting::default()
    }
    .shared();
    let (mut client, near_client) = duplex(4 * LIMIT);
    let [near_broker, mut broker] = SimSocket::pair([10_000, messages.len() / READS]);
    let to_broker = TestStream::over(Box::new(near_broker.clone()), near_broker.clone(), None);
    let relay = spawn_relay(&shared, TestStream::new(near_client), dial_once(to_broker));

    let peers = async {
        client.write_all(CONNECT_V5).await.unwrap();
        broker.write_all(CONNACK_V5).await.unwrap();
        broker.carry(usize::MAX);
        expect(&mut client, CONNACK_V5).await;
        client.write_all(messages).await.unwrap();
        // The broker's kernel takes one window, even if the broker pauses. That is more than the first batch.
        for _ in 0..2 {
            sleep(Duration::from_millis(1)).await;
            broker.carry(usize::MAX);
        }
        match cause {
            Cause::Refusal => client.write_all(&message(LIMIT)).await.unwrap(),
            Cause::Shutdown => shared.services.lifecycle.begin_drain(8 * LINGER),
        }
        sleep(pause).await;

        let mut received = Vec::new();
        while received.len() < CONNECT_V5.len() + messages.len() {
            sleep(LINGER / 2).await;
            assert!(
                !near_broker.with(|end| end.is_closed),
                "the broker's next write would reset the connection"
            );
            broker.carry(usize::MAX);
            received.extend(broker.with(|end| std::mem::take(&mut end.unread)));
        }
        assert_eq!(received, [CONNECT_V5, messages].concat());
    };
    let both = timeout(20 * LINGER, async {
        peers.await;
        relay.await.unwrap();
    });
    both.await.expect("the connection ends after its last byte");
}

/// The broker takes the messages in this many parts.
const READS: usize = 7;
/// A simulated socket can accept a whole message of this size.
const LIMIT: usize = 45_000;

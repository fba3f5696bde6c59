//! The last bytes of an ending connection, which wait in the socket of a slow broker.

use tokio::time::timeout;

use super::super::*;
use super::network::SimSocket;

#[tokio::test(start_paused = true)]
async fn a_connection_lingers_for_as_long_as_its_broker_reads() {
    all_arrives(Cause::Refusal, Duration::ZERO).await;
}

#[tokio::test(start_paused = true)]
async fn a_shutdown_waits_for_a_broker_that_pauses() {
    all_arrives(Cause::Shutdown, 2 * LINGER).await;
}

/// What ends the connection.
enum Cause {
    Refusal,
    Shutdown,
}

/// The broker reads nothing for `pause`, and then needs several times `--linger` for the client's messages.
async fn all_arrives(cause: Cause, pause: Duration) {
    let shared = Setting {
        on_oversize: OnOversize::Close,
        ..Setting::default()
    }
    .shared();
    let (mut client, near_client) = duplex(64 << 10);
    let [near_broker, mut broker] = SimSocket::pair([10_000, WINDOW]);
    let dial = || async {
        let socket = Box::new(near_broker.clone());
        Ok(TestStream::over(socket, near_broker.clone(), None))
    };
    let relaying = relay(&shared, TestStream::new(near_client), dial);

    let peers = async {
        client.write_all(CONNECT_V5).await.unwrap();
        broker.write_all(CONNACK_V5).await.unwrap();
        broker.carry(usize::MAX);
        expect(&mut client, CONNACK_V5).await;
        let messages = b"\x30\x05\0\x01t\0x".repeat(WINDOW);
        client.write_all(&messages).await.unwrap();
        sleep(Duration::from_millis(1)).await;
        match cause {
            Cause::Refusal => client.write_all(&large()).await.unwrap(),
            Cause::Shutdown => shared.lifecycle.begin_drain(8 * LINGER),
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
        assert_eq!(received, [CONNECT_V5, &messages].concat());
    };
    let both = timeout(10 * LINGER, async { tokio::join!(relaying, peers) });
    both.await.expect("the connection ends after its last byte");
}

/// The bytes that the broker reads at a time.
const WINDOW: usize = 100;

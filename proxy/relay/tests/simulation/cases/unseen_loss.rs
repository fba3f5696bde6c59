//! A message that is lost without being read, because the kernel drops its bytes.

use support::amqp091;

use crate::relay::tests::closing::losses::lost_bytes;
use crate::relay::tests::harness::protocols::TestProtocol;
use crate::relay::tests::simulation::world::network::SimSocket;
use crate::relay::tests::simulation::world::scene::Splicing;
use crate::relay::tests::*;

#[tokio::test(start_paused = true)]
async fn a_body_that_is_dropped_unseen_after_a_close_is_lost() {
    let [_, amqp] = TestProtocol::with_refusals();
    let shared = Setting {
        on_oversize: OnOversize::Close,
        ..Setting::default()
    }
    .shared();
    let (mut client, near_client) = duplex(64 << 10);
    let [near_broker, mut broker] = SimSocket::pair([1 << 20; 2]);
    let (io, splicing) = (Box::new(near_broker.clone()), Some(Splicing::Works));
    let to_broker = TestStream::over(io, near_broker.clone(), splicing);
    let relay = spawn_relay(&shared, TestStream::new(near_client), dial_once(to_broker));
    let body = amqp091::frame(3, 1, &[0; 300_000]);

    let ending = [(Side::Client, amqp.refused), (Side::Broker, body.clone())];
    for (side, bytes) in amqp.greeting.iter().chain(&ending) {
        match side {
            Side::Client => client.write_all(bytes).await.unwrap(),
            Side::Broker => broker.write_all(bytes).await.unwrap(),
        }
        broker.carry(usize::MAX);
        sleep(Duration::from_millis(1)).await;
    }
    relay.await.unwrap();
    assert!(near_broker.with(|end| end.discarded) > 0);
    assert_eq!(lost_bytes(&shared, "receive"), body.len());
}

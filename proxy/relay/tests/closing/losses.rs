//! The bytes that count as lost, wherever in the relay they are when the connection ends.

use crate::relay::tests::harness::protocols::TestProtocol;
use crate::relay::tests::*;
use crate::services::memory::tests::{LIMIT, TestGauge, percent};

/// The value of `sizegate_lost_bytes_total`.
pub(in crate::relay::tests) fn lost_bytes(shared: &Relay, direction: &str) -> usize {
    let series = format!("sizegate_lost_bytes_total{{direction=\"{direction}\"}} ");
    let metrics = shared.services.render();
    let value = metrics.lines().find_map(|line| line.strip_prefix(&series));
    value.expect("the series").parse().unwrap()
}

#[tokio::test(start_paused = true)]
async fn only_a_message_behind_the_refused_one_counts_as_lost() {
    let setting = Setting {
        on_oversize: OnOversize::Close,
        pipe: 300,
        ..Setting::default()
    };
    for protocol in TestProtocol::with_refusals() {
        for later_messages in [0, 1] {
            let (mut bench, broker) = protocol.greeted(setting).await;
            let sent = protocol.refused.repeat(1 + later_messages);
            bench.client.write_all(&sent).await.unwrap();
            // Both peers read their close, so that none of the gate's own bytes is lost.
            let [mut client, mut broker] = [bench.client, broker];
            tokio::join!(rest(&mut client), rest(&mut broker));
            bench.relay.await.unwrap();
            let lost = later_messages * protocol.refused.len();
            assert_eq!(
                lost_bytes(&bench.shared, "send"),
                lost,
                "{}",
                protocol.protocol
            );
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_message_for_a_client_that_has_gone_is_lost() {
    // With the first byte of another packet behind it, the message is gathered before it is written.
    for next_packet in [&[][..], &SMALL[..1]] {
        let (bench, mut broker) = Setting::default().connected(CONNECT_V5, CONNACK_V5).await;
        drop(bench.client);
        assert_eq!(rest(&mut broker).await, NOTHING);
        let sent = [SMALL, next_packet].concat();
        broker.write_all(&sent).await.unwrap();
        bench.relay.await.unwrap();
        assert_eq!(lost_bytes(&bench.shared, "receive"), SMALL.len());
    }
}

#[tokio::test(start_paused = true)]
async fn a_message_for_a_client_that_has_gone_is_lost_while_its_backlog_still_waits() {
    let (mut bench, mut broker) = Setting::default().connected(CONNECT_V5, CONNACK_V5).await;
    fill(&mut bench.client, SMALL, 64 << 20).await;
    drop(bench.client);
    broker.write_all(&SMALL.repeat(3)).await.unwrap();
    bench.relay.await.unwrap();
    assert_eq!(lost_bytes(&bench.shared, "receive"), 3 * SMALL.len());
}

#[tokio::test(start_paused = true)]
async fn gathered_bytes_that_the_socket_has_not_taken_are_lost_in_a_cut() {
    let setting = Setting {
        pipe: 20,
        ..Setting::default()
    };
    let (bench, mut broker) = setting.connected(CONNECT_V5, CONNACK_V5).await;
    for sent in [SMALL.repeat(2), [SMALL, &SMALL[..1]].concat()] {
        broker.write_all(&sent).await.unwrap();
        sleep(Duration::from_millis(1)).await;
    }
    bench.shared.services.lifecycle.cut_all();
    bench.relay.await.unwrap();
    let unsent = 3 * SMALL.len() - setting.pipe;
    assert_eq!(lost_bytes(&bench.shared, "receive"), unsent);
}

#[tokio::test(start_paused = true)]
async fn the_input_of_an_evicted_connection_is_lost() {
    let (setting, (memory, gauge)) = (Setting::default(), TestGauge::memory());
    let bench = setting.join(with_memory(setting.shared(), memory));
    let (mut bench, _broker) = bench.connected(CONNECT_V5, CONNACK_V5).await;

    let written = fill(&mut bench.client, SMALL, LIMIT).await;
    gauge.set(percent(96));
    bench.relay.await.unwrap();
    assert!(has_closed(
        &bench.shared,
        "mqtt",
        "sizegate",
        "too-many-connections"
    ));
    // Both pipes are full, and the relay had the bytes between them.
    let held = written - 2 * setting.pipe;
    assert!(held > 0);
    assert_eq!(lost_bytes(&bench.shared, "send"), held);
}

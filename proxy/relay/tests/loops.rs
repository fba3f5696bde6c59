//! The ends of connections reach the detection of login loops.

use super::*;
use crate::traffic::ProblemKind;

const CONNECT_AS_PUMP: &[u8] = b"\x10\x10\0\x04MQTT\x04\x02\0\0\0\x04pump";

#[tokio::test(start_paused = true)]
async fn a_client_that_reconnects_each_second_is_a_problem() {
    let setting = Setting::default();
    let shared = setting.shared();
    let traffic = &shared.services.traffic;
    for _ in 0..30 {
        let bench = setting.join(Arc::clone(&shared));
        let (Bench { client, relay, .. }, broker) =
            bench.connected(CONNECT_AS_PUMP, CONNACK_V311).await;
        drop((client, broker));
        relay.await.unwrap();

        tokio::time::advance(Duration::from_secs(1)).await;
        traffic.begin_second(Instant::now(), Default::default);
    }

    let [problem] = &traffic.problems().report()[..] else {
        panic!("{:?}", traffic.problems());
    };
    assert!(problem.is(&ProblemKind::ReconnectLoop), "{problem:?}");
    assert_eq!(problem.client_id.as_deref(), Some("pump"));
}

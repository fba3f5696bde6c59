//! The ends of connections reach the detection of login loops.

use super::*;
use crate::services::traffic::ProblemKind;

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
    assert_eq!(problem.kind, ProblemKind::ReconnectLoop);
    assert_eq!(problem.client_id.as_deref(), Some("pump"));
}

#[tokio::test(start_paused = true)]
async fn a_script_that_disconnects_is_a_problem_only_at_the_rate_of_a_flood() {
    for (logins, problems) in [(2, 0), (20, 1)] {
        let setting = Setting::default();
        let shared = setting.shared();
        let traffic = &shared.services.traffic;
        for _ in 0..30 {
            for _ in 0..logins {
                let bench = setting.join(Arc::clone(&shared));
                let (
                    Bench {
                        mut client, relay, ..
                    },
                    mut broker,
                ) = bench.connected(CONNECT_AS_PUMP, CONNACK_V311).await;
                client.write_all(b"\xE0\0").await.unwrap();
                broker.read_exact(&mut [0; 2]).await.unwrap();
                drop((client, broker));
                relay.await.unwrap();
            }

            tokio::time::advance(Duration::from_secs(1)).await;
            traffic.begin_second(Instant::now(), Default::default);
        }
        assert_eq!(traffic.problems().report().len(), problems, "{logins}");
    }
}

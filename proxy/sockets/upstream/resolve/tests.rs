use std::io::ErrorKind::{self, NotFound, Other};

use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use super::*;

/// The milliseconds that a look-up takes, and the port of its address.
type Reply = (u64, Result<u16, ErrorKind>);

const LOST: Reply = (5_000, Ok(99));
const SILENT_PORT: u16 = 0;
/// Refuses each client for its first three seconds.
const RESTARTING_PORT: u16 = 7;
/// Never answers an attempt that has begun in its first three seconds.
const RETURNING_PORT: u16 = 8;

/// A name whose look-ups get these replies. The last one repeats. A single query takes no time.
fn name_with(replies: &[Reply]) -> Arc<BrokerName> {
    let last = std::iter::repeat(*replies.last().unwrap());
    let replies = Mutex::new(Vec::from(replies).into_iter().chain(last));
    BrokerName::new("broker:1", move |question| {
        let (millis, result) = match question {
            LookupQuestion::AllAddresses => lock(&replies).next().unwrap(),
            LookupQuestion::SingleQuery => (0, Err(NotFound)),
        };
        Box::pin(async move {
            sleep(Duration::from_millis(millis)).await;
            let port = result.map_err(io::Error::from)?;
            Ok(vec![SocketAddr::from(([127, 0, 0, 1], port))])
        })
    })
}

/// The port that a client reaches within 4 s, and the milliseconds that it has waited.
async fn client(name: &Arc<BrokerName>) -> (Option<u16>, u128) {
    let start = Instant::now();
    let open = |addresses: Vec<SocketAddr>| async move {
        match addresses[0].port() {
            SILENT_PORT => std::future::pending().await,
            RETURNING_PORT if start.elapsed() < Duration::from_secs(3) => {
                std::future::pending().await
            }
            RESTARTING_PORT if start.elapsed() < Duration::from_secs(3) => Err(
                ConnectError::Unreachable(ErrorKind::ConnectionRefused.into()),
            ),
            port => Ok(port),
        }
    };
    let purpose = DialPurpose::Traffic {
        sizes: Default::default(),
        remote_at: None,
    };
    let result = timeout(Duration::from_secs(4), name.connect(purpose, open)).await;
    (
        result.ok().and_then(Result::ok),
        start.elapsed().as_millis(),
    )
}

/// Whether a probe ends within 2 s.
async fn probe(name: &Arc<BrokerName>) -> bool {
    let check = name.connect(DialPurpose::PortCheck, |_| async { Ok(()) });
    timeout(Duration::from_secs(2), check).await.is_ok()
}

#[tokio::test(start_paused = true)]
async fn checks_share_one_look_up_a_second_but_a_client_gets_a_fresh_one() {
    let name = name_with(&[(0, Ok(1)), (0, Ok(2)), (0, Ok(3))]);
    let check = async |purpose| {
        let first_port = |addresses: Vec<SocketAddr>| async move { Ok(addresses[0].port()) };
        name.connect(purpose, first_port).await.unwrap()
    };

    assert_eq!(check(DialPurpose::Watch).await, 1);
    sleep(Duration::from_millis(990)).await;
    assert_eq!(check(DialPurpose::Watch).await, 1);
    assert_eq!(check(DialPurpose::PortCheck).await, 1);
    assert_eq!(client(&name).await.0, Some(2));
    sleep(Duration::from_millis(10)).await;
    assert_eq!(check(DialPurpose::Watch).await, 3);
}

#[tokio::test(start_paused = true)]
async fn clients_share_a_running_look_up_but_not_a_finished_one() {
    let name = name_with(&[(10, Ok(1)), (10, Ok(2))]);
    assert_eq!(
        tokio::join!(client(&name), client(&name)),
        ((Some(1), 10), (Some(1), 10))
    );
    assert_eq!(client(&name).await, (Some(2), 10));
}

#[tokio::test(start_paused = true)]
async fn a_lost_query_is_repeated_and_its_late_answer_is_ignored() {
    let name = name_with(&[LOST, (10, Ok(1)), (10, Err(Other))]);
    assert_eq!(client(&name).await, (Some(1), 310));
    sleep(Duration::from_secs(10)).await;
    assert_eq!(client(&name).await, (Some(1), 10));
}

#[tokio::test(start_paused = true)]
async fn only_the_first_client_waits_for_a_silent_name_service() {
    let name = name_with(&[(10, Ok(1)), LOST]);
    for millis in [10, 760, 0] {
        assert_eq!(client(&name).await, (Some(1), millis));
    }
    assert!(name.is_unanswered());
}

#[tokio::test(start_paused = true)]
async fn an_old_address_lasts_for_a_minute_after_its_last_answer() {
    let name = name_with(&[(10, Ok(1)), (10, Ok(2)), (10, Err(Other))]);
    client(&name).await;
    for (seconds, port) in [(40, Some(2)), (55, Some(2)), (5, None)] {
        sleep(Duration::from_secs(seconds)).await;
        assert_eq!(client(&name).await, (port, 10));
    }
}

#[tokio::test(start_paused = true)]
async fn a_name_that_no_longer_exists_gets_no_old_address() {
    let name = name_with(&[(10, Ok(1)), (10, Err(NotFound)), (10, Err(Other))]);
    for port in [Some(1), None, None] {
        assert_eq!(client(&name).await, (port, 10));
    }
}

#[tokio::test(start_paused = true)]
async fn a_slow_answer_replaces_an_old_address_that_is_silent_or_refuses() {
    for old in [SILENT_PORT, RESTARTING_PORT] {
        let name = name_with(&[(10, Ok(old)), (2_100, Ok(2))]);
        client(&name).await;
        assert_eq!(client(&name).await, (Some(2), 2_100));
    }
}

#[tokio::test(start_paused = true)]
async fn an_old_address_that_has_refused_is_not_used_again() {
    let name = name_with(&[(10, Ok(RESTARTING_PORT)), LOST]);
    client(&name).await;
    assert_eq!(client(&name).await, (None, 4_000));
    assert_eq!(lock(&name.state).recent(), None);
}

#[tokio::test(start_paused = true)]
async fn a_client_at_a_silent_old_address_finds_the_new_one_after_failures() {
    for (first, wait) in [(10, 430), (1_000, 1_210)] {
        let failures = [(first, Err(Other)); 2];
        let name = name_with(&[&[(10, Ok(SILENT_PORT))][..], &failures, &[(10, Ok(2))]].concat());
        client(&name).await;
        assert_eq!(client(&name).await, (Some(2), wait));
        assert!(!name.is_unanswered());
    }
}

#[tokio::test(start_paused = true)]
async fn a_fresh_answer_with_the_old_address_is_dialled_anew() {
    let (known, failures) = ([(10, Ok(RETURNING_PORT))], [(10, Err(Other)); 15]);
    let name = name_with(&[&known[..], &failures, &known].concat());
    probe(&name).await;
    assert_eq!(client(&name).await, (Some(RETURNING_PORT), 3_160));
}

#[tokio::test(start_paused = true)]
async fn a_cache_miss_over_a_satellite_link_leads_to_the_new_address() {
    let name = name_with(&[(1, Ok(1)), (700, Ok(2))]);
    client(&name).await;
    assert_eq!(client(&name).await, (Some(2), 700));
}

#[tokio::test(start_paused = true)]
async fn a_probe_leaves_a_look_up_to_the_next_client() {
    let name = name_with(&[(10, Ok(1)), LOST, (10, Ok(2))]);
    client(&name).await;
    sleep(MAX_AGE).await;
    assert!(!probe(&name).await, "the probe repeats no look-up");
    assert_eq!(lock(&name.state).running, 1);
    assert_eq!(client(&name).await, (Some(2), 10));
}

#[tokio::test(start_paused = true)]
async fn a_silent_name_service_takes_few_threads_and_gets_the_blame() {
    let name = name_with(&[LOST]);
    assert_eq!(client(&name).await, (None, 4_000));
    assert_eq!(lock(&name.state).running, MAX_RUNNING);
    assert!(name.is_unanswered());
}

#[tokio::test(start_paused = true)]
async fn a_client_waits_for_its_own_look_up_after_a_probe_has_lost_its_query() {
    let name = name_with(&[(10, Ok(1)), LOST, (20, Ok(2))]);
    client(&name).await;
    probe(&name).await;
    sleep(Duration::from_secs(1)).await;
    assert_eq!(client(&name).await, (Some(2), 20));
}

#[tokio::test(start_paused = true)]
async fn a_slow_answer_counts_although_the_repeated_look_up_has_failed() {
    let name = name_with(&[(700, Ok(1)), (10, Err(Other))]);
    client(&name).await;
    sleep(Duration::from_secs(1)).await;
    assert_eq!(client(&name).await, (Some(1), 10));
}

#[tokio::test(start_paused = true)]
async fn a_name_service_that_is_always_slow_leads_no_client_to_an_old_address() {
    for millis in [800, 1_500, 3_000] {
        // The first look-up is repeated, because the usual speed is not known yet.
        let name = name_with(&[(millis, Ok(1)), (millis, Ok(1)), (millis, Ok(2))]);
        client(&name).await;
        sleep(Duration::from_secs(10)).await;
        assert_eq!(client(&name).await, (Some(2), millis.into()));
        assert_eq!(lock(&name.state).running, 0, "nothing was repeated");
    }
}

#[tokio::test(start_paused = true)]
async fn an_outage_does_not_count_as_the_usual_speed() {
    for (first, later, wait) in [(10, 2_000, 760), (5_000, 5_000, 750)] {
        let name = name_with(&[(first, Ok(1)), (later, Ok(1))]);
        client(&name).await;
        for _ in 0..10 {
            sleep(Duration::from_secs(10)).await;
            assert_eq!(client(&name).await, (Some(1), wait));
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_name_service_that_answers_one_query_at_a_time_is_not_overloaded() {
    for millis in (25..=425).step_by(25) {
        let name = name_with_three_search_domains(Duration::from_millis(millis));
        let mut clients = JoinSet::new();
        for _ in 0..500 {
            let name = Arc::clone(&name);
            clients.spawn(async move { client(&name).await.0 });
            sleep(Duration::from_millis(250)).await;
        }
        let closed = clients.join_all().await.into_iter().filter(Option::is_none);
        assert_eq!(closed.count(), 0, "at {millis} ms for a query");
    }
}

/// Its service answers one query at a time.
fn name_with_three_search_domains(query: Duration) -> Arc<BrokerName> {
    let service = Arc::new(tokio::sync::Mutex::new(()));
    BrokerName::new("broker:1", move |question| {
        let service = Arc::clone(&service);
        let (names, families) = match question {
            LookupQuestion::AllAddresses => (4, 2),
            LookupQuestion::SingleQuery => (1, 1),
        };
        Box::pin(async move {
            for _ in 0..names {
                let _busy = service.lock().await;
                sleep(families * query).await;
            }
            Ok(vec![SocketAddr::from(([127, 0, 0, 1], 1))])
        })
    })
}

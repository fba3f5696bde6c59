use std::io::ErrorKind::{self, NotFound, Other};

use tokio::time::{sleep, timeout};

use super::*;

/// The milliseconds that a look-up takes, and the port of its address.
type Reply = (u64, Result<u16, ErrorKind>);

const LOST: Reply = (5_000, Ok(99));
const SILENT_PORT: u16 = 0;
/// Refuses each client for its first three seconds.
const RESTARTING_PORT: u16 = 7;

/// A name whose look-ups get these replies. The last one repeats.
fn name_with(replies: &[Reply]) -> Arc<BrokerName> {
    let last = std::iter::repeat(*replies.last().unwrap());
    let replies = Mutex::new(Vec::from(replies).into_iter().chain(last));
    BrokerName::new("broker:1", move || {
        let (millis, result) = lock(&replies).next().unwrap();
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
            RESTARTING_PORT if start.elapsed() < Duration::from_secs(3) => Err(
                ConnectError::Unreachable(ErrorKind::ConnectionRefused.into()),
            ),
            port => Ok(port),
        }
    };
    let result = timeout(Duration::from_secs(4), name.connect(open)).await;
    (
        result.ok().and_then(Result::ok),
        start.elapsed().as_millis(),
    )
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
    for millis in [10, 500, 0] {
        assert_eq!(client(&name).await, (Some(1), millis));
    }
    assert!(!name.is_unanswered());
}

#[tokio::test(start_paused = true)]
async fn an_old_address_lasts_for_a_minute_after_its_last_answer() {
    let name = name_with(&[(10, Ok(1)), (10, Ok(2)), (10, Err(Other))]);
    client(&name).await;
    for (seconds, port) in [(40, Some(2)), (55, Some(2)), (5, None)] {
        sleep(Duration::from_secs(seconds)).await;
        name.refresh();
        sleep(Duration::from_secs(1)).await;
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
async fn a_restarting_broker_is_reached_while_the_name_service_is_silent() {
    let name = name_with(&[(10, Ok(RESTARTING_PORT)), LOST]);
    client(&name).await;
    assert_eq!(client(&name).await, (Some(RESTARTING_PORT), 3_200));
}

#[tokio::test(start_paused = true)]
async fn a_silent_name_service_takes_few_threads_and_gets_the_blame() {
    let name = name_with(&[LOST]);
    assert_eq!(client(&name).await, (None, 4_000));
    assert_eq!(lock(&name.state).running, MAX_RUNNING);
    assert!(name.is_unanswered());
}

#[tokio::test(start_paused = true)]
async fn a_client_waits_for_its_own_look_up_after_a_lost_refresh() {
    let name = name_with(&[(10, Ok(1)), LOST, (20, Ok(2))]);
    client(&name).await;
    sleep(MAX_AGE / 2).await;
    name.refresh();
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
async fn a_name_service_that_answers_one_query_at_a_time_is_not_overloaded() {
    let busy_until = Mutex::new(Instant::now());
    let name = BrokerName::new("broker:1", move || {
        let mut busy_until = lock(&busy_until);
        *busy_until = Instant::now().max(*busy_until) + Duration::from_millis(1_200);
        let answer = timeout(Duration::from_secs(5), sleep_until(*busy_until));
        Box::pin(async move {
            answer.await.map_err(io::Error::from)?;
            Ok(vec![SocketAddr::from(([127, 0, 0, 1], 1))])
        })
    });
    for _ in 0..500 {
        assert_eq!(client(&name).await.0, Some(1));
        sleep(Duration::from_millis(250)).await;
    }
}

//! A drain of a busy consumer with a prefetch of 1, whose auto-delete queue other workers may share.

use support::amqp091::{ack, deliver, long, method, short};
use support::{From, greeting};

use super::super::*;
use super::line::{BROKER_IS_UP, Line, TICK};
use super::scene::Transport;

const DRAIN: Duration = Duration::from_secs(25);

#[tokio::test(start_paused = true)]
async fn a_busy_consumer_works_until_the_timeout_and_finishes_its_last_job() {
    for job in [200, 700, 1_000, 2_400].map(Duration::from_millis) {
        let time = time_at_work(job).await;
        assert!(time >= DRAIN, "{job:?}: {time:?}");
    }
}

/// How long the consumer gets jobs. Fails unless the broker gets the acknowledgement of each one.
async fn time_at_work(job: Duration) -> Duration {
    let shared = Setting::default().shared();
    let mut line = Line::relayed(&shared, Transport::Tcp, BROKER_IS_UP).await;
    let (queue, auto_delete, no_table) = (&short("jobs"), 0x08, &long(b""));
    let mut steps = greeting("amqp091");
    // The answer counts another consumer, which may have left since.
    steps.extend([
        (
            From::Client,
            method(1, (50, 10), &[&[0, 0], queue, &[auto_delete], no_table]),
        ),
        (From::Broker, method(1, (50, 11), &[queue, &[0; 7], &[1]])),
        (
            From::Client,
            method(1, (60, 20), &[&[0, 0], queue, &short("c"), &[0], no_table]),
        ),
        (From::Broker, method(1, (60, 21), &[&short("c")])),
        (From::Broker, deliver(1)),
    ]);
    line.play(&steps).await;

    shared.services.lifecycle.begin_drain(DRAIN);
    let began = Instant::now();
    let mut tag = 1;
    while line.client.has_heard(&deliver(tag)) {
        line.run(job).await;
        line.client.send(&ack(tag, false));
        line.run(3 * TICK).await;
        assert!(
            line.broker.has_heard(&ack(tag, false)),
            "{job:?}: job {tag} runs twice"
        );

        tag += 1;
        line.play(&[(From::Broker, deliver(tag))]).await;
    }
    began.elapsed()
}

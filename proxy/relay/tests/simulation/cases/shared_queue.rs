//! A drain of a busy consumer with a prefetch of 1, whose queue ends with its last consumer.

use support::amqp091::*;
use support::{From, greeting};

use crate::relay::tests::simulation::world::line::{BROKER_IS_UP, Line, TICK};
use crate::relay::tests::simulation::world::scene::Transport;
use crate::relay::tests::*;

const DRAIN: Duration = Duration::from_secs(25);
const EXCLUSIVE: u8 = 0x04;
const AUTO_DELETE: u8 = 0x08;

#[tokio::test(start_paused = true)]
async fn a_busy_consumer_works_until_the_timeout_and_finishes_its_last_job() {
    for job in [200, 700, 1_000, 2_400].map(Duration::from_millis) {
        let time = time_at_work(job).await;
        assert!(time >= DRAIN, "{job:?}: {time:?}");
    }
}

/// The broker needs a moment for the next job, so the timers of the drain fire between two jobs sooner or later.
#[tokio::test(start_paused = true)]
async fn short_jobs_of_a_temporary_queue_continue_until_the_timeout() {
    let drain = Duration::from_secs(6);
    for bits in [EXCLUSIVE, AUTO_DELETE] {
        for pause in [1, 2, 5, 12].map(|ticks| ticks * TICK) {
            let shared = Setting::default().shared();
            let mut line = consumer(&shared, bits).await;
            line.play(&[(From::Client, ack(1, false))]).await;

            // Its turn comes at once, and finds it between two jobs.
            shared.services.lifecycle.begin_drain(drain);
            let began = Instant::now();
            for tag in 2.. {
                line.client.heard.clear();
                // A busy machine lengthens many pauses.
                line.run(if tag % 2 == 0 { TICK } else { pause }).await;
                line.play(&[(From::Broker, deliver(tag))]).await;
                if !line.client.has_heard(&deliver(tag)) {
                    break;
                }
                line.client.send(&ack(tag, false));
            }
            assert!(began.elapsed() >= drain, "{pause:?}: {:?}", began.elapsed());
        }
    }
}

/// It has no backlog to save, and would hold up the restart.
#[tokio::test(start_paused = true)]
async fn a_consumer_with_pauses_between_its_jobs_ends_soon_and_between_two_jobs() {
    for (job, pause) in [(0, 15), (0, 35), (10, 120), (10, 190), (100, 200)] {
        let [job, pause] = [job, pause].map(Duration::from_millis);
        let shared = Setting::default().shared();
        let mut line = consumer(&shared, EXCLUSIVE).await;

        shared.services.lifecycle.begin_drain(DRAIN);
        let began = Instant::now();
        let mut tag = 1;
        while line.client.has_heard(&deliver(tag)) {
            line.run(job).await;
            line.play(&[(From::Client, ack(tag, false))]).await;
            assert!(
                line.broker.has_heard(&ack(tag, false)),
                "{job:?}: job {tag} is cut"
            );
            line.run(pause).await;
            tag += 1;
            line.play(&[(From::Broker, deliver(tag))]).await;
        }
        assert!(
            began.elapsed() < DRAIN / 5,
            "{pause:?}: {:?}",
            began.elapsed()
        );
    }
}

/// A consumer that published only long ago may be alone, and would lose its backlog with the skipped jobs.
#[tokio::test(start_paused = true)]
async fn only_a_worker_that_sends_results_gets_no_job_after_its_turn_also_if_their_channel_is_closed()
 {
    for (last_job, gets_more) in [(1, false), (2, false), (3, true)] {
        let shared = Setting::default().shared();
        let mut line = consumer(&shared, AUTO_DELETE).await;
        let close = channel_close(2, 200, "", false);
        let result = [Message::on(2, 0).publish_head(), close];
        line.play(&[
            (From::Client, channel_open(2)),
            (From::Broker, channel_open_ok(2)),
            (From::Client, result.concat()),
            (From::Broker, channel_close_ok(2)),
        ])
        .await;
        for tag in 1..last_job {
            line.play(&[
                (From::Client, ack(tag, false)),
                (From::Broker, deliver(tag + 1)),
            ])
            .await;
        }

        shared.services.lifecycle.begin_drain(DRAIN);
        line.run(3 * TICK).await;
        let (done, next) = (ack(last_job, false), deliver(last_job + 1));
        line.play(&[(From::Client, done.clone()), (From::Broker, next.clone())])
            .await;
        assert!(line.broker.has_heard(&done));
        assert_eq!(line.client.has_heard(&next), gets_more, "{last_job}");
    }
}

/// How long the consumer gets jobs. Fails unless the broker gets the acknowledgement of each one.
async fn time_at_work(job: Duration) -> Duration {
    let shared = Setting::default().shared();
    let mut line = consumer(&shared, AUTO_DELETE).await;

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

/// A consumer that has declared its queue with these bits, and holds its first job.
async fn consumer(shared: &Arc<Relay>, bits: u8) -> Line {
    let mut line = Line::relayed(shared, Transport::Tcp, BROKER_IS_UP).await;
    let (queue, no_table) = (&short("jobs"), &long(b""));
    let mut steps = greeting("amqp091");
    // The answer counts another consumer, which may have left since.
    steps.extend([
        (
            From::Client,
            method(1, (50, 10), &[&[0, 0], queue, &[bits], no_table]),
        ),
        (From::Broker, method(1, (50, 11), &[queue, &[0; 7], &[1]])),
        (
            From::Client,
            method(1, (60, 20), &[&[0, 0], queue, &short("c"), &[0], no_table]),
        ),
        (From::Broker, consume_ok(1, "c")),
        (From::Broker, deliver(1)),
    ]);
    line.play(&steps).await;
    line
}

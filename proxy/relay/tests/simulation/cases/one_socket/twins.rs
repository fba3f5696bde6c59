//! Devices with one client id lose no message that arrives directly, and their logins are hardly later.

use support::mqtt::Connect;

use super::*;

#[tokio::test(start_paused = true)]
async fn twins_lose_no_more_and_log_in_hardly_later_than_over_one_socket() {
    for transport in TRANSPORTS {
        for gap in [100, 150, 240, 300].map(Duration::from_millis) {
            let direct = log_in_by_turns(Way::Direct, transport, gap).await;
            let relayed = log_in_by_turns(Way::Relayed, transport, gap).await;
            assert_eq!(direct.arrived, LOGINS);
            assert_eq!(relayed.arrived, LOGINS, "{transport:?}, {gap:?}");
            assert!(
                relayed.longest_login <= direct.longest_login + MAX_DELAY,
                "{transport:?}, {gap:?}: {:?}",
                relayed.longest_login
            );
        }
    }
}

#[derive(Default)]
struct Outcome {
    arrived: usize,
    /// Until the broker had read it.
    longest_login: Duration,
}

/// One device, and its connection at the broker.
struct Twin {
    line: Line,
    since: Instant,
    is_accepted: bool,
    has_published: bool,
}

/// Each device publishes after its CONNACK, and stays. The broker closes the earlier connections at each login.
async fn log_in_by_turns(way: Way, transport: Transport, gap: Duration) -> Outcome {
    let shared = Setting::default().shared();
    let (mut twins, mut outcome) = (Vec::<Twin>::new(), Outcome::default());
    let start = Instant::now();
    while start.elapsed() < gap * LOGINS as u32 + 3 * SECOND {
        if twins.len() < LOGINS && start.elapsed() >= gap * twins.len() as u32 {
            let mut line = match way {
                Way::Direct => Line::direct(),
                Way::Relayed => Line::relayed(&shared, transport, BROKER_IS_UP).await,
            };
            line.client.send(&DEVICE.encode());
            twins.push(Twin {
                line,
                since: Instant::now(),
                is_accepted: false,
                has_published: false,
            });
        }

        for at in 0..twins.len() {
            if !twins[at].is_accepted && twins[at].line.broker.has_heard(&DEVICE.encode()) {
                for earlier in twins.iter_mut().filter(|twin| twin.is_accepted) {
                    earlier.line.broker.reads = false;
                    earlier.line.broker.socket.close();
                }
                twins[at].line.broker.send(CONNACK_V5);
                twins[at].is_accepted = true;
                outcome.longest_login = outcome.longest_login.max(twins[at].since.elapsed());
            }
        }

        for twin in &mut twins {
            if !twin.has_published && twin.line.client.has_heard(CONNACK_V5) {
                twin.line.client.send(SMALL);
                twin.has_published = true;
            }
            twin.line.act();
        }
        sleep(TICK).await;
    }

    let heard = twins
        .iter()
        .filter(|twin| twin.line.broker.has_heard(SMALL));
    outcome.arrived = heard.count();
    outcome
}

const DEVICE: Connect<'_> = Connect {
    version: Version::V5,
    client: "twin",
    will: None,
    user: None,
    password: None,
};
const LOGINS: usize = 15;
const MAX_DELAY: Duration = Duration::from_millis(70);

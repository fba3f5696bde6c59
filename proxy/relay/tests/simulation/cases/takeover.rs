//! How long an MQTT login waits for the connection that it replaces.

use policy::QuotaKind;
use support::From;
use support::mqtt::{Connect, DISCONNECT, Version};

use crate::relay::tests::simulation::laws::figures::Figures;
use crate::relay::tests::simulation::world::line::{BROKER_IS_UP, Line, TICK};
use crate::relay::tests::simulation::world::scene::{Dial, Transport};
use crate::relay::tests::*;

#[tokio::test(start_paused = true)]
async fn a_login_waits_until_the_broker_has_closed_the_old_connection() {
    for transport in [Transport::Tcp, Transport::Tls, Transport::WebSocket] {
        for version in Version::ALL {
            let connect = Connect { version, ..DEVICE };
            let shared = Setting::default().shared();
            let mut site = Site::with(shared, transport, &connect).await;
            site.old.client.send(&[SMALL, &DISCONNECT].concat());
            site.old.client.socket.close();

            let mut new = site.connect(&connect, BROKER_IS_UP).await;
            assert_eq!(site.wait(&mut new, SECOND).await, None);
            site.old.broker.socket.close();
            assert!(site.wait(&mut new, AT_ONCE).await.is_some());
            assert_eq!(site.timeouts(), 0);
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_login_waits_only_a_moment_after_a_whole_message() {
    let mut site = Site::start().await;
    site.old.client.send(SMALL);
    let waited = site.log_in(&DEVICE).await.as_millis();
    assert!((40..80).contains(&waited), "{waited} ms");
}

#[tokio::test(start_paused = true)]
async fn a_login_waits_for_the_rest_of_a_message_until_its_link_seems_dead() {
    for transport in [Transport::Tcp, Transport::Tls, Transport::WebSocket] {
        let mut site = Site::with(Setting::default().shared(), transport, &DEVICE).await;
        site.old.client.send(&support::message("mqtt", 0, 400));
        // With TLS, that cuts the only record.
        site.old.client.socket.with(|end| end.unsent.truncate(200));
        let waited = site.log_in(&DEVICE).await.as_millis();
        assert!((250..300).contains(&waited), "{transport:?}: {waited} ms");
    }
}

#[tokio::test(start_paused = true)]
async fn a_dead_link_and_other_names_delay_no_login() {
    assert!(Site::start().await.log_in(&DEVICE).await < AT_ONCE);

    let nameless = Connect {
        client: "",
        user: None,
        password: None,
        ..DEVICE
    };
    let other_user = Connect {
        user: Some("bob"),
        ..DEVICE
    };
    let other_id = Connect {
        client: "other",
        ..DEVICE
    };
    for (old, new) in [
        (&nameless, &nameless),
        (&DEVICE, &other_user),
        (&DEVICE, &other_id),
    ] {
        let mut site = Site::with(Setting::default().shared(), Transport::Tcp, old).await;
        site.stall();
        assert!(site.log_in(new).await < AT_ONCE, "{new:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_stalled_broker_costs_two_seconds_which_are_counted() {
    let mut site = Site::start().await;
    site.stall();
    assert_eq!(site.log_in(&DEVICE).await.as_millis() / 100, 20);
    assert_eq!(site.timeouts(), 1);
}

#[tokio::test(start_paused = true)]
async fn the_wait_is_a_part_of_the_connect_timeout() {
    let mut site = Site::start().await;
    site.stall();
    let start = Instant::now();
    let mut new = site.connect(&DEVICE, Dial::Unanswered).await;
    site.wait(&mut new, CONNECT + 3 * SECOND).await;
    let closed = new.client.socket.with(|end| end.fin).unwrap();
    assert_eq!((closed - start).as_secs(), CONNECT.as_secs());
}

#[tokio::test(start_paused = true)]
async fn only_the_right_password_lets_a_backlog_pass() {
    let shared = with_rate(QuotaKind::Messages, 10, SECOND, Mode::Enforce);
    let mut site = Site::with(shared, Transport::Tcp, &DEVICE).await;
    let wrong = Connect {
        password: Some("wrong"),
        ..DEVICE
    };
    assert!(site.log_in(&wrong).await < AT_ONCE);

    site.old.broker.heard.clear();
    site.old.client.send(&SMALL.repeat(200));
    site.log_in(&wrong).await;
    assert!(site.old.broker.heard.len() <= 32 * SMALL.len());

    // The broker needs more than a moment to read a whole backlog.
    assert!((SECOND / 4..SECOND).contains(&site.log_in(&DEVICE).await));
    assert_eq!(site.old.broker.heard, SMALL.repeat(200));
    assert!(site.shared.services.quotas.full_at() > Instant::now() + 15 * SECOND);
}

/// The broker decides on enhanced authentication only later, and may refuse the login then.
#[tokio::test(start_paused = true)]
async fn a_login_with_enhanced_authentication_lets_no_backlog_pass() {
    let plain = Connect::new(Version::V5, "d").encode();
    let enhanced = support::mqtt::packet(0x10, b"\0\x04MQTT\x05\x02\0\0\x04\x15\0\x01m\0\x01d");
    for (first, second, passes) in [
        (&plain, &plain, true),
        (&plain, &enhanced, false),
        (&enhanced, &plain, false),
        (&enhanced, &enhanced, false),
    ] {
        let shared = with_rate(QuotaKind::Messages, 10, SECOND, Mode::Enforce);
        let mut old = Line::relayed(&shared, Transport::Tcp, BROKER_IS_UP).await;
        let backlog = SMALL.repeat(200);
        old.play(&[
            (From::Client, first.clone()),
            (From::Broker, CONNACK_V5.to_vec()),
            (From::Client, backlog.clone()),
        ])
        .await;

        let mut new = Line::relayed(&shared, Transport::Tcp, BROKER_IS_UP).await;
        new.play(&[(From::Client, second.clone())]).await;
        old.run(SECOND).await;
        assert_eq!(old.broker.has_heard(&backlog), passes);
    }
}

#[tokio::test(start_paused = true)]
async fn a_login_that_is_not_accepted_delays_only_its_own_client() {
    let other = Connect {
        password: Some("other"),
        ..DEVICE
    };
    for (second, waits) in [(DEVICE, true), (other, false)] {
        let mut site = Site::start().await;
        let mut first = site.connect(&DEVICE, BROKER_IS_UP).await;
        first.client.send(SMALL);
        site.wait(&mut first, AT_ONCE).await.unwrap();
        assert_eq!(site.log_in(&second).await > AT_ONCE, waits);
    }
}

#[tokio::test(start_paused = true)]
async fn a_login_that_waits_at_a_drain_still_reaches_the_broker() {
    let mut site = Site::start().await;
    site.stall();
    let slow_dial = Dial::WorksAfter(Duration::from_millis(700));
    let mut new = site.connect(&DEVICE, slow_dial).await;
    new.client.send(SMALL);
    site.wait(&mut new, AT_ONCE).await;

    site.shared.services.lifecycle.begin_drain(LINGER);
    assert!(site.wait(&mut new, SECOND).await.is_some());
    assert!(new.broker.has_heard(SMALL));
}

#[tokio::test(start_paused = true)]
async fn a_login_lets_only_one_backlog_pass() {
    let shared = with_rate(QuotaKind::Messages, 10, SECOND, Mode::Enforce);
    let mut site = Site::with(shared, Transport::Tcp, &DEVICE).await;
    site.old.broker.heard.clear();
    let mut new = site.connect(&DEVICE, BROKER_IS_UP).await;
    for _ in 0..3 {
        site.old.client.send(&SMALL.repeat(30));
        site.wait(&mut new, SECOND / 10).await;
    }
    assert_eq!(site.old.broker.heard, SMALL.repeat(30));
}

#[tokio::test(start_paused = true)]
async fn a_login_that_has_waited_passes_little_of_that_on() {
    let mut site = Site::start().await;
    site.old.client.send(SMALL);
    let mut second = site.connect(&DEVICE, BROKER_IS_UP).await;
    site.wait(&mut second, SECOND).await.unwrap();
    second.broker.send(CONNACK_V5);

    site.old = second;
    assert!(site.log_in(&DEVICE).await < SECOND / 10);
}

const CAMERA: Connect<'_> = Connect {
    client: "",
    ..DEVICE
};

#[tokio::test(start_paused = true)]
async fn a_login_without_an_id_waits_for_the_last_picture_of_its_user() {
    let mut site = Site::with(Setting::default().shared(), Transport::Tcp, &CAMERA).await;
    assert!(site.log_in(&CAMERA).await < AT_ONCE, "nothing was sent");

    let mut site = Site::with(Setting::default().shared(), Transport::Tcp, &CAMERA).await;
    site.stall();
    site.old.client.socket.close();
    let mut new = site.connect(&CAMERA, BROKER_IS_UP).await;
    assert_eq!(site.wait(&mut new, SECOND).await, None);
}

#[tokio::test(start_paused = true)]
async fn a_login_without_an_id_waits_for_all_pictures_that_a_slow_link_still_carries() {
    let mut site = Site::with(Setting::default().shared(), Transport::Tcp, &CAMERA).await;
    let pictures = support::message("mqtt", 0, 400).repeat(3);
    let mut halves = pictures.chunks(pictures.len().div_ceil(6));
    site.old.client.send(halves.next().unwrap());
    let mut new = site.connect(&CAMERA, BROKER_IS_UP).await;
    for half in halves {
        assert_eq!(site.wait(&mut new, SECOND / 100).await, None);
        site.old.client.send(half);
    }
    site.old.client.socket.close();
    assert_eq!(site.wait(&mut new, SECOND).await, None);
}

#[tokio::test(start_paused = true)]
async fn a_quiet_neighbour_without_an_id_delays_no_login() {
    for transport in [Transport::Tcp, Transport::Tls, Transport::WebSocket] {
        let mut site = Site::with(Setting::default().shared(), transport, &CAMERA).await;
        site.old.client.send(SMALL);
        site.old.run(TICK).await;
        assert!(site.log_in(&CAMERA).await < AT_ONCE, "{transport:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_login_without_an_id_waits_for_the_dial_of_another_only_if_that_has_sent_more() {
    for (behind, waits) in [(&[][..], false), (SMALL, true)] {
        let mut site = Site::start().await;
        site.old = site.connect(&CAMERA, Dial::WorksAfter(SECOND)).await;
        site.old.client.send(behind);
        site.old.run(AT_ONCE).await;
        assert_eq!(site.log_in(&CAMERA).await > SECOND / 2, waits);
    }
}

#[tokio::test(start_paused = true)]
async fn a_busy_neighbour_without_an_id_delays_a_login_only_for_a_moment() {
    for transport in [Transport::Tcp, Transport::Tls, Transport::WebSocket] {
        let mut site = Site::with(Setting::default().shared(), transport, &CAMERA).await;
        site.old.client.send(SMALL);
        let (start, mut new) = (Instant::now(), site.connect(&CAMERA, BROKER_IS_UP).await);
        while site.wait(&mut new, AT_ONCE / 2).await.is_none() {
            site.old.client.send(SMALL);
        }
        assert!(start.elapsed() < SECOND / 5, "{:?}", start.elapsed());
    }
}

#[tokio::test(start_paused = true)]
async fn a_login_without_an_id_does_not_wait_for_the_end_of_a_slow_upload() {
    let mut site = Site::with(Setting::default().shared(), Transport::Tcp, &CAMERA).await;
    let upload = support::message("mqtt", 0, 400);
    let (head, rest) = upload.split_at(20);
    site.old.client.send(head);
    let (start, mut new) = (Instant::now(), site.connect(&CAMERA, BROKER_IS_UP).await);
    let mut rest = rest.chunks(1);
    while site.wait(&mut new, AT_ONCE).await.is_none() {
        site.old.client.send(rest.next().unwrap());
    }
    assert!(start.elapsed() < SECOND / 2, "{:?}", start.elapsed());
}

/// A sizegate with one connection that its broker has accepted, and that has been silent for a second.
struct Site {
    shared: Arc<Relay>,
    transport: Transport,
    old: Line,
}

impl Site {
    async fn start() -> Self {
        Self::with(Setting::default().shared(), Transport::Tcp, &DEVICE).await
    }

    async fn with(shared: Arc<Relay>, transport: Transport, connect: &Connect<'_>) -> Self {
        let mut old = Line::relayed(&shared, transport, BROKER_IS_UP).await;
        let connack = connect.version.connack().to_vec();
        old.play(&[(From::Client, connect.encode()), (From::Broker, connack)])
            .await;
        old.run(SECOND).await;
        Self {
            shared,
            transport,
            old,
        }
    }

    /// Lets a message of the old connection wait for its broker.
    fn stall(&mut self) {
        self.old.broker.socket.with(|end| end.window = 0);
        self.old.client.send(SMALL);
    }

    async fn connect(&self, connect: &Connect<'_>, dial: Dial) -> Line {
        let mut new = Line::relayed(&self.shared, self.transport, dial).await;
        new.client.send(&connect.encode());
        new
    }

    /// The time until a login reaches the broker; none if that takes longer than `most`.
    async fn wait(&mut self, new: &mut Line, most: Duration) -> Option<Duration> {
        let start = Instant::now();
        while new.broker.heard.is_empty() && start.elapsed() < most {
            self.old.act();
            new.run(TICK).await;
        }
        (!new.broker.heard.is_empty()).then(|| start.elapsed())
    }

    /// Returns the wait of a login, which the broker never answers.
    async fn log_in(&mut self, connect: &Connect<'_>) -> Duration {
        let mut new = self.connect(connect, BROKER_IS_UP).await;
        self.wait(&mut new, 3 * SECOND).await.expect("a login")
    }

    fn timeouts(&self) -> usize {
        Figures::of(&self.shared.services).sum("sizegate_reconnect_wait_timeouts_total", &[])
    }
}

const DEVICE: Connect<'_> = Connect {
    version: Version::V5,
    client: "device",
    will: None,
    user: Some("alice"),
    password: Some("secret"),
};
/// Enough for bytes to cross both connections.
const AT_ONCE: Duration = Duration::from_millis(20);
const SECOND: Duration = Duration::from_secs(1);

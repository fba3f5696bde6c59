//! The law for all ends: whatever the cause, the peers lose at most a stated amount more than over one socket.
//!
//! Each case is played twice, through the relay and directly. Where sizegate ends the connection, a peer closes its
//! socket in the direct play. The later tests are about the peers that must not pay for this law.

use support::mqtt::Version;
use support::{From, PROTOCOLS, greeting, message};
use support::{amqp10, amqp091, mqtt};

use super::super::losses::lost_bytes;
use super::super::*;
use super::line::{BROKER_IS_UP, Line, TICK, WINDOW};
use super::scene::{Dial, Transport};

#[tokio::test(start_paused = true)]
async fn a_publisher_that_never_reads_loses_little_more_than_over_one_socket() {
    use End::*;
    // The further messages that it may lose, at 20 a second.
    let ends = [
        (BrokerResets, 0),
        (BrokerCloses, 0),
        (LoginRefused, 0),
        (BrokerUnreachable, 5),
        (Drain, 5),
        (Oversize, 5),
        (Malformed, 5),
    ];
    for (end, more) in ends {
        for case in cases(end) {
            let direct = case.play(Way::Direct).await.lost_publishes().await;
            let mut play = case.play(Way::Relayed).await;
            let lost = play.lost_publishes().await;
            assert!(
                lost <= direct + more,
                "{case:?}: {lost} lost, directly {direct}"
            );

            play.line.run(2 * LINGER).await;
            let counted = lost_bytes(&play.shared, "send");
            let len = message(case.protocol, 0, SMALL_SIZE).len();
            // A message that crosses the reset never reaches sizegate.
            let crossing = usize::from(more > 0);
            assert!(
                counted / len + crossing >= lost,
                "{case:?}: {counted} bytes for {lost}"
            );
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_publisher_with_a_full_window_loses_half_a_second_more_than_over_one_socket() {
    for case in [
        End::BrokerResets,
        End::BrokerCloses,
        End::Drain,
        End::Oversize,
    ]
    .into_iter()
    .flat_map(cases)
    {
        let mut losses = Vec::new();
        for way in [Way::Direct, Way::Relayed] {
            let mut play = case.play(way).await;
            play.line.client.reads = false;
            play.flood(SECOND).await;
            losses.push(play.lost_publishes().await);
        }
        assert!(losses[1] <= losses[0] + 13, "{case:?}: {losses:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_broker_that_does_not_read_loses_a_mebibyte_more_than_over_one_socket() {
    for case in CLIENT_ENDS.into_iter().flat_map(cases) {
        let mut losses = Vec::new();
        for way in [Way::Direct, Way::Relayed] {
            let mut play = case.play(way).await;
            play.line.broker.reads = false;
            play.end().await;
            losses.push(play.flood(2 * LINGER).await);
            assert!(
                play.line.broker.is_reset(),
                "{case:?}: the broker is never told"
            );
        }
        assert!(
            losses[1] <= losses[0] + (1 << 20) + BUFFERS,
            "{case:?}: {losses:?}"
        );
    }
}

#[tokio::test(start_paused = true)]
async fn a_broker_that_is_no_longer_read_still_gets_the_last_message() {
    for case in [End::ClientResets, End::Drain].into_iter().flat_map(cases) {
        let mut play = case.play(Way::Relayed).await;
        play.line.broker.reads = false;
        let last = play.publish(SMALL_SIZE).await;
        play.end().await;
        play.flood(LINGER - SECOND).await;

        play.line.broker.reads = true;
        play.line.run(TICK).await;
        assert!(
            play.line.broker.has_heard(&last) && !play.line.broker.is_reset(),
            "{case:?}"
        );
    }
}

#[tokio::test(start_paused = true)]
async fn a_broker_that_is_no_longer_read_makes_no_drain_fail() {
    for case in cases(End::Drain) {
        let mut play = case.play(Way::Relayed).await;
        play.publish(SMALL_SIZE).await;
        play.end().await;
        play.flood(2 * LINGER).await;
        assert!(play.line.broker.is_reset(), "{case:?}");
        assert!(!play.shared.services.lifecycle.was_cut(), "{case:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn jobs_are_read_up_to_the_close_of_their_broker() {
    for mut case in [End::ClientResets, End::Drain]
        .into_iter()
        .flat_map(cases)
        .filter(|case| case.protocol != "mqtt")
    {
        case.has_jobs = true;
        let mut play = case.play(Way::Relayed).await;
        play.end().await;
        assert!(play.flood(SECOND).await > 2 << 20, "{case:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn only_the_channel_that_gets_the_deliveries_decides_whether_they_are_read() {
    let all = [End::ClientResets, End::Drain].into_iter().flat_map(cases);
    for case in all.filter(|case| case.protocol == "amqp091") {
        for (has_jobs, other_bits) in [(true, NO_ACK), (false, 0)] {
            let mut play = Case { has_jobs, ..case }.play(Way::Relayed).await;
            play.line.play(&open_channel(2)).await;
            play.line
                .play(&[(From::Client, consume(2, other_bits))])
                .await;
            play.end().await;
            assert_eq!(play.flood(SECOND).await > 2 << 20, has_jobs, "{case:?}");
            assert!(!play.line.broker.is_reset(), "{case:?}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn the_backlog_before_an_mqtt_disconnect_is_read_to_its_end() {
    for case in cases(End::ClientExits).filter(|case| case.protocol == "mqtt") {
        let mut play = case.play(Way::Relayed).await;
        play.line.client.send(&mqtt::DISCONNECT);
        play.end().await;
        assert!(play.flood(SECOND).await > 2 << 20, "{case:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn the_broker_of_a_mere_subscriber_is_reset_when_it_is_no_longer_read() {
    for case in CLIENT_ENDS.into_iter().flat_map(cases) {
        let mut play = case.play(Way::Relayed).await;
        play.end().await;
        play.flood(SECOND).await;
        assert!(play.line.broker.is_reset(), "{case:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_refused_sender_with_confirms_may_finish_its_batch() {
    for case in cases(End::Oversize).filter(|case| case.protocol == "amqp091") {
        let mut play = case.play(Way::Relayed).await;
        let select = amqp091::method(1, (85, 10), &[&[1]]);
        play.line.play(&[(From::Client, select)]).await;
        assert!(play.lost_publishes().await > 90, "{case:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_detached_link_does_not_empty_the_queue_of_a_broker_that_does_not_read() {
    for case in cases(End::Oversize).filter(|case| case.protocol == "amqp10") {
        let mut play = case.play(Way::Relayed).await;
        let limit = || Limit::new(ByteSize(LIMIT as u64), "");
        let policy = Policy::new(limit(), limit(), OnOversize::Detach, Mode::Enforce);
        play.shared.settings().replace(Settings::new(policy));
        play.line.broker.reads = false;

        play.deliver(2 * LIMIT);
        let lost = play.flood(2 * LINGER).await;
        assert!((4 << 20..9 << 20).contains(&lost), "{case:?}: {lost}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_late_reader_gets_the_last_deliveries_before_the_reset() {
    for case in cases(End::BrokerResets) {
        let mut play = case.play(Way::Relayed).await;
        play.line.client.reads = false;
        play.line.client.heard.clear();
        let sent: usize = (0..5).map(|_| play.deliver(WINDOW / 4)).sum();
        play.line.run(SECOND).await;
        play.end().await;
        play.publish(SMALL_SIZE).await;
        play.line.run(3 * SECOND).await;

        play.line.client.reads = true;
        play.line.run(2 * SECOND).await;
        assert!(play.line.client.heard.len() >= sent, "{case:?}");
        assert!(play.line.client.is_reset(), "{case:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_subscriber_that_only_acknowledges_is_not_reset() {
    for case in [End::BrokerCloses, End::Drain].into_iter().flat_map(cases) {
        let mut play = case.play(Way::Relayed).await;
        play.end().await;
        for number in 1..80 {
            play.line.client.send(&match case.protocol {
                "mqtt" => mqtt::ack(mqtt::PUBACK, number),
                "amqp091" => amqp091::ack(number.into(), false),
                _ => amqp10::settled(number.into(), amqp10::ACCEPTED),
            });
            play.line.run(PAUSE).await;
        }
        assert!(!play.line.client.is_reset(), "{case:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_refused_sender_may_finish_what_it_sends_before_it_reads() {
    let uploads = [SMALL_SIZE, 2 * LIMIT].repeat(30);
    for case in cases(End::Oversize) {
        for sizes in [&uploads[..], &[SMALL_SIZE]] {
            let mut play = case.play(Way::Relayed).await;
            play.line.client.reads = false;
            play.end().await;
            for size in sizes {
                play.publish(*size).await;
            }

            play.line.run(SECOND).await;
            play.line.client.reads = true;
            play.publish(SMALL_SIZE).await;
            assert!(
                play.line.client.may_send() && !play.line.client.is_reset(),
                "{case:?}"
            );
            assert!(
                play.line.client.has_heard(b"--max-message-size"),
                "{case:?}"
            );
        }
    }
}

#[tokio::test(start_paused = true)]
async fn the_reset_of_a_client_leaves_a_pausing_broker_all_of_the_drain() {
    for case in cases(End::Drain) {
        let mut play = case.play(Way::Relayed).await;
        play.line.broker.socket.with(|end| end.window = 0);
        let last = play.publish(SMALL_SIZE).await;
        play.shared.services.lifecycle.begin_drain(4 * LINGER);
        while play.line.client.may_send() {
            play.line.run(SECOND).await;
            play.publish(SMALL_SIZE).await;
        }

        play.line.run(LINGER + SECOND).await;
        play.deliver(SMALL_SIZE);
        play.line.run(PAUSE).await;
        play.line.broker.socket.with(|end| end.window = WINDOW);
        play.line.run(PAUSE).await;
        assert!(play.line.broker.has_heard(&last), "{case:?}");
    }
}

#[derive(Clone, Copy, Debug)]
struct Case {
    end: End,
    protocol: &'static str,
    transport: Transport,
    /// Whether deliveries await an acknowledgement.
    has_jobs: bool,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum End {
    BrokerResets,
    BrokerCloses,
    LoginRefused,
    BrokerUnreachable,
    ClientResets,
    ClientExits,
    Drain,
    Oversize,
    Malformed,
}

#[derive(Clone, Copy, PartialEq)]
enum Way {
    Direct,
    Relayed,
}

/// One play of a case. Its broker never answers a close.
struct Play {
    case: Case,
    way: Way,
    line: Line,
    shared: Arc<Relay>,
    published: u32,
    delivered: u32,
}

/// This end in each protocol and transport. Only in MQTT can a client publish before its login is accepted.
fn cases(end: End) -> impl Iterator<Item = Case> {
    let needs_mqtt = matches!(end, End::LoginRefused | End::BrokerUnreachable);
    let protocols = PROTOCOLS
        .into_iter()
        .filter(move |protocol| *protocol == "mqtt" || !needs_mqtt);
    protocols.flat_map(move |protocol| {
        [Transport::Tcp, Transport::Tls, Transport::WebSocket].map(|transport| Case {
            end,
            protocol,
            transport,
            has_jobs: false,
        })
    })
}

fn open_channel(channel: u16) -> [(From, Vec<u8>); 2] {
    [
        (From::Client, amqp091::method(channel, (20, 10), &[&[0]])),
        (From::Broker, amqp091::method(channel, (20, 11), &[&[0; 4]])),
    ]
}

/// basic.consume with these bits.
fn consume(channel: u16, bits: u8) -> Vec<u8> {
    use amqp091::{long, method, short};
    method(
        channel,
        (60, 20),
        &[&[0, 0], &short("q"), &short("c"), &[bits], &long(b"")],
    )
}

impl Case {
    /// A connection just before its end.
    async fn play(self, way: Way) -> Play {
        let setting = Setting {
            max_message_size: LIMIT as u64,
            on_oversize: OnOversize::Close,
            ..Setting::default()
        };
        let shared = setting.shared();
        let mut line = match (way, self.end) {
            (Way::Direct, _) => Line::direct(),
            (_, End::BrokerUnreachable) => {
                Line::relayed(&shared, self.transport, Dial::Hopeless).await
            }
            _ => Line::relayed(&shared, self.transport, BROKER_IS_UP).await,
        };

        let mut steps = greeting(self.protocol);
        if self.protocol == "amqp091" {
            // The greeting's channel has confirms.
            steps.truncate(6);
            steps.extend(open_channel(1));
        }
        match self.end {
            End::LoginRefused | End::BrokerUnreachable => steps.truncate(1),
            _ => steps.extend(
                [From::Client, From::Broker]
                    .into_iter()
                    .zip(self.subscription()),
            ),
        }
        line.play(&steps).await;
        Play {
            case: self,
            way,
            line,
            shared,
            published: 0,
            delivered: 0,
        }
    }

    /// The client's request for deliveries, and the broker's answer.
    fn subscription(self) -> [Vec<u8>; 2] {
        match self.protocol {
            "mqtt" => [
                mqtt::subscribe(Version::V5, "t"),
                mqtt::packet(0x90, &[0, 1, 0, 0]),
            ],
            "amqp091" => [
                consume(1, if self.has_jobs { 0 } else { NO_ACK }),
                amqp091::method(1, (60, 21), &[&amqp091::short("c")]),
            ],
            _ => [
                [amqp10::attach_receiver(INBOX), amqp10::flow(INBOX, 1 << 20)].concat(),
                amqp10::attach_sender(INBOX),
            ],
        }
    }
}

impl Play {
    async fn end(&mut self) {
        let Line { client, broker } = &mut self.line;
        match self.case.end {
            End::BrokerResets => broker.reset(),
            End::BrokerCloses | End::BrokerUnreachable => broker.socket.close(),
            End::LoginRefused => {
                broker.send(&[0x20, 3, 0, 0x86, 0]);
                broker.socket.close();
            }
            End::ClientResets => client.reset(),
            End::ClientExits => client.socket.close(),
            // The peer that does not read is the one whose loss is measured.
            _ if self.way == Way::Direct && broker.reads => broker.socket.close(),
            _ if self.way == Way::Direct => client.socket.close(),
            End::Drain => self.shared.services.lifecycle.begin_drain(Duration::ZERO),
            End::Oversize => drop(self.publish(2 * LIMIT).await),
            End::Malformed if self.case.protocol == "amqp10" => client.send(&[0; 8]),
            End::Malformed => client.send(&[0xFF; 8]),
        }
        self.line.run(PAUSE).await;
    }

    /// Ends the connection, and returns the messages that the client can write after that.
    async fn lost_publishes(&mut self) -> usize {
        self.line.client.reads = false;
        self.end().await;
        for lost in 0..1_000 {
            self.publish(SMALL_SIZE).await;
            if self.line.client.has_failed_to_write {
                return lost;
            }
        }
        panic!("{:?}: no write fails", self.case)
    }

    async fn publish(&mut self, size: usize) -> Vec<u8> {
        let bytes = message(self.case.protocol, self.published, size);
        self.published += 1;
        self.line.client.send(&bytes);
        self.line.run(PAUSE).await;
        bytes
    }

    /// Lets the broker deliver as fast as its socket allows, and returns the bytes that have left its queue.
    async fn flood(&mut self, time: Duration) -> usize {
        let end = Instant::now() + time;
        let mut sent = 0;
        while Instant::now() < end {
            while self.line.broker.may_send() && sent < QUEUE {
                sent += self.deliver(4_000);
            }
            self.line.run(TICK).await;
        }
        sent
    }

    /// Returns the bytes of the delivery.
    fn deliver(&mut self, size: usize) -> usize {
        use amqp091::{frame, method, short};
        let body = vec![b'd'; size];
        let bytes = match self.case.protocol {
            "mqtt" => mqtt::publish(Version::V5, 0, 0, "t", &body),
            "amqp091" => {
                let tag = u64::from(self.delivered + 1).to_be_bytes();
                let deliver = method(1, (60, 60), &[&short("c"), &tag, &[0, 0], &short("q")]);
                let header = [&[0, 60, 0, 0], &(size as u64).to_be_bytes()[..], &[0, 0]].concat();
                [deliver, frame(2, 1, &header), frame(3, 1, &body)].concat()
            }
            _ => amqp10::delivery(
                INBOX,
                self.delivered,
                !self.case.has_jobs,
                &amqp10::data(&body),
                16 << 10,
            ),
        };

        self.delivered += 1;
        self.line.broker.send(&bytes);
        bytes.len()
    }
}

/// The ends after which deliveries cannot reach the client.
const CLIENT_ENDS: [End; 5] = [
    End::ClientResets,
    End::ClientExits,
    End::Drain,
    End::Oversize,
    End::Malformed,
];
const INBOX: amqp10::Link = amqp10::Link {
    handle: 1,
    address: "q",
};
const LIMIT: usize = 10_000;
const SMALL_SIZE: usize = 100;
/// The bytes that the broker could deliver.
const QUEUE: usize = 10 << 20;
/// What the broker's socket, sizegate's sockets and TLS hold.
const BUFFERS: usize = 10 * WINDOW;
const PAUSE: Duration = Duration::from_millis(50);
const SECOND: Duration = Duration::from_secs(1);
const NO_ACK: u8 = 0x02;

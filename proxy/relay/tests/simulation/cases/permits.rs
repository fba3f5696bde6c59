//! TLS clients share the permits for large records while memory is tight, and no client keeps the others waiting for long.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use support::mqtt::{Connect, Version, sized_publish};
use tokio::io::{AsyncReadExt, AsyncWriteExt, duplex};
use tokio::time::{Instant, sleep, timeout};
use tokio_rustls::{TlsAcceptor, TlsConnector, client};

use crate::relay::Relay;
use crate::relay::tests::harness::runner::{dial_once, spawn_relay};
use crate::relay::tests::simulation::world::network::SimSocket;
use crate::relay::tests::simulation::world::stream::TestStream;
use crate::relay::tests::tls::CONFIGS;
use crate::relay::tests::{CONNACK_V311, CONNECT_V311, Setting, expect, log_in, with_memory};
use crate::services::memory::Permit;
use crate::services::memory::tests::{LIMIT, TestGauge, percent, take_permits};
use crate::transport::TlsSocket;

struct Site {
    shared: Arc<Relay>,
    gauge: TestGauge,
    /// The permits of all other connections.
    taken: Vec<Permit>,
}

/// A client with TLS, and its broker without.
struct Device {
    client: client::TlsStream<SimSocket>,
    broker: SimSocket,
    /// The relay's end of the client's connection.
    near: SimSocket,
}

impl Site {
    fn new(used_percent: usize, free_permits: usize) -> Self {
        let (memory, gauge) = TestGauge::memory();
        gauge.set(percent(used_percent));
        let mut taken = take_permits(&memory, free_permits);
        // An eighth of the permits can be blocked without counting. These use that up.
        for _ in 0..(taken.len() + free_permits) / 8 {
            taken.insert(0, memory.permits().take());
            taken[0].set_blocked(true);
        }
        let setting = Setting {
            max_message_size: 0,
            max_control_size: 1 << 20,
            ..Setting::default()
        };
        let shared = with_memory(setting.shared(), memory);
        Self {
            shared,
            gauge,
            taken,
        }
    }

    async fn device(&self) -> Device {
        self.log_in(CONNECT_V311).await
    }

    async fn log_in(&self, connect: &[u8]) -> Device {
        let (mut client, server, near) = tls_connection().await;
        let stream = TestStream::tls(server, near.clone());
        let [near_broker, broker] = connection([WINDOW, BROKER_WINDOW]);
        let to_broker = TestStream::over(Box::new(near_broker.clone()), near_broker, None);
        spawn_relay(&self.shared, stream, dial_once(to_broker));
        let broker = log_in(&mut client, async { broker }, connect, CONNACK_V311).await;
        Device {
            client,
            broker,
            near,
        }
    }
}

impl Device {
    async fn send(&mut self, bytes: &[u8]) {
        self.client.write_all(bytes).await.unwrap();
    }

    /// The milliseconds until the broker has received these bytes; none after a timeout of a minute.
    async fn wait_for(&mut self, bytes: &[u8]) -> Option<u128> {
        let (began, mut read) = (Instant::now(), vec![0; bytes.len()]);
        let reading = timeout(Duration::from_mins(1), self.broker.read_exact(&mut read));
        reading.await.ok()?.unwrap();
        assert!(read == bytes, "other bytes than were sent");
        Some(began.elapsed().as_millis())
    }

    async fn delay_of(&mut self, size: usize) -> Option<u128> {
        self.send(&packet_of(size)).await;
        self.wait_for(&packet_of(size)).await
    }

    /// Sends only the first bytes of a message. Returns the rest of its record.
    async fn stop_within(&mut self, message: &[u8]) -> VecDeque<u8> {
        self.send(message).await;
        let socket = self.client.get_ref().0;
        socket.with(|it| it.unsent.split_off(10_000))
    }
}

/// Both ends of a connection. It delivers the waiting bytes once in each millisecond.
pub(in crate::relay::tests) fn connection(windows: [usize; 2]) -> [SimSocket; 2] {
    let ends = SimSocket::pair(windows);
    let network = ends[0].clone();
    tokio::spawn(async move {
        loop {
            network.carry(usize::MAX);
            sleep(Duration::from_millis(1)).await;
        }
    });
    ends
}

/// Both ends after their handshake, and the server's socket.
async fn tls_connection() -> (
    client::TlsStream<SimSocket>,
    TlsSocket<SimSocket>,
    SimSocket,
) {
    let [far, near] = connection([WINDOW; 2]);
    far.with(|it| it.max_unsent = 1 << 20);
    let name = "localhost".try_into().unwrap();
    let (client, server) = tokio::join!(
        TlsConnector::from(Arc::clone(&CONFIGS.client)).connect(name, far),
        TlsAcceptor::from(Arc::clone(&CONFIGS.server)).accept(near.clone())
    );
    (client.unwrap(), TlsSocket::server(server.unwrap()), near)
}

fn packet_of(size: usize) -> Vec<u8> {
    sized_publish(Version::V311, 0, "t", size)
}

#[track_caller]
fn assert_within(delay: Option<u128>, milliseconds: std::ops::Range<u128>) {
    assert!(
        delay.is_some_and(|it| milliseconds.contains(&it)),
        "{delay:?} ms"
    );
}

#[tokio::test(start_paused = true)]
async fn large_records_wait_in_the_socket_until_a_permit_is_free() {
    // One large record, and many small ones.
    for (size, count) in [(20_000, 1), (1_000, 20)] {
        let mut site = Site::new(60, 0);
        let mut device = site.device().await;
        let before = device.near.with(|it| it.arrived);
        for _ in 0..count {
            device.send(&packet_of(size)).await;
        }
        sleep(Duration::from_millis(5_200)).await;
        assert_eq!(device.near.with(|it| it.arrived) - before, WINDOW as u64);
        site.taken.pop();
        assert_within(
            device.wait_for(&packet_of(size).repeat(count)).await,
            AT_ONCE,
        );
    }
}

#[tokio::test(start_paused = true)]
async fn the_first_segment_of_a_large_record_waits_too() {
    let site = Site::new(60, 0);
    let mut device = site.device().await;
    device.near.with(|it| it.window = 500);
    assert_eq!(device.delay_of(3_000).await, None);
}

#[tokio::test(start_paused = true)]
async fn a_login_and_small_messages_need_no_permit() {
    let site = Site::new(60, 0);
    let connect = Connect::new(Version::V311, &"c".repeat(20_000)).encode();
    // These bytes all precede the CONNACK, and take longer than a permit lasts.
    let early = [connect, packet_of(480_000)].concat();
    let login = timeout(Duration::from_secs(1), site.log_in(&early));
    let mut device = login.await.expect("the login has not waited");
    for _ in 0..10 {
        assert_within(device.delay_of(2_000).await, AT_ONCE);
    }
}

#[tokio::test(start_paused = true)]
async fn no_permit_is_needed_below_half_of_the_limit() {
    // The permits that are taken count as 6 %.
    let site = Site::new(43, 0);
    let mut device = site.device().await;
    assert_within(device.delay_of(20_000).await, AT_ONCE);
    site.gauge.set_and_wait(percent(45)).await;
    assert_eq!(device.delay_of(20_000).await, None);
    site.gauge.set(percent(43));
    assert_within(device.wait_for(&packet_of(20_000)).await, 0..550);
}

#[tokio::test(start_paused = true)]
async fn a_client_that_leaves_needs_no_permit_for_its_last_bytes() {
    let site = Site::new(60, 0);
    let mut device = site.device().await;
    assert_eq!(device.delay_of(3_000).await, None);
    device.client.shutdown().await.unwrap();
    assert_within(device.wait_for(&packet_of(3_000)).await, 0..550);
}

#[tokio::test(start_paused = true)]
async fn a_quiet_client_has_returned_its_permit() {
    let site = Site::new(60, 1);
    let mut devices = [site.device().await, site.device().await];
    for device in &mut devices {
        assert_within(device.delay_of(20_000).await, AT_ONCE);
    }
}

#[tokio::test(start_paused = true)]
async fn a_slow_sender_passes_its_permit_on_and_finishes_its_record_without_one() {
    let site = Site::new(60, 1);
    let (mut slow, mut other) = (site.device().await, site.device().await);
    let rest = slow.stop_within(&packet_of(16_000)).await;
    sleep(Duration::from_millis(10)).await;
    assert_within(other.delay_of(20_000).await, 90..130);
    let _last = site.shared.memory().permits().take();
    slow.client.get_ref().0.with(|it| it.unsent.extend(rest));
    assert_within(slow.wait_for(&packet_of(16_000)).await, AT_ONCE);
}

#[tokio::test(start_paused = true)]
async fn a_slow_sender_keeps_its_permit_for_longer_if_four_for_each_permit_are_slow_already() {
    let site = Site::new(60, 1);
    let permits = site.shared.memory().permits();
    let _others: Vec<_> = (1..4 * (LIMIT >> 20)).map(|_| permits.reserve()).collect();
    let (mut other, mut slow) = (site.device().await, Vec::new());
    for delay in [90..130, 1_990..2_030] {
        let mut device = site.device().await;
        device.stop_within(&packet_of(16_000)).await;
        slow.push(device);
        sleep(Duration::from_millis(10)).await;
        assert_within(other.delay_of(20_000).await, delay);
    }
}

#[tokio::test(start_paused = true)]
async fn a_blocked_permit_delays_only_records_larger_than_the_brokers_window_and_for_a_minute_at_most()
 {
    // A slow sender has passed its permit on before its broker blocks it.
    for pause in [0, 200] {
        let site = Site::new(60, 1);
        let mut blocked = site.device().await;
        blocked.broker.with(|it| it.window = 100);
        let rest = blocked.stop_within(&packet_of(16_000)).await;
        sleep(Duration::from_millis(pause)).await;
        blocked.client.get_ref().0.with(|it| it.unsent.extend(rest));
        sleep(Duration::from_secs(10)).await;

        let (mut healthy, mut narrow) = (site.device().await, site.device().await);
        assert_within(healthy.delay_of(100_000).await, 0..100);
        narrow.broker.with(|it| it.window = 8 << 10);
        assert_within(narrow.delay_of(5_000).await, AT_ONCE);
        assert_within(narrow.delay_of(20_000).await, 49_000..50_100);
    }
}

#[tokio::test(start_paused = true)]
async fn a_broker_that_stops_reading_leaves_the_records_of_its_clients_in_their_sockets() {
    // Without loans, the sockets to the broker hold less than a record.
    let site = Site::new(80, 2);
    let mut devices = Vec::new();
    for _ in 0..10 {
        let mut device = site.device().await;
        device.send(&packet_of(200_000)).await;
        devices.push(device);
    }
    sleep(Duration::from_secs(2)).await;
    let is_blocked = |device: &Device| {
        let read = device.near.with(|it| it.arrived as usize - it.unread.len());
        read > BROKER_WINDOW + (16 << 10)
    };
    assert_eq!(devices.iter().filter(|it| is_blocked(it)).count(), 2);
    // A broker that reads again opens its window, and the next turn notices that.
    let device = devices.iter_mut().find(|it| !is_blocked(it)).unwrap();
    assert_within(device.wait_for(&packet_of(200_000)).await, 0..650);
}

#[tokio::test(start_paused = true)]
async fn a_window_that_opens_soon_is_noticed_soon() {
    let mut site = Site::new(60, 0);
    site.taken.iter_mut().for_each(|it| it.set_blocked(true));
    let mut device = site.device().await;
    device.broker.with(|it| it.window = 100);
    device.send(&packet_of(10_000)).await;
    sleep(Duration::from_millis(10)).await;
    device.broker.with(|it| it.window = BROKER_WINDOW);
    assert_within(device.wait_for(&packet_of(10_000)).await, AT_ONCE);
}

#[tokio::test(start_paused = true)]
async fn a_client_with_a_permit_does_not_rest() {
    for broker_window in [BROKER_WINDOW, 8 << 10] {
        let site = Site::new(60, 1);
        let mut devices = Vec::new();
        for _ in 0..10 {
            devices.push(site.device().await);
        }
        site.gauge.set_and_wait(percent(92)).await;
        let began = Instant::now();
        for device in &mut devices {
            device.broker.with(|it| it.window = broker_window);
            device.send(&packet_of(8_000)).await;
        }
        for device in &mut devices {
            assert!(device.wait_for(&packet_of(8_000)).await.is_some());
        }
        assert_within(Some(began.elapsed().as_millis()), 500..600);
    }
}

#[tokio::test(start_paused = true)]
async fn a_shutdown_waits_for_a_client_that_waits_for_its_permit() {
    let mut site = Site::new(60, 0);
    let mut device = site.device().await;
    assert_eq!(device.delay_of(3_000).await, None);
    site.shared.services.lifecycle.begin_drain(Duration::ZERO);
    sleep(Duration::from_secs(1)).await;
    site.taken.pop();
    assert_within(device.wait_for(&packet_of(3_000)).await, AT_ONCE);
}

#[tokio::test(start_paused = true)]
async fn a_single_message_overtakes_a_client_that_keeps_sending() {
    let site = Site::new(60, 1);
    let (mut busy, mut quiet) = (site.device().await, site.device().await);
    busy.broker.with(|it| it.window = 100);
    busy.send(&packet_of(30_000)).await;
    sleep(Duration::from_millis(200)).await;
    let last = site.shared.memory().permits().take();
    busy.broker.with(|it| it.window = BROKER_WINDOW);
    sleep(Duration::from_millis(20)).await;
    quiet.send(&packet_of(10_000)).await;
    sleep(Duration::from_millis(20)).await;
    drop(last);
    assert_within(quiet.wait_for(&packet_of(10_000)).await, AT_ONCE);
    assert_eq!(busy.broker.with(|it| it.unread.len()), 16 << 10);
    assert_within(busy.wait_for(&packet_of(30_000)).await, AT_ONCE);
}

#[tokio::test(start_paused = true)]
async fn the_records_of_a_broker_need_no_permit() {
    let site = Site::new(60, 0);
    // Which end is the server makes no difference here.
    let (broker, stream, near) = tls_connection().await;
    let (mut subscriber, near_client) = duplex(WINDOW);
    let dial = dial_once(TestStream::tls(stream, near));
    spawn_relay(&site.shared, TestStream::new(near_client), dial);
    let broker = async { broker };
    let mut broker = log_in(&mut subscriber, broker, CONNECT_V311, CONNACK_V311).await;
    let message = packet_of(50_000);
    broker.write_all(&message).await.unwrap();
    let delivery = timeout(Duration::from_millis(30), expect(&mut subscriber, &message));
    delivery.await.expect("the message has arrived");
}

/// The smallest window of a client.
const WINDOW: usize = 4 << 10;
/// The usual window of a broker.
const BROKER_WINDOW: usize = 64 << 10;
/// The milliseconds that the network takes.
const AT_ONCE: std::ops::Range<u128> = 0..30;

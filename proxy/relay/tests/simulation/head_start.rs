//! A distant client of a large fleet borrows the usual receive buffer for its first message.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use support::mqtt::{Version, sized_publish};
use tokio::io::AsyncWriteExt;
use tokio::time::sleep;

use super::super::relay::{dial_once, spawn_relay};
use super::super::{CONNACK_V311, CONNECT_V311, Setting, expect, log_in, with_memory};
use super::network::SimSocket;
use super::permits::connection;
use super::stream::TestStream;
use crate::memory::tests::{LIMIT, TestGauge, percent};
use crate::relay::Relay;

#[tokio::test(start_paused = true)]
async fn only_a_distant_client_of_a_large_fleet_gets_a_head_start_and_only_from_spare_memory() {
    for (clients, used_percent, round_trip, kib) in [
        (LARGE_FLEET, 20, DISTANT, 128),
        (LARGE_FLEET, 20, Duration::ZERO, 64),
        (LARGE_FLEET, 75, DISTANT, 64),
        (0, 20, DISTANT, 64),
    ] {
        let device = Device::log_in(&site(clients, used_percent), round_trip).await;
        assert_eq!(device.kib(), kib, "{clients} at {used_percent} %");
    }
}

#[tokio::test(start_paused = true)]
async fn only_an_unused_head_start_is_returned_before_the_connection_ends() {
    for (size, during, after, kept) in [
        (100, 128, 64, 0),
        (5_000, 128, 128, 64),
        (24_000, 384, 384, 64),
    ] {
        let site = site(LARGE_FLEET, 20);
        let mut device = Device::log_in(&site, DISTANT).await;
        let message = sized_publish(Version::V311, 0, "t", size);
        device.client.write_all(&message).await.unwrap();
        expect(&mut device.broker, &message).await;
        assert_eq!(device.kib(), during, "{size}");
        sleep(Duration::from_millis(1_100)).await;
        assert_eq!((device.kib(), site.memory().budget().used()), (after, 0));
        assert_eq!(site.memory().width_budget().used(), kept << 10);
        device.client.close();
        device.broker.close();
        sleep(DISTANT).await;
        assert_eq!(site.memory().width_budget().used(), 0);
    }
}

#[tokio::test(start_paused = true)]
async fn the_window_leaves_room_for_small_segments_during_and_after_a_head_start() {
    let device = Device::log_in(&site(LARGE_FLEET, 20), DISTANT).await;
    assert_eq!(device.near.with(|it| it.window_clamp), 56 << 10);
    sleep(Duration::from_millis(1_100)).await;
    assert_eq!(device.near.with(|it| it.window_clamp), FIRST_CLAMP);
}

#[tokio::test(start_paused = true)]
async fn the_first_two_flights_count_together() {
    let mut device = Device::log_in(&site(LARGE_FLEET, 20), DISTANT).await;
    let message = sized_publish(Version::V311, 0, "t", 24_000);
    for flight in message.chunks(14_000) {
        sleep(DISTANT).await;
        device.client.write_all(flight).await.unwrap();
        expect(&mut device.broker, flight).await;
    }
    assert_eq!(device.kib(), 320 + 64);
}

#[tokio::test(start_paused = true)]
async fn a_storm_of_logins_takes_an_eighth_of_the_budget() {
    let (site, mut devices) = (site(LARGE_FLEET, 20), Vec::new());
    for _ in 0..150 {
        devices.push(Device::log_in(&site, DISTANT).await);
    }
    let budget = site.memory().budget();
    assert!((budget.size() / 9..=budget.size() / 8).contains(&budget.used()));
    assert_eq!(devices[149].kib(), 64);
}

#[tokio::test(start_paused = true)]
async fn an_opened_window_keeps_its_buffer_but_all_of_these_take_a_32nd_of_the_limit() {
    let (site, mut devices) = (site(LARGE_FLEET, 20), Vec::new());
    for _ in 0..4 {
        for _ in 0..20 {
            let device = Device::log_in(&site, DISTANT).await;
            let window = FIRST_BUFFER / 2 + 1_000;
            device.near.with(|it| it.announced = Some(window));
            devices.push(device);
        }
        sleep(Duration::from_millis(1_100)).await;
    }
    assert_eq!([devices[0].kib(), devices[79].kib()], [128, 64]);
    // A login without a head start spends no system call on sizes.
    let is_limited = |device: &Device| device.near_broker.with(|it| it.max_unsent == 4 << 10);
    assert!(is_limited(&devices[0]) && !is_limited(&devices[79]));
    let kept: usize = devices.iter().map(|it| (it.kib() - 64) << 10).sum();
    assert!(kept <= LIMIT / 32, "{kept}");
    assert_eq!(site.memory().budget().used(), 0);
}

fn site(clients: usize, used_percent: usize) -> Arc<Relay> {
    let (memory, gauge) = TestGauge::memory();
    gauge.set(percent(used_percent));
    memory.clients().store(clients, Relaxed);
    let setting = Setting {
        max_message_size: 0,
        ..Setting::default()
    };
    with_memory(setting.shared(), memory)
}

struct Device {
    client: SimSocket,
    broker: SimSocket,
    /// The relay's end of the client's connection.
    near: SimSocket,
    /// The relay's end of the broker's connection.
    near_broker: SimSocket,
}

impl Device {
    async fn log_in(site: &Arc<Relay>, round_trip: Duration) -> Self {
        let [mut client, near] = connection([FIRST_BUFFER; 2]);
        let [near_broker, broker] = connection([FIRST_BUFFER; 2]);
        near.with(|it| (it.round_trip, it.announced) = (round_trip, Some(FIRST_BUFFER / 2)));
        near.with(|it| it.window_clamp = FIRST_CLAMP);
        let stream = |it: SimSocket| TestStream::over(Box::new(it.clone()), it, None);
        let dial = dial_once(stream(near_broker.clone()));
        spawn_relay(site, stream(near.clone()), dial);
        let broker = log_in(&mut client, async { broker }, CONNECT_V311, CONNACK_V311).await;
        Self {
            client,
            broker,
            near,
            near_broker,
        }
    }

    /// The size of the relay's receive buffer.
    fn kib(&self) -> usize {
        self.near.with(|it| it.window >> 10)
    }
}

const LARGE_FLEET: usize = 1_000;
const FIRST_BUFFER: usize = 64 << 10;
const FIRST_CLAMP: u32 = 33_000;
const DISTANT: Duration = Duration::from_millis(100);

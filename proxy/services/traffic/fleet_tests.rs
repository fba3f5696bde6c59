//! The tables' work in a fleet whose devices each send one small message a second, and what they still learn.

use policy::Identity;

use super::tests::{fields_of, judged, unlimited};
use super::*;

struct Fleet {
    traffic: Traffic,
    limits: Limits,
    started: Instant,
    devices: Vec<Device>,
    second: u64,
    random: u64,
}

struct Device {
    user: String,
    id: String,
    topic: String,
    connection: ConnectionTraffic,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Names {
    Shared,
    /// Each has its own user and topic, and its sizes vary by a tenth.
    Own,
}

/// What some seconds have cost.
#[derive(Debug, Default)]
struct Work {
    messages: u64,
    /// The messages that took any allocation.
    allocating: u64,
    allocated_bytes: u64,
}

impl Fleet {
    fn new(devices: usize, names: Names) -> Self {
        let started = Instant::now();
        let mut fleet = Self {
            traffic: Traffic::new(started),
            limits: Arc::new(unlimited()).identify(&Identity::default(), AddressSyntax::Topic),
            started,
            devices: Vec::new(),
            second: 0,
            random: 1,
        };
        for number in 0..devices {
            let name = if names == Names::Own { number } else { 0 };
            fleet.connect(
                &format!("user{name}"),
                &format!("device{number}"),
                &format!("site/{name}"),
            );
        }
        fleet
    }

    /// Returns the number of the new device.
    fn connect(&mut self, user: &str, id: &str, topic: &str) -> usize {
        let mut connection = ConnectionTraffic::default();
        self.traffic
            .log_in(&mut connection, &fields(user, id), &self.limits, None);
        self.devices.push(Device {
            user: user.into(),
            id: id.into(),
            topic: topic.into(),
            connection,
        });
        self.devices.len() - 1
    }

    /// A turn with one message, as the relay plays it.
    fn send(&mut self, device: usize, size: u64) {
        let Device {
            user,
            id,
            topic,
            connection,
        } = &mut self.devices[device];
        let mut meter = Meter {
            noted_from: self.traffic.begin_turn(connection),
            ..Meter::default()
        };
        meter.message(Direction::ToBroker, VerdictKind::Allowed, size);
        if !meter.is_small(Direction::ToBroker, size) {
            self.traffic
                .observe(connection, &judged(&self.limits, topic, size));
        }
        self.traffic
            .add(connection, &meter, meter.sizes[0].sum, || fields(user, id));
    }

    fn run(&mut self, seconds: u64, names: Names) -> Work {
        let mut work = Work::default();
        for _ in 0..seconds {
            for device in 0..self.devices.len() {
                self.random = self
                    .random
                    .wrapping_mul(6_364_136_223_846_793_005)
                    .wrapping_add(1);
                let less = if names == Names::Own {
                    (self.random >> 32) % 100
                } else {
                    0
                };
                let allocated = allocation_counter::measure(|| self.send(device, 1_000 - less));
                work.messages += 1;
                work.allocating += u64::from(allocated.count_total > 0);
                work.allocated_bytes += allocated.bytes_total;
            }
            self.second += 1;
            let now = self.started + Duration::from_secs(self.second);
            self.traffic.begin_second(now, Default::default);
        }
        work
    }

    fn largest_of(&self, id: &str) -> Option<u64> {
        let mut rows = self.traffic.clients_with_largest().into_iter();
        let row = rows.find(|row| row.sums.client.client.as_deref() == Some(id))?;
        Some(row.peaks.sizes()[0])
    }
}

fn fields<'a>(user: &'a str, id: &'a str) -> ConnectionFields<'a> {
    let mut fields = fields_of(user);
    fields.identity.client = Some(id);
    fields
}

/// With varying sizes, the n-th message of a device is its largest with a chance of one in n, and each of those has to be a sample.
#[test]
fn few_messages_of_a_fleet_take_an_allocation() {
    for (devices, names, most_percent) in [
        (300, Names::Shared, 5),
        (2_000, Names::Shared, 4),
        (2_000, Names::Own, 15),
    ] {
        let mut fleet = Fleet::new(devices, names);
        fleet.run(10, names);
        let work = fleet.run(20, names);
        let case = format!("{devices} {names:?}: {work:?}");
        assert!(
            work.allocating * 100 <= work.messages * most_percent,
            "{case}"
        );
        assert!(work.allocated_bytes <= work.messages * 200, "{case}");
    }
}

#[test]
fn thousands_of_steady_devices_hide_no_new_address() {
    let mut fleet = Fleet::new(2_000, Names::Shared);
    fleet.run(5, Names::Shared);
    for device in (0..300).step_by(10) {
        fleet.run(1, Names::Shared);
        let topic = std::mem::replace(&mut fleet.devices[device].topic, format!("alarm/{device}"));
        fleet.send(device, 20);
        fleet.devices[device].topic = topic;
    }
    assert_eq!(fleet.traffic.size_classes().len(), 1 + 30);
}

#[test]
fn devices_that_share_several_topics_hide_no_new_address() {
    let mut fleet = Fleet::new(1_000, Names::Shared);
    for second in 0..12 {
        let topic = format!("site/{}", second % 4);
        fleet
            .devices
            .iter_mut()
            .for_each(|it| it.topic.clone_from(&topic));
        if second >= 2 {
            fleet.devices[999].topic = format!("alarm/{second}");
        }
        fleet.run(1, Names::Shared);
    }
    assert_eq!(fleet.traffic.size_classes().len(), 4 + 10);
}

#[test]
fn a_few_kilobytes_keep_their_address_among_many_tiny_messages() {
    let mut fleet = Fleet::new(0, Names::Shared);
    for number in 0..300 {
        let device = fleet.connect("u", &number.to_string(), &format!("site/{number}"));
        fleet.send(device, if number < 280 { 100 } else { 5_000 });
    }
    let classes = fleet.traffic.size_classes();
    let named = classes
        .iter()
        .filter(|it| it.largest.size == 5_000 && !it.is_shared());
    assert_eq!(named.count(), 20);
}

#[test]
fn a_view_lists_a_flood_within_its_first_second_and_an_upload_at_once() {
    let mut fleet = Fleet::new(2_000, Names::Own);
    fleet.run(20, Names::Own);

    let uploader = fleet.connect("backup", "uploader", "files");
    fleet.send(uploader, 3_000_000);
    assert_eq!(fleet.largest_of("uploader"), Some(3_000_000));

    let flooder = fleet.connect("debug", "flooder", "logs");
    (0..2_000).for_each(|_| fleet.send(flooder, 100));
    assert_eq!(fleet.largest_of("flooder"), Some(100));
    let users = Vec::from_iter(fleet.traffic.users().into_iter().map(|it| it.name));
    assert!(users.contains(&"debug".into()) && users.contains(&"backup".into()));
}

#[test]
fn a_connected_client_takes_less_than_one_and_a_half_kib() {
    let mut fleet = Fleet::new(1_000, Names::Shared);
    fleet.devices.reserve(10_000);
    fleet.run(1, Names::Shared);
    let allocated = allocation_counter::measure(|| {
        for number in 0..10_000 {
            fleet.connect("user0", &format!("sensor-{number:05}"), "site/0");
        }
        fleet.run(12, Names::Shared);
    });
    let in_device = ["user0", "sensor-00000", "site/0"].concat().len() as i64;
    assert!(
        allocated.bytes_current / 10_000 - in_device < 1_536,
        "{allocated:?}"
    );
}

#[test]
fn departed_clients_take_a_fixed_memory_and_the_heaviest_keep_their_figures() {
    let mut fleet = Fleet::new(0, Names::Own);
    let mut visit = |id: &str, size, messages| {
        let device = fleet.connect(id, id, "t");
        (0..messages).for_each(|_| fleet.send(device, size));
        fleet.devices.clear();
    };
    visit("large", 90_000, 1);
    visit("chatty", 1, 50);
    visit("heavy", 900, 3);
    let allocated = allocation_counter::measure(|| {
        for number in 0..20_000 {
            visit(&format!("script-{number}"), 1_000, 1);
            if number % 700 == 0 {
                visit("loop", 0, 0);
                visit("loop", 0, 0);
                visit("loop", 0, 0);
            }
        }
    });
    assert!(allocated.bytes_current < 4 << 20, "{allocated:?}");

    let rows = fleet.traffic.clients_with_largest();
    for (id, messages, logins) in [
        ("large", 1, 1),
        ("chatty", 50, 1),
        ("heavy", 3, 1),
        ("loop", 0, 87),
    ] {
        let row = rows
            .iter()
            .find(|it| it.sums.client.client.as_deref() == Some(id));
        let row = row.expect(id);
        let figures = (
            row.sums.figures.sent.day.messages(),
            row.recent.logins.unwrap().logins,
        );
        assert_eq!(
            (figures, row.recent.is_partial.day),
            ((messages, logins), false)
        );
    }
}

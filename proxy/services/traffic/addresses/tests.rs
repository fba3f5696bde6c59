use gate::Meter;
use policy::AddressSyntax;
use policy::Direction::ToBroker;
use tokio::time::Instant;

use super::*;
use crate::services::traffic::tests::{fields_of, judged, unlimited};
use crate::services::traffic::{ConnectionTraffic, Traffic};

struct Sender {
    traffic: Traffic,
    connection: ConnectionTraffic,
    limits: policy::Limits,
    fields: ConnectionFields<'static>,
}

impl Sender {
    fn new() -> Self {
        Self {
            traffic: Traffic::new(Instant::now()),
            connection: ConnectionTraffic::default(),
            limits: Arc::new(unlimited()).identify(&Default::default(), AddressSyntax::Topic),
            fields: fields_of("u"),
        }
    }

    /// One turn with messages of 100 bytes. Returns how many the gate has shown.
    fn send<'a>(&mut self, addresses: impl IntoIterator<Item = &'a str>) -> usize {
        let mut meter = Meter {
            noted_from: self.traffic.begin_turn(&mut self.connection),
            ..Meter::default()
        };
        let mut shown = 0;
        for address in addresses {
            let message = judged(&self.limits, address, 100);
            meter.message(ToBroker, message.verdict, 100);
            if !meter.is_small(ToBroker, 100) {
                meter.noted_from[0] = self.traffic.observe(&mut self.connection, &message);
                shown += 1;
            }
            assert!(self.connection.addresses.newcomers.len() <= MAX_ADDRESSES);
        }
        self.traffic
            .add(&mut self.connection, &meter, meter.sizes[0].sum, || {
                self.fields
            });
        shown
    }
}

#[test]
fn a_drawn_message_to_a_known_address_takes_no_allocation_and_no_lock() {
    let mut sender = Sender::new();
    for _ in 0..1_000 {
        sender.send(["t"]);
    }

    let mut shown = 0;
    let allocated =
        allocation_counter::measure(|| shown = (0..4_000).map(|_| sender.send(["t"])).sum());
    assert_eq!(allocated.count_total, 0);
    // The budget of a round trip allows a quarter of these messages to be shown.
    assert!((500..1_000).contains(&shown), "{shown}");

    let addresses = &sender.traffic.addresses;
    let before = addresses.latest()[0].load.messages;
    let rows = lock(&addresses.rows);
    for _ in 0..1_000 {
        addresses.observe(
            &mut sender.connection.addresses,
            &judged(&sender.limits, "t", 9_000),
        );
    }
    drop(rows);
    assert!(addresses.latest()[0].load.messages > before + 500);
}

#[test]
fn a_flood_keeps_most_of_its_messages_on_the_fast_path() {
    let mut sender = Sender::new();
    let shown: usize = (0..1_000).map(|_| sender.send(["t"; 1_000])).sum();
    assert!(shown < 150_000, "{shown}");
}

#[test]
fn the_rows_have_a_ceiling_and_a_busy_address_keeps_its_count() {
    let mut sender = Sender::new();
    let rare = Vec::from_iter((0..9_000).map(|number| number.to_string()));
    sender.send(
        rare.chunks(9)
            .flat_map(|some| some.iter().map(String::as_str).chain(["busy"])),
    );

    let rows = sender.traffic.addresses.latest();
    assert!(
        (200..=MAX_ADDRESSES).contains(&rows.len()),
        "{}",
        rows.len()
    );
    let busy = rows.iter().find(|row| row.note.address == "busy").unwrap();
    assert!((667..1_333).contains(&busy.load.messages), "{busy:?}");
}

#[test]
fn a_client_that_the_broker_has_not_accepted_gets_no_row() {
    let mut sender = Sender::new();
    sender.fields.is_accepted = false;
    sender.send(["t"]);
    assert!(sender.traffic.addresses.latest().is_empty());
}

#[test]
fn messages_before_the_answer_to_a_login_count_only_once_it_is_accepted() {
    let mut sender = Sender::new();
    let log_in = |sender: &mut Sender| {
        let (connection, fields) = (&mut sender.connection, &sender.fields);
        sender
            .traffic
            .log_in(connection, fields, &sender.limits, None);
    };
    let messages = |sender: &Sender| {
        let mut rows = sender.traffic.addresses.latest().into_iter();
        rows.find(|row| row.note.address == "t")
            .unwrap()
            .load
            .messages
    };
    log_in(&mut sender);
    sender.send(["t"; 100]);
    let before = messages(&sender);

    sender.connection = ConnectionTraffic::default();
    sender.fields.is_accepted = false;
    sender.send(["t"; 1_000]);
    let others = Vec::from_iter((0..1_000).map(|number| number.to_string()));
    sender.send(others.iter().map(String::as_str));
    assert_eq!(messages(&sender), before);
    assert_eq!(sender.connection.addresses.newcomers.len(), MAX_UNACCEPTED);

    sender.connection = ConnectionTraffic::default();
    sender.send(["t"; 1_000]);
    sender.fields.is_accepted = true;
    log_in(&mut sender);
    sender.send([]);
    assert!(messages(&sender) > before);
}

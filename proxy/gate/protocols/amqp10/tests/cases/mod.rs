//! Single cases, byte for byte: rules that the random schedules do not cover.

mod addresses;
mod beginning;
mod brokers;
mod ceilings;
mod closing;
mod credit;
mod detaching;
mod hiding;
mod impatient;
mod joining;
mod late;
mod lengths;
mod limits;
mod losses;
mod overlap;
mod presettled;
mod rare;
mod refusals;
mod requests;
mod stopping;
mod transactions;
mod words;
mod workers;

use parsers::amqp10::{
    Attach, Channel, Flow, Handle, Open, ProtocolHeader, ReceiverSettleMode, Role,
    SenderSettleMode, Terminus, Transfer,
};
use peers::encode::amqp10 as encode;
use policy::OnOversize;

use super::schedule::{assert_refusal, assert_texts};
use super::{LIMIT, SIDES, Terms, outcomes, restored_count, unsettled_count};
use crate::contract::Side;
use crate::protocols::amqp10::Presettled;
use crate::protocols::tests::support::Harness;
use crate::protocols::tests::support::Report;
use peers::amqp10::frames::{Fate, frame, line, units};
use words::*;

/// A gate between two sides that send what a test writes.
///
/// The client's session is its channel 3 and the broker's channel 7. The client sends on link `out`, and
/// receives on link `in`. The broker's handle of a link is 10 higher than the client's.
struct Raw {
    gate: Harness,
}

const CLIENT: Channel = Channel(3);
const BROKER: Channel = Channel(7);
const OUT: Handle = Handle(1);
const OUT_AT_BROKER: Handle = Handle(11);
const IN: Handle = Handle(2);
const IN_AT_BROKER: Handle = Handle(12);

const NOTHING: [u8; 0] = [];

/// The state before a test.
#[derive(Clone, Copy)]
struct Start {
    terms: Terms,
    /// The incoming-windows.
    client_window: u32,
    broker_window: u32,
    /// The client's first delivery-count.
    client_count: u32,
    /// In milliseconds.
    broker_idle_time_out: Option<u32>,
    /// A property in the open of one side.
    property: Option<(Side, &'static str, &'static str)>,
}

impl Start {
    const USUAL: Self = Self {
        terms: Terms::USUAL,
        client_window: 100,
        broker_window: 100,
        client_count: 0,
        broker_idle_time_out: None,
        property: None,
    };
}

impl From<Terms> for Start {
    fn from(terms: Terms) -> Self {
        Self {
            terms,
            ..Self::USUAL
        }
    }
}

impl From<OnOversize> for Start {
    fn from(on_oversize: OnOversize) -> Self {
        Terms::with(on_oversize).into()
    }
}

impl Raw {
    /// Sends the first half of a frame, which closes the client's window. Also returns the frame's payload.
    fn with_divided_frame() -> (Self, Vec<u8>) {
        let mut raw = Self::start(Start {
            client_window: 1,
            ..Terms {
                receive_limit: 490,
                ..Terms::USUAL
            }
            .into()
        });
        // After this refusal, the next id is 4 bytes longer, so a full frame has to be divided.
        let refused = data(491);
        let (front, back) = refused.split_at(480);
        let frames = [brings(more(first(u32::MAX)), front), brings(next(), back)];
        raw.is_kept(Side::Broker, &frames.concat());
        let full = vec![b'p'; 512 - message(0, 0).len()];
        raw.sends(Side::Broker, &brings(first(0), &full));
        (raw, full)
    }

    /// Neither side has sent anything.
    fn new(terms: Terms) -> Self {
        Self { gate: terms.open() }
    }

    /// Both sides have opened the connection and begun a session.
    fn begun(gate: Harness, start: Start, hostname: Option<&str>) -> Self {
        let mut raw = Self { gate };
        let hello_of = |side, usual| match start.property {
            Some((its, key, value)) if its == side => hello_with(key, &text(value)),
            _ => usual,
        };
        raw.passes(Side::Client, &hello_of(Side::Client, hello(hostname, None)));
        raw.passes(Side::Client, &begin(CLIENT, None, start.client_window));
        raw.passes(
            Side::Broker,
            &hello_of(Side::Broker, hello(None, start.broker_idle_time_out)),
        );
        raw.passes(
            Side::Broker,
            &begin(BROKER, Some(CLIENT), start.broker_window),
        );
        raw
    }

    /// Both sides have also attached the links `out` and `in`, with a credit of 10 each.
    fn start(start: impl Into<Start>) -> Self {
        let start = start.into();
        let mut raw = Self::begun(start.terms.open(), start, None);
        raw.attach(&Attach {
            initial_delivery_count: Some(start.client_count),
            ..link("out", OUT, Role::Sender)
        });
        raw.attach(&link("in", IN, Role::Receiver));
        let [client, broker] =
            [start.client_window, start.broker_window].map(|it| window(0, it, 0));
        let out = credit(OUT_AT_BROKER, start.client_count, 10, broker);
        raw.passes(Side::Broker, &flow(BROKER, out));
        raw.passes(Side::Client, &flow(CLIENT, credit(IN, 0, 10, client)));
        raw
    }

    /// Both sides attach a link.
    fn attach(&mut self, client: &Attach<'_>) {
        self.passes(Side::Client, &attach(CLIENT, client));
        self.passes(Side::Broker, &attach(BROKER, &answer(client)));
    }

    fn sends(&mut self, side: Side, octets: &[u8]) {
        self.gate.feed(side, octets);
    }

    /// The bytes that a side has received since the last call.
    fn received(&mut self, side: Side) -> Vec<u8> {
        self.gate.sent_to(side)
    }

    /// A side sends bytes, and the other side receives the same.
    #[track_caller]
    fn passes(&mut self, side: Side, octets: &[u8]) {
        self.becomes(side, octets, octets);
    }

    /// A side sends bytes, and the other side receives nothing.
    #[track_caller]
    fn is_kept(&mut self, side: Side, octets: &[u8]) {
        self.becomes(side, octets, &[]);
    }

    /// A side sends bytes, and the other side receives these.
    #[track_caller]
    fn becomes(&mut self, side: Side, octets: &[u8], expected: &[u8]) {
        self.sends(side, octets);
        let received = self.received(side.other());
        let lines = |octets| -> Vec<String> { units(octets).into_iter().map(line).collect() };
        if received != expected {
            panic!("{:#?} instead of {:#?}", lines(&received), lines(expected));
        }
    }

    /// Checks that the client has received the refusal of its delivery, and nothing else but flows.
    #[track_caller]
    fn assert_rejected(&mut self, id: u32, size: usize) {
        let received = self.received(Side::Client);
        assert_is_rejected(units(&received)[0], id, size);
        assert_only_flows(&units(&received)[1..]);
    }

    /// Checks that sizegate has detached a link on which the client sends, at both sides.
    #[track_caller]
    fn assert_detached(&mut self, handle: Handle) {
        assert_is_detached(&self.received(Side::Broker), CLIENT, handle);
        assert_is_detached(&self.received(Side::Client), BROKER, at_broker(handle));
    }

    /// The sizes of the refused messages.
    fn refused(&self) -> Vec<u64> {
        let reports = self.gate.log.reports.iter();
        let refused = reports.filter_map(|report| match report {
            Report::Refused(refusal) => Some(refusal.size),
            _ => None,
        });
        refused.collect()
    }
}

#[track_caller]
fn assert_only_flows(units: &[&[u8]]) {
    for unit in units {
        assert!(frame(unit).flow().is_ok(), "{}", line(unit));
    }
}

/// Checks that a frame rejects a delivery of the client because of its size.
#[track_caller]
fn assert_is_rejected(octets: &[u8], id: u32, size: usize) {
    let fate = Fate::read(frame(octets).disposition().expect("a disposition").state);
    assert_refusal(&fate, size, LIMIT as usize, Side::Client);
    assert_eq!(octets, outcome(BROKER, &fate, true, id, None));
}

/// Checks that a frame closes a link of the client because of the size of a message.
#[track_caller]
fn assert_is_detached(octets: &[u8], channel: Channel, handle: Handle) {
    let frame = frame(octets);
    let detach = frame.detach().expect("a detach");
    let found = (frame.header.channel, detach.handle, detach.closed);
    assert_eq!(found, (channel, handle, true));
    let error = detach.error.expect("a reason");
    let text = error.description.unwrap_or_default();
    assert_texts(error.condition, text, None, LIMIT as usize, Side::Client);
}

//! The strict client.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use parsers::amqp091::Method;
use wire::amqp091::*;

use super::{Assembler, Item, Outcome, Sent, Wire, body, number, properties};

#[derive(Debug, Default)]
pub struct StrictClient {
    pub wire: Wire,
    pub assembler: Assembler,
    channels: BTreeMap<u16, ClientChannel>,
    /// All publishes, by number.
    pub sent: BTreeMap<u32, Sent>,
    /// The outcomes of each publish.
    pub outcomes: BTreeMap<u32, Vec<Outcome>>,
    /// The nacked publishes that a later ack with `multiple` has covered. amqp091-go reports them as a success.
    pub overwritten: Vec<u32>,
    /// The numbers of the messages that it was sent.
    pub received: Vec<u32>,
    /// The code and the text of connection.close, and of each channel.close.
    pub closed: Option<(u16, String)>,
    pub channels_closed: Vec<(u16, String)>,
}

#[derive(Debug, Default)]
struct ClientChannel {
    is_open: bool,
    /// Whether the client has sent a close and awaits the close-ok.
    is_closing: bool,
    life: u32,
    is_confirmed: bool,
    /// The answers that are due, in order, by their ids. For basic.get and basic.consume, whether it has no-ack.
    due: VecDeque<((u16, u16), bool)>,
    published: u64,
    /// The publishes without a confirm, by tag.
    outstanding: BTreeMap<u64, u32>,
    /// The nacked publishes, by tag.
    nacked: BTreeMap<u64, u32>,
    /// The deliveries without an acknowledgement.
    unacked: BTreeSet<u64>,
    /// The consumers that it has named, or whose name has arrived.
    consumers: BTreeMap<String, Consumer>,
}

#[derive(Clone, Copy, Debug)]
struct Consumer {
    no_ack: bool,
    /// Whether its tag has had the other mode of acknowledgement, or will have.
    has_changed: bool,
}

/// How a consumer is cancelled and started again under its tag.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reuse {
    /// The broker answers both methods, and the mode of acknowledgement changes.
    OtherMode,
    /// The broker answers only the cancel.
    ConsumeNoWait,
    BothNoWait,
}

impl Reuse {
    pub const ALL: [Self; 3] = [Self::OtherMode, Self::ConsumeNoWait, Self::BothNoWait];
}

const OPEN_OK: (u16, u16) = (20, 11);
const SELECT_OK: (u16, u16) = (85, 11);
const CONSUME_OK: (u16, u16) = (60, 21);
const CANCEL_OK: (u16, u16) = (60, 31);
const GET_OK: (u16, u16) = (60, 71);

impl StrictClient {
    /// A channel, if it can be used.
    fn usable(&mut self, channel: u16) -> Option<&mut ClientChannel> {
        let its = self.channels.entry(channel).or_default();
        (its.is_open && !its.is_closing).then_some(its)
    }

    /// Opens a channel with or without confirms, unless it is open.
    pub fn open(&mut self, channel: u16, is_confirmed: bool, no_wait: bool) {
        let its = self.channels.entry(channel).or_default();
        if its.is_open {
            return;
        }
        *its = ClientChannel {
            is_open: true,
            life: its.life + 1,
            is_confirmed,
            due: VecDeque::from([(OPEN_OK, false)]),
            ..ClientChannel::default()
        };
        let selects = is_confirmed && !no_wait;
        its.due.extend(selects.then_some((SELECT_OK, false)));
        self.wire.send(channel, channel_open(channel));
        if is_confirmed {
            self.wire.send(channel, confirm_select(channel, no_wait));
        }
    }

    pub fn close(&mut self, channel: u16) {
        if let Some(its) = self.usable(channel) {
            its.is_closing = true;
            self.wire
                .send(channel, channel_close(channel, 200, "bye", false));
        }
    }

    /// Publishes a message with its body in so many frames.
    pub fn publish(&mut self, channel: u16, size: usize, pieces: usize) {
        let number = self.sent.len() as u32;
        let Some(its) = self.usable(channel) else {
            return;
        };
        its.published += 1;
        if its.is_confirmed {
            its.outstanding.insert(its.published, number);
        }
        let sent = Sent {
            channel,
            life: its.life,
            is_confirmed: its.is_confirmed,
            size,
            no_ack: false,
        };
        let message = Message {
            routing_key: &number.to_string(),
            ..Message::on(channel, size).mandatory()
        };
        self.wire.begin(message.publish(), number, &sent, pieces);
        self.sent.insert(number, sent);
    }

    /// Begins a consumer. Without a name, the broker gives it one.
    pub fn consume(&mut self, channel: u16, name: &str, no_ack: bool) {
        if let Some(its) = self.usable(channel) {
            match name {
                "" => its.due.push_back((CONSUME_OK, no_ack)),
                _ => its.begin(name, no_ack),
            }
            self.wire
                .send(channel, consume(channel, name, no_ack, !name.is_empty()));
        }
    }

    /// Cancels a consumer, and at once begins another with its tag.
    pub fn reuse_tag(&mut self, channel: u16, pick: usize, reuse: Reuse) {
        let Some(its) = self.usable(channel) else {
            return;
        };
        let at = pick % its.consumers.len().max(1);
        let Some((tag, consumer)) = its.consumers.iter_mut().nth(at) else {
            return;
        };
        let is_changed = reuse == Reuse::OtherMode;
        if consumer.has_changed && !is_changed {
            return;
        }

        consumer.has_changed |= is_changed;
        let no_ack = consumer.no_ack != is_changed;
        let cancel = cancel(channel, tag, reuse == Reuse::BothNoWait);
        let consume = consume(channel, tag, no_ack, !is_changed);
        its.due
            .extend((reuse != Reuse::BothNoWait).then_some((CANCEL_OK, false)));
        its.due.extend(is_changed.then_some((CONSUME_OK, no_ack)));
        self.wire.send(channel, [cancel, consume].concat());
    }

    pub fn get(&mut self, channel: u16, no_ack: bool) {
        if let Some(its) = self.usable(channel) {
            its.due.push_back((GET_OK, no_ack));
            self.wire.send(channel, get(channel, no_ack));
        }
    }

    /// Acknowledges a delivery, and with `multiple` all before it.
    pub fn acknowledge(&mut self, channel: u16, pick: usize, multiple: bool) {
        let Some(its) = self.usable(channel) else {
            return;
        };
        let Some(&tag) = its.unacked.iter().nth(pick % its.unacked.len().max(1)) else {
            return;
        };
        let acked = |other: &u64| *other == tag || multiple && *other < tag;
        its.unacked.retain(|other| !acked(other));
        self.wire.send(channel, ack_on(channel, tag, multiple));
    }

    /// Whether the channel of a publish has been open ever since.
    pub fn is_alive(&self, sent: &Sent) -> bool {
        let its = &self.channels[&sent.channel];
        its.is_open && !its.is_closing && its.life == sent.life
    }

    /// Whether no open channel awaits an answer.
    pub fn has_all_answers(&self) -> bool {
        let mut open = self.channels.values().filter(|its| its.is_open);
        open.all(|its| its.due.is_empty() && !its.is_closing)
    }

    pub fn receive(&mut self, bytes: &[u8]) {
        for item in self.assembler.take(bytes) {
            self.take(&item);
        }
    }

    fn take(&mut self, item: &Item) {
        assert_eq!(self.closed, None, "a frame after the close: {item}");
        let channel = item.channel;
        let its = self.channels.entry(channel).or_default();
        let text = |text: &[u8]| String::from_utf8_lossy(text).into_owned();
        match item.method() {
            Method::ConnectionClose(close) => {
                self.closed = Some((close.reply_code, text(close.reply_text)));
            }
            _ if !its.is_open => panic!("a frame on a closed channel: {item}"),
            Method::ChannelClose(close) => {
                // The close-ok for the client's own close still follows.
                its.is_open = its.is_closing;
                let reason = (close.reply_code, text(close.reply_text));
                self.channels_closed.push(reason);
                self.wire.send(channel, channel_close_ok(channel));
            }
            Method::ChannelCloseOk => {
                assert!(its.is_closing, "close-ok without a close");
                its.is_open = false;
            }
            _ if its.is_closing => {}
            Method::BasicAck(ack) => {
                self.confirmed(item, ack.delivery_tag, ack.multiple, Outcome::Acked);
            }
            Method::BasicNack(ack) => {
                self.confirmed(item, ack.delivery_tag, ack.multiple, Outcome::Nacked);
            }
            Method::BasicReturn(returned) => {
                its.assert_opened();
                let number = number(returned.routing_key);
                assert!(
                    self.sent.contains_key(&number),
                    "a return without a publish"
                );
                if returned.reply_code == 311 {
                    let headers = long(&mark(self.sent[&number].size));
                    let marked = [b"\x24\0", &headers[..], &properties(number)[2..]].concat();
                    assert_eq!((&item.properties, &*item.body), (&Some(marked), &[][..]));
                }
                let outcome = Outcome::Returned(returned.reply_code);
                self.outcomes.entry(number).or_default().push(outcome);
            }
            Method::BasicDeliver(deliver) => {
                let no_ack = its.consumers[&text(deliver.consumer_tag)].no_ack;
                its.delivered(deliver.delivery_tag, no_ack);
                self.got(deliver.routing_key, item);
            }
            Method::BasicGetOk(get_ok) => {
                let due = its.due.pop_front().expect("a basic.get");
                assert_eq!(due.0, GET_OK);
                its.delivered(get_ok.delivery_tag, due.1);
                self.got(get_ok.routing_key, item);
            }
            Method::BasicConsumeOk(tag) => {
                let (id, no_ack) = its.due.pop_front().expect("a basic.consume");
                assert_eq!(id, CONSUME_OK);
                its.begin(&text(tag), no_ack);
            }
            Method::BasicGetEmpty => {
                assert_eq!(its.due.pop_front().map(|(id, _)| id), Some(GET_OK));
            }
            _ => assert_eq!(
                its.due.pop_front().map(|(id, _)| id),
                Some(item.id()),
                "{item}"
            ),
        }
    }

    fn confirmed(&mut self, item: &Item, tag: u64, multiple: bool, outcome: Outcome) {
        let its = self.channels.entry(item.channel).or_default();
        its.assert_opened();
        assert!(
            !its.due.contains(&(SELECT_OK, false)),
            "a confirm before select-ok"
        );
        assert!(
            its.outstanding.contains_key(&tag),
            "{tag} is not outstanding: {its:?}"
        );
        if let (Some(&oldest), true, Outcome::Acked) =
            (its.outstanding.keys().next(), multiple, outcome)
        {
            self.overwritten
                .extend(its.nacked.range(oldest..tag).map(|(_, number)| number));
        }
        let confirmed = |other: &u64| *other == tag || multiple && *other < tag;
        for (tag, number) in its.outstanding.iter().filter(|(tag, _)| confirmed(tag)) {
            self.outcomes.entry(*number).or_default().push(outcome);
            if outcome == Outcome::Nacked {
                its.nacked.insert(*tag, *number);
            }
        }
        its.outstanding.retain(|tag, _| !confirmed(tag));
    }

    fn got(&mut self, routing_key: &[u8], item: &Item) {
        let number = number(routing_key);
        let is_intact = item.body == body(number, item.body.len());
        assert!(is_intact, "the body of message {number} has changed");
        self.received.push(number);
    }
}

impl ClientChannel {
    fn assert_opened(&self) {
        assert!(
            !self.due.contains(&(OPEN_OK, false)),
            "a frame before open-ok"
        );
    }

    fn begin(&mut self, tag: &str, no_ack: bool) {
        let has_changed = self.consumers.get(tag).is_some_and(|it| it.has_changed);
        self.consumers.insert(
            tag.into(),
            Consumer {
                no_ack,
                has_changed,
            },
        );
    }

    fn delivered(&mut self, tag: u64, no_ack: bool) {
        if !no_ack {
            assert!(self.unacked.insert(tag), "the tag {tag} twice");
        }
    }
}

//! The strict broker.

use std::collections::{BTreeMap, VecDeque};

use parsers::amqp091::Method;
use wire::amqp091::*;

use super::{Assembler, FRAME_MAX, Item, Outcome, PROPERTIES, Sent, Wire, body, number};

#[derive(Debug, Default)]
pub struct StrictBroker {
    pub wire: Wire,
    pub assembler: Assembler,
    channels: BTreeMap<u16, BrokerChannel>,
    /// The publishes that arrived: channel and number.
    pub received: Vec<(u16, u32)>,
    /// The outcomes that it has sent for each publish.
    pub outcomes: BTreeMap<u32, Vec<Outcome>>,
    /// All deliveries, by number.
    pub sent: BTreeMap<u32, Sent>,
    /// The deliveries that were rejected.
    pub rejected: Vec<u32>,
    /// The sizes of the messages for basic.get.
    pub ready: VecDeque<usize>,
    /// The code and the text of connection.close.
    pub closed: Option<(u16, String)>,
}

#[derive(Debug, Default)]
struct BrokerChannel {
    is_open: bool,
    /// Whether the broker has sent a close and awaits the close-ok.
    is_closing: bool,
    life: u32,
    is_confirmed: bool,
    published: u64,
    /// The publishes without a confirm, by tag.
    unconfirmed: BTreeMap<u64, u32>,
    consumers: Vec<(String, bool)>,
    last_delivery: u64,
    /// The deliveries without an acknowledgement, by tag.
    unacked: BTreeMap<u64, u32>,
}

impl StrictBroker {
    fn usable(&mut self, channel: u16) -> Option<&mut BrokerChannel> {
        let its = self.channels.entry(channel).or_default();
        (its.is_open && !its.is_closing).then_some(its)
    }

    /// Confirms a publish, and with `multiple` all before it. Returns whether there was one.
    pub fn confirm(&mut self, channel: u16, pick: usize, multiple: bool, outcome: Outcome) -> bool {
        let Some(its) = self.usable(channel) else {
            return false;
        };
        let count = its.unconfirmed.len().max(1);
        let Some((&tag, _)) = its.unconfirmed.iter().nth(pick % count) else {
            return false;
        };
        let later = its.unconfirmed.split_off(&(tag + 1));
        let mut confirmed = std::mem::replace(&mut its.unconfirmed, later);
        if !multiple {
            let number = confirmed.remove(&tag).expect("one of them");
            its.unconfirmed.append(&mut confirmed);
            confirmed.insert(tag, number);
        }
        for number in confirmed.into_values() {
            self.outcomes.entry(number).or_default().push(outcome);
        }
        let frame = match outcome {
            Outcome::Nacked => nack(channel, tag, multiple),
            _ => ack_on(channel, tag, multiple),
        };
        self.wire.send(channel, frame);
        true
    }

    /// Acks all unconfirmed publishes in one frame.
    pub fn confirm_all(&mut self, channel: u16) {
        let count = self.usable(channel).map_or(0, |its| its.unconfirmed.len());
        self.confirm(channel, count.saturating_sub(1), true, Outcome::Acked);
    }

    /// Delivers a message to a consumer.
    pub fn deliver(&mut self, channel: u16, pick: usize, size: usize, pieces: usize) {
        let Some(its) = self.usable(channel) else {
            return;
        };
        let consumer = its.consumers.get(pick % its.consumers.len().max(1));
        if let Some((name, no_ack)) = consumer.cloned() {
            let method = |message: Message<'_>, tag| message.deliver(&name, tag);
            self.send(channel, size, no_ack, pieces, method);
        }
    }

    /// Sends a message with the method that `method` writes for a delivery tag.
    fn send(
        &mut self,
        channel: u16,
        size: usize,
        no_ack: bool,
        pieces: usize,
        method: impl Fn(Message<'_>, u64) -> Vec<u8>,
    ) {
        let number = self.sent.len() as u32;
        let its = self.channels.entry(channel).or_default();
        its.last_delivery += 1;
        if !no_ack {
            its.unacked.insert(its.last_delivery, number);
        }
        let sent = Sent {
            channel,
            life: its.life,
            is_confirmed: its.is_confirmed,
            size,
            no_ack,
        };
        let message = Message {
            routing_key: &number.to_string(),
            ..Message::on(channel, size)
        };
        let method = method(message, its.last_delivery);
        self.wire.begin(method, number, &sent, pieces);
        self.sent.insert(number, sent);
    }

    pub fn close(&mut self, channel: u16) {
        if let Some(its) = self.usable(channel) {
            its.is_closing = true;
            self.wire
                .send(channel, channel_close(channel, 404, "NOT_FOUND", false));
        }
    }

    /// Whether the channel of a delivery has been open ever since.
    pub fn is_alive(&self, sent: &Sent) -> bool {
        let its = &self.channels[&sent.channel];
        its.is_open && !its.is_closing && its.life == sent.life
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
        match item.method() {
            Method::ConnectionClose(close) => {
                let text = String::from_utf8_lossy(close.reply_text).into_owned();
                self.closed = Some((close.reply_code, text));
            }
            Method::ChannelOpen => {
                assert!(!its.is_open, "the channel is open");
                *its = BrokerChannel {
                    is_open: true,
                    life: its.life + 1,
                    ..BrokerChannel::default()
                };
                self.wire.send(channel, channel_open_ok(channel));
            }
            _ if !its.is_open => panic!("a frame on a closed channel: {item}"),
            Method::ChannelClose(_) => {
                // After its own close, RabbitMQ answers and still awaits the close-ok.
                its.is_open = its.is_closing;
                self.wire.send(channel, channel_close_ok(channel));
            }
            Method::ChannelCloseOk => {
                assert!(its.is_closing, "close-ok without a close");
                its.is_open = false;
            }
            _ if its.is_closing => {}
            Method::BasicPublish(publish) => self.published(item, number(publish.routing_key)),
            method => self.take_open(channel, &method),
        }
    }

    fn take_open(&mut self, channel: u16, method: &Method<'_>) {
        let its = self.channels.entry(channel).or_default();
        let answer = match method {
            Method::ConfirmSelect { no_wait } => {
                its.is_confirmed = true;
                (!no_wait).then(|| confirm_select_ok(channel))
            }
            Method::BasicConsume(consume) => {
                let name = String::from_utf8_lossy(consume.consumer_tag).into_owned();
                let own = format!(
                    "{}{}",
                    if consume.no_ack { "n" } else { "c" },
                    its.consumers.len()
                );
                let name = if name.is_empty() { own } else { name };
                its.consumers.push((name.clone(), consume.no_ack));
                (!consume.no_wait).then(|| consume_ok(channel, &name))
            }
            Method::BasicCancel(cancel) => {
                let name = String::from_utf8_lossy(cancel.consumer_tag);
                its.consumers.retain(|(its, _)| *its != name);
                (!cancel.no_wait).then(|| cancel_ok(channel, &name))
            }
            Method::BasicGet(get) => match self.ready.pop_front() {
                Some(size) => {
                    self.send(channel, size, get.no_ack, 1, |message, tag| {
                        message.get_ok(tag)
                    });
                    None
                }
                None => Some(get_empty(channel)),
            },
            Method::BasicAck(ack) => {
                self.settled(channel, ack.delivery_tag, ack.multiple, false);
                None
            }
            Method::BasicReject(reject) => {
                assert!(!reject.requeue, "the message would be delivered again");
                self.settled(channel, reject.delivery_tag, false, true);
                None
            }
            other => panic!("the broker is sent {other:?}"),
        };
        if let Some(answer) = answer {
            self.wire.send(channel, answer);
        }
    }

    /// Settles a delivery, and with `multiple` all before it. RabbitMQ closes the channel if there is none.
    fn settled(&mut self, channel: u16, tag: u64, multiple: bool, is_rejected: bool) {
        let its = self.channels.entry(channel).or_default();
        assert!(
            its.unacked.contains_key(&tag),
            "unknown delivery tag {tag}: {its:?}"
        );
        let settled = |other: &u64| *other == tag || multiple && *other < tag;
        if is_rejected {
            self.rejected.push(its.unacked[&tag]);
        }
        its.unacked.retain(|tag, _| !settled(tag));
    }

    fn published(&mut self, item: &Item, number: u32) {
        let is_intact = item.body == body(number, item.body.len());
        assert!(is_intact, "the body of message {number} has changed");
        self.received.push((item.channel, number));
        let its = self.channels.entry(item.channel).or_default();
        its.published += 1;
        if its.is_confirmed {
            its.unconfirmed.insert(its.published, number);
        }
        // Some messages have no queue.
        if number.is_multiple_of(5) {
            let outcome = Outcome::Returned(312);
            self.outcomes.entry(number).or_default().push(outcome);
            let message = Message {
                routing_key: &number.to_string(),
                ..Message::on(item.channel, 0)
            };
            let returned = message.return_with(312, "NO_ROUTE");
            let sent = Sent {
                channel: item.channel,
                life: its.life,
                is_confirmed: its.is_confirmed,
                size: item.body.len() + PROPERTIES,
                no_ack: true,
            };
            let pieces = item.body.len().div_ceil(FRAME_MAX - 8).max(2);
            self.wire.begin(returned, number, &sent, pieces);
        }
    }
}

//! A broker that reads several frames at once, and answers them as a real one does.
//!
//! The manners are those of RabbitMQ 3.10 and 4.2, Broker-J 9.2 and Artemis 2.57. `tests/system/impatient.rs` has the real ones.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use parsers::amqp10::{Descriptor, Performative};

use super::*;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Manner {
    /// It answers each frame in turn, and uses the client's channels and handles.
    RabbitMq3,
    /// It also ignores a begin that it reads together with the end of the channel's last session.
    RabbitMq4,
    /// It answers each frame in turn, and uses its lowest free channel and handle.
    BrokerJ,
    /// It also ignores an attach that it reads together with its detach. If it reads a begin together with its end, the
    /// answer names the channel 65,535. Its ends follow all its other answers.
    Artemis,
}

impl Manner {
    pub(super) const ALL: [Self; 4] = [
        Self::RabbitMq3,
        Self::RabbitMq4,
        Self::BrokerJ,
        Self::Artemis,
    ];

    /// Its own number for a channel or handle of the client.
    fn number(self, clients: u32, is_used: impl Fn(u32) -> bool) -> u32 {
        match self {
            Self::RabbitMq3 | Self::RabbitMq4 => clients,
            Self::BrokerJ | Self::Artemis => (0..).find(|it| !is_used(*it)).expect("a free one"),
        }
    }
}

pub(super) struct Broker {
    manner: Manner,
    pub(super) input: VecDeque<Vec<u8>>,
    pub(super) output: VecDeque<Vec<u8>>,
    /// By the client's channel.
    sessions: BTreeMap<Channel, Session>,
    /// The sessions that the current read has ended: the client's channel, and its own if its end is still due.
    ended: Vec<(Channel, Option<Channel>)>,
    /// The client's delivery-ids of the messages that have arrived.
    pub(super) received: BTreeSet<u32>,
    /// What it was sent that a limit should have kept from it, or that it does not accept.
    pub(super) faults: Vec<&'static str>,
}

struct Session {
    channel: Channel,
    is_ending: bool,
    expected_id: u32,
    next_id: u32,
    /// The size so far of the message that is arriving.
    arrived: usize,
    /// By the client's handle.
    links: BTreeMap<Handle, Link>,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Link {
    pub(super) serial: u64,
    pub(super) client_role: Role,
    pub(super) client_channel: Channel,
    pub(super) client_handle: Handle,
    pub(super) broker_channel: Channel,
    pub(super) broker_handle: Handle,
    /// Its oversized deliveries.
    pub(super) oversized: u32,
    /// Whether the broker has sent an attach, and no detach.
    is_open: bool,
}

impl Broker {
    pub(super) fn new(manner: Manner) -> Self {
        Self {
            manner,
            input: VecDeque::new(),
            output: VecDeque::new(),
            sessions: BTreeMap::new(),
            ended: Vec::new(),
            received: BTreeSet::new(),
            faults: Vec::new(),
        }
    }

    /// Reads up to so many frames at once.
    pub(super) fn read(&mut self, frames: usize) {
        let read = Vec::from_iter(self.input.drain(..frames.min(self.input.len())));
        let read = Vec::from_iter(read.iter().map(|unit| frame(unit)));
        for (at, body) in read.iter().enumerate() {
            let is_of_session = |it: &&Performative<'_>| it.header.channel == body.header.channel;
            self.take(
                body,
                &Vec::from_iter(read[at..].iter().filter(is_of_session)),
            );
        }
        for (_, own) in std::mem::take(&mut self.ended) {
            self.output.extend(own.map(end));
        }
    }

    /// `ahead` are the frames of its channel that were read with it, from this one on.
    fn take(&mut self, body: &Performative<'_>, ahead: &[&Performative<'_>]) {
        let channel = body.header.channel;
        match body.descriptor {
            Descriptor::Begin => self.take_begin(body, ahead),
            Descriptor::Transfer => self.take_transfer(body),
            Descriptor::Attach => self.take_attach(body, ahead),
            Descriptor::Detach => {
                let handle = body.detach().expect("a detach").handle;
                self.detach(channel, handle);
                if let Some(session) = self.sessions.get_mut(&channel) {
                    session.links.remove(&handle);
                }
            }
            Descriptor::End => {
                if let Some(session) = self.sessions.remove(&channel) {
                    let mut due = (!session.is_ending).then_some(session.channel);
                    self.output
                        .extend(due.take_if(|_| self.manner != Manner::Artemis).map(end));
                    // A session that the broker has ended first is gone by now.
                    if !session.is_ending {
                        self.ended.push((channel, due));
                    }
                }
            }
            _ => {}
        }
    }

    fn take_begin(&mut self, body: &Performative<'_>, ahead: &[&Performative<'_>]) {
        let theirs = body.header.channel;
        let is_ending = self.ended.iter().any(|(ended, _)| *ended == theirs);
        if self.manner == Manner::RabbitMq4 && is_ending {
            return;
        }

        let is_used = |number| {
            let due = self.ended.iter().filter_map(|(_, own)| *own);
            let mut used = self.sessions.values().map(|it| it.channel).chain(due);
            used.any(|it| u32::from(it.0) == number)
        };
        let channel = Channel(self.manner.number(theirs.0.into(), is_used) as u16);
        let is_over = ahead.iter().any(|it| it.descriptor == Descriptor::End);
        let named = match self.manner == Manner::Artemis && is_over {
            true => Channel(u16::MAX),
            false => theirs,
        };

        let first_id = body.begin().expect("a begin").next_outgoing_id;
        self.output
            .push_back(begin_of(first_id / IDS_OF_A_SESSION, channel, Some(named)));
        let session = Session {
            channel,
            is_ending: false,
            expected_id: first_id,
            next_id: first_id,
            arrived: 0,
            links: BTreeMap::new(),
        };
        assert!(self.sessions.insert(theirs, session).is_none());
    }

    fn take_attach(&mut self, body: &Performative<'_>, ahead: &[&Performative<'_>]) {
        let request = body.attach().expect("an attach");
        let session = self
            .sessions
            .get_mut(&body.header.channel)
            .expect("a session");
        let mut in_session = ahead
            .iter()
            .take_while(|it| it.descriptor != Descriptor::End);
        let is_over = in_session.any(|it| {
            it.descriptor == Descriptor::Detach
                && it.detach().expect("a detach").handle == request.handle
        });
        let is_open = !(session.is_ending || self.manner == Manner::Artemis && is_over);

        let is_used = |number| {
            session
                .links
                .values()
                .any(|it| it.broker_handle.0 == number)
        };
        let handle = Handle(self.manner.number(request.handle.0, is_used));
        if is_open {
            let reply = Attach {
                handle,
                ..answer(&request)
            };
            self.output.push_back(attach(session.channel, &reply));
        }
        if is_open && request.role == Role::Sender {
            self.output
                .push_back(first_credit(session.channel, handle, session.next_id));
        }

        let link = Link {
            serial: request.max_message_size.expect("a serial number"),
            client_role: request.role,
            client_channel: body.header.channel,
            client_handle: request.handle,
            broker_channel: session.channel,
            broker_handle: handle,
            oversized: 0,
            is_open,
        };
        assert!(session.links.insert(request.handle, link).is_none());
    }

    fn take_transfer(&mut self, body: &Performative<'_>) {
        let transfer = body.transfer().expect("a transfer");
        let session = self.sessions.get_mut(&body.header.channel);
        let Some(session) = session.filter(|it| it.links.contains_key(&transfer.handle)) else {
            return self.faults.push("a transfer without a link");
        };
        if transfer.delivery_id != Some(session.expected_id) {
            self.faults.push("a gap in the delivery-ids");
        }

        session.arrived += body.payload_len();
        if transfer.more {
            return;
        }
        if std::mem::take(&mut session.arrived) > LIMIT as usize {
            self.faults.push("an oversized message");
        }
        session.expected_id += 1;
        let tag = transfer.delivery_tag.expect("a tag").try_into();
        self.received
            .insert(u32::from_be_bytes(tag.expect("an id")));
    }

    /// Sends a message on a link with these numbers of the client, if that is open.
    pub(super) fn deliver(&mut self, channel: Channel, handle: Handle, size: usize) {
        let Some(session) = self.sessions.get_mut(&channel).filter(|it| !it.is_ending) else {
            return;
        };
        let link = session.links.get_mut(&handle);
        if let Some(link) = link.filter(|it| it.is_open && it.client_role == Role::Receiver) {
            let frames = delivery_on(
                session.channel,
                link.broker_handle,
                session.next_id,
                size,
                1,
            );
            self.output.extend(frames);
            session.next_id += 1;
            link.oversized += u32::from(size == LARGE);
        }
    }

    pub(super) fn detach(&mut self, channel: Channel, handle: Handle) {
        let session = self.sessions.get_mut(&channel).filter(|it| !it.is_ending);
        let link = session.and_then(|it| it.links.get_mut(&handle));
        if let Some(link) = link.filter(|it| it.is_open) {
            link.is_open = false;
            self.output
                .push_back(detach(link.broker_channel, link.broker_handle));
        }
    }

    /// RabbitMQ 4 ends a session only for a fault in one of its links.
    pub(super) fn end(&mut self, channel: Channel) {
        let session = self.sessions.get_mut(&channel).filter(|it| !it.is_ending);
        if let Some(session) =
            session.filter(|it| self.manner != Manner::RabbitMq4 || !it.links.is_empty())
        {
            session.is_ending = true;
            self.output.push_back(end(session.channel));
        }
    }

    pub(super) fn open_links(&self) -> Vec<Link> {
        let sessions = self.sessions.values().filter(|it| !it.is_ending);
        let links = sessions.flat_map(|it| it.links.values());
        Vec::from_iter(links.filter(|it| it.is_open).copied())
    }
}

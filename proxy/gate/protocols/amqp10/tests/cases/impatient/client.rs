//! A client that opens, uses, closes and reuses channels, handles and names without waiting for any answer.
//!
//! Its sessions and links have serial numbers, which the broker repeats in `next-outgoing-id` and `max-message-size`. So
//! it knows what each answer is meant for, whereas the gate has only channels and names.

use std::collections::{BTreeMap, VecDeque};

use parsers::amqp10::Descriptor;

use super::*;

pub(super) struct Client {
    manner: Manner,
    pub(super) output: VecDeque<Vec<u8>>,
    /// The latest session of each channel.
    sessions: BTreeMap<Channel, Session>,
    /// The serial numbers of the broker's channels and handles.
    broker_sessions: BTreeMap<Channel, u32>,
    broker_links: BTreeMap<(Channel, Handle), u64>,
    latest_serial: u32,
    pub(super) sent: Vec<Sent>,
    /// The delivery-id and the condition of each rejection.
    rejections: Vec<(u32, String)>,
}

struct Session {
    serial: u32,
    is_open: bool,
    next_id: u32,
    /// The latest link of each handle.
    links: BTreeMap<Handle, Link>,
}

struct Link {
    serial: u64,
    name: &'static str,
    role: Role,
    is_open: bool,
}

#[derive(Debug)]
pub(super) struct Sent {
    pub(super) id: u32,
    link: u64,
    pub(super) size: usize,
    /// Whether it follows the client's own detach or end.
    pub(super) is_late: bool,
}

impl Client {
    pub(super) fn new(manner: Manner) -> Self {
        Self {
            manner,
            output: VecDeque::new(),
            sessions: BTreeMap::new(),
            broker_sessions: BTreeMap::new(),
            broker_links: BTreeMap::new(),
            latest_serial: 0,
            sent: Vec::new(),
            rejections: Vec::new(),
        }
    }

    pub(super) fn begin(&mut self, channel: Channel) {
        if self.sessions.get(&channel).is_some_and(|it| it.is_open) {
            return;
        }
        self.latest_serial += 1;
        let serial = self.latest_serial;
        let session = Session {
            serial,
            is_open: true,
            next_id: serial * IDS_OF_A_SESSION,
            links: BTreeMap::new(),
        };
        self.sessions.insert(channel, session);
        self.output.push_back(begin_of(serial, channel, None));
    }

    pub(super) fn end(&mut self, channel: Channel) {
        if let Some(session) = self.sessions.get_mut(&channel).filter(|it| it.is_open) {
            session.is_open = false;
            self.output.push_back(end(channel));
        }
    }

    pub(super) fn attach(
        &mut self,
        channel: Channel,
        handle: Handle,
        name: &'static str,
        role: Role,
    ) {
        let Some(session) = self.sessions.get_mut(&channel).filter(|it| it.is_open) else {
            return;
        };
        let is_in_use = session.links.get(&handle).is_some_and(|it| it.is_open);
        let has_twin =
            (session.links.values()).any(|it| it.is_open && (it.name, it.role) == (name, role));
        let is_accepted = match self.manner {
            Manner::RabbitMq3 | Manner::RabbitMq4 => true,
            Manner::Artemis | Manner::BrokerJ => !has_twin,
        };
        if is_in_use || !is_accepted {
            return;
        }

        self.latest_serial += 1;
        let serial = u64::from(self.latest_serial) + 1_000_000;
        let request = Attach {
            max_message_size: Some(serial),
            ..link(name, handle, role)
        };
        self.output.push_back(attach(channel, &request));
        if role == Role::Receiver {
            self.output
                .push_back(first_credit(channel, handle, session.next_id));
        }
        let link = Link {
            serial,
            name,
            role,
            is_open: true,
        };
        session.links.insert(handle, link);
    }

    pub(super) fn detach(&mut self, channel: Channel, handle: Handle) {
        let session = self.sessions.get_mut(&channel).filter(|it| it.is_open);
        let link = session.and_then(|it| it.links.get_mut(&handle));
        if let Some(link) = link.filter(|it| it.is_open) {
            link.is_open = false;
            self.output.push_back(detach(channel, handle));
        }
    }

    /// Sends a message on the latest link of a handle, even if that link or its session is closed.
    pub(super) fn send(&mut self, channel: Channel, handle: Handle, size: usize, frames: usize) {
        let Some(session) = self.sessions.get_mut(&channel) else {
            return;
        };
        let Some(link) = session
            .links
            .get(&handle)
            .filter(|it| it.role == Role::Sender)
        else {
            return;
        };

        let id = session.next_id;
        session.next_id += 1;
        self.output
            .extend(delivery_on(channel, handle, id, size, frames));
        self.sent.push(Sent {
            id,
            link: link.serial,
            size,
            is_late: !(session.is_open && link.is_open),
        });
    }

    pub(super) fn receive(&mut self, unit: &[u8]) {
        let body = frame(unit);
        let theirs = body.header.channel;
        if body.descriptor == Descriptor::Begin {
            let serial = body.begin().expect("a begin").next_outgoing_id / IDS_OF_A_SESSION;
            assert_eq!(self.broker_sessions.insert(theirs, serial), None);
        }
        let serial = self.broker_sessions[&theirs];
        let mut sessions = self.sessions.iter_mut();
        let own = sessions.find(|(_, it)| it.serial == serial);

        match (body.descriptor, own) {
            (Descriptor::End, own) => {
                self.broker_sessions.remove(&theirs);
                self.broker_links
                    .retain(|(channel, _), _| *channel != theirs);
                if let Some((&channel, _)) = own {
                    self.end(channel);
                }
            }
            (Descriptor::Attach, _) => {
                let answer = body.attach().expect("an attach");
                let link = answer.max_message_size.expect("a serial number");
                assert_eq!(
                    self.broker_links.insert((theirs, answer.handle), link),
                    None
                );
            }
            (Descriptor::Detach, own) => {
                let key = (theirs, body.detach().expect("a detach").handle);
                let link = self.broker_links.remove(&key).expect("an attached handle");
                if let Some((&channel, session)) = own
                    && let Some((&handle, _)) =
                        session.links.iter().find(|(_, it)| it.serial == link)
                {
                    self.detach(channel, handle);
                }
            }
            (Descriptor::Disposition, _) => {
                let outcome = body.disposition().expect("a disposition");
                assert_eq!(outcome.first / IDS_OF_A_SESSION, serial, "another session");
                if let Fate::Rejected { condition, .. } = Fate::read(outcome.state) {
                    self.rejections.push((outcome.first, condition));
                }
            }
            _ => {}
        }
    }

    pub(super) fn is_open(&self, session: u32) -> bool {
        (self.sessions.values()).any(|it| it.serial == session && it.is_open)
    }

    pub(super) fn rejections_of(&self, id: u32) -> Vec<&str> {
        let its = self.rejections.iter().filter(|(its, _)| *its == id);
        Vec::from_iter(its.map(|(_, condition)| &**condition))
    }

    pub(super) fn oversized_on(&self, link: u64) -> u32 {
        let its = self.sent.iter().filter(|it| it.link == link);
        its.filter(|it| it.size == LARGE).count() as u32
    }
}

//! An AMQP 1.0 speaker.

use parsers::amqp10::{Close, ReceiverSettleMode, Role, SenderSettleMode, encode};
use peers::Side::{self, Broker, Client};
use peers::amqp10::frames::Fate;
use peers::amqp10::{
    self, Content, Counts, Delivery, Life, LinkTerms, PeerTerms, Received, Receiving,
};

use super::super::scene::SceneEnd;
use super::{Scene, Speaker};

pub(super) struct Amqp10 {
    peer: amqp10::Peer,
    acknowledges: bool,
    /// The roles of the links that it attaches; none for a broker.
    roles: Vec<Role>,
    /// How many of the received deliveries have had their payload checked.
    checked: usize,
    output: Vec<u8>,
}

impl Amqp10 {
    pub(super) fn new(scene: &Scene, side: Side) -> Self {
        let terms = PeerTerms {
            channel: 0,
            handle: 0,
            next_outgoing_id: 0,
            delivery_id: 0,
            incoming_window: 1_000_000,
            initial_delivery_count: 0,
            reverses_ranges: false,
            counts: Counts::AtFirst,
            empty_tags: false,
            insists_on_unsettled: false,
            says_unsettled: false,
            // Only a shutdown takes credit back, and only from the broker.
            credit_may_shrink: side != Client && scene.end == SceneEnd::Shutdown,
            answers_late: false,
        };
        let mut peer = amqp10::Peer::new(side, terms);
        peer.idle_time_out = Some(scene.keep_alive.as_millis() as u32).filter(|period| *period > 0);
        peer.max_frame_size = scene.frame_size.unwrap_or(peer.max_frame_size);
        if side == Client {
            peer.start();
            peer.begin(None);
        }
        let both = [Role::Sender, Role::Receiver];
        let roles = match (side, scene.flood) {
            (Broker, _) => Vec::new(),
            // With a second link, another message could come between the frames of the refused one.
            (Client, Some(from)) => vec![both[from]],
            (Client, None) => both.to_vec(),
        };
        let mut speaker = Self {
            peer,
            acknowledges: scene.qos > 0,
            roles,
            checked: 0,
            output: Vec::new(),
        };
        speaker.attach_links();
        speaker
    }

    /// Attaches its links, for the first time or after sizegate has detached one.
    fn attach_links(&mut self) {
        for &role in &self.roles {
            let links = &self.peer.sessions[0].links;
            if self.peer.said_close
                || links
                    .iter()
                    .any(|it| it.role == role && it.life != Life::Over)
            {
                continue;
            }
            let earlier = links.iter().filter(|it| it.role == role).count();
            let terms = LinkTerms {
                name: format!("{role:?}{}", "'".repeat(earlier)),
                role,
                handle: None,
                snd_settle_mode: SenderSettleMode::Mixed,
                rcv_settle_mode: ReceiverSettleMode::First,
                initial_delivery_count: 0,
            };
            self.peer.attach(0, &terms);
        }
    }

    /// Checks each byte of the deliveries that have become whole.
    fn check_payloads(&mut self) {
        let all = self
            .peer
            .sessions
            .first()
            .map_or(&[][..], |it| &it.received);
        for received in all[self.checked..]
            .iter()
            .take_while(|it| it.receiving != Receiving::Open)
        {
            let Received {
                tag,
                payload,
                receiving,
                ..
            } = received;
            let is_intact = || *payload == Content::default().octets(tag, payload.len());
            assert!(
                *receiving != Receiving::Whole || is_intact(),
                "the payload of {tag:02X?} has changed"
            );
            self.checked += 1;
        }
    }

    /// The index and the credit of the attached link with this role.
    fn link(&self, role: Role) -> Option<(usize, i64)> {
        let links = &self.peer.sessions.first()?.links;
        let at = links
            .iter()
            .position(|it| it.role == role && it.life == Life::Attached)?;
        (!self.peer.said_close).then(|| (at, links[at].credit()))
    }
}

impl Speaker for Amqp10 {
    fn receive(&mut self, bytes: &[u8]) {
        let has_closed = self.peer.said_close;
        self.peer.receive(bytes);
        self.check_payloads();
        self.attach_links();
        if let Some((link, credit)) = self.link(Role::Receiver) {
            while self.peer.dispose_next(0, 3, &Fate::Accepted) {}
            if credit == 0 {
                self.peer.grant_credit(0, link, 1_000);
            }
        }
        let answers = self.peer.take();
        self.output.extend(answers.iter().filter(|_| !has_closed));
    }

    fn take(&mut self) -> Vec<u8> {
        [std::mem::take(&mut self.output), self.peer.take()].concat()
    }

    fn publish(&mut self, _: u32, size: usize) -> bool {
        let Some((link, 1..)) = self.link(Role::Sender) else {
            return false;
        };
        let most = self.peer.max_frame_size - FRAME_OVERHEAD;
        let pieces = (0..size).step_by(most).map(|at| most.min(size - at));
        let delivery = Delivery {
            settled_from: (!self.acknowledges).then_some(0),
            ..Delivery::of(&Vec::from_iter(pieces))
        };
        self.peer.queue(0, link, delivery);
        while self.peer.push_frame(0, link) {}
        true
    }

    fn received(&self) -> Vec<u32> {
        let all = self.peer.sessions.iter().flat_map(|it| &it.received);
        let whole = all.filter(|it| it.receiving == Receiving::Whole);
        whole
            .map(|it| u32::from_be_bytes([0, 0, it.tag[2], it.tag[3]]))
            .collect()
    }

    fn carrier(&self, number: u32) -> usize {
        self.peer.sessions[0].sent[number as usize].link
    }

    fn detached(&self) -> usize {
        let links = self.peer.sessions.iter().flat_map(|it| &it.links);
        let errors = links.filter_map(|it| it.detached_by_other.as_ref()?.1.as_ref());
        errors
            .filter(|(condition, _)| condition == "amqp:link:message-size-exceeded")
            .count()
    }

    fn awaits_answer(&self) -> bool {
        self.peer.sessions.iter().any(|session| {
            let mut sent = session.sent.iter();
            sent.any(|it| {
                !it.settled && it.fate.is_none() && session.links[it.link].life != Life::Over
            })
        })
    }

    fn heartbeat(&mut self) {
        if !self.peer.said_close && !self.peer.sessions.is_empty() {
            self.peer.heartbeat();
        }
    }

    fn close(&mut self) {
        self.output = self.take();
        if !self.peer.sessions.is_empty() && !std::mem::replace(&mut self.peer.said_close, true) {
            encode::close(&mut self.output, &Close { error: None });
        }
    }

    fn is_greeting(&self) -> bool {
        self.peer.sessions.is_empty()
    }

    fn is_closed(&self) -> bool {
        self.peer.closed_by_other.is_some()
    }
}

/// More than a transfer needs before its payload.
const FRAME_OVERHEAD: usize = 112;

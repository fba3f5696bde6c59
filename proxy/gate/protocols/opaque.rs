//! The gate of a connection that is forwarded although its protocol is unknown.

use std::net::IpAddr;
use std::sync::Arc;

use policy::{AddressSyntax, ClientNames, Identity, RuleLabel};

use super::{Opening, Settings};
use crate::contract::{DropFacts, Ending, Gate, Reason, Recorder, ShutdownCommand, Side, Step};

/// Forwards everything unread (`--on-unknown forward`).
#[derive(Debug)]
pub struct Opaque {
    /// The settings in force.
    settings: Arc<Settings>,
    /// Whether it ends when new settings refuse messages.
    needs_observing: bool,
    /// Set once the connection is to end.
    ending: Option<Ending>,
    /// `--deny` can match the client by these, without reading its bytes.
    peer: IpAddr,
    subject: Option<Box<str>>,
}

impl Opaque {
    /// Forwards a connection under any settings.
    pub fn new(opening: &Opening<'_>) -> Box<Self> {
        Box::new(Self {
            settings: Arc::clone(opening.settings),
            needs_observing: false,
            ending: None,
            peer: opening.peer,
            subject: opening.subject.map(Into::into),
        })
    }

    /// Forwards a connection that may contain messages, as long as no message is ever refused.
    pub fn observing(opening: &Opening<'_>) -> Box<Self> {
        let mut gate = Self::new(opening);
        gate.needs_observing = true;
        gate
    }
}

impl Gate for Opaque {
    fn step(&mut self, _: Side, input: &[u8], _: &mut Recorder<'_>, _: &mut Vec<u8>) -> Step {
        self.refresh();
        match (self.ending, input.len()) {
            (Some(ending), _) => Step::End(ending),
            (None, 0) => Step::More(1),
            (None, len) => Step::Forward(len as u64),
        }
    }

    fn pending(&self, _: Side) -> bool {
        self.ending.is_some()
    }

    fn refresh(&mut self) {
        if let Some(settings) = self.settings.replacement() {
            if self.needs_observing && !settings.policy.only_observes() {
                self.ending = Some(Ending::ours(Reason::UnknownProtocol));
            }
            self.settings = settings;
        }
    }

    fn denial(&self) -> Option<RuleLabel> {
        let own = Identity {
            peer: Some(self.peer),
            user: self.subject.as_deref(),
            vhost: None,
            client: None,
        };
        let names = ClientNames::new(own, None, AddressSyntax::Name);
        self.settings.policy.deny(&names)
    }

    fn deny_client(&mut self, _rule: &str, ending: Ending) {
        self.ending = Some(ending);
    }

    fn drop_facts(&self) -> DropFacts {
        DropFacts {
            may_acknowledge: true,
            ..DropFacts::default()
        }
    }

    fn shut_down(&mut self, command: ShutdownCommand<'_>) {
        if let ShutdownCommand::Drain = command {
            self.ending = Some(Ending::ours(Reason::Drain));
        }
    }
}

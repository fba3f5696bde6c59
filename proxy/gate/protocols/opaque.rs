//! The gate of a connection that is forwarded although its protocol is unknown.

use std::sync::Arc;

use super::Settings;
use crate::contract::{
    DropFacts, Ending, Reason, Recorder, RelayGate, ShutdownCommand, Side, Step,
};

/// Forwards everything unread (`--on-unknown forward`).
#[derive(Debug, Default)]
pub struct Opaque {
    /// Set for a connection that may contain messages. It ends when new settings refuse messages.
    settings: Option<Arc<Settings>>,
    /// Set once the connection is to end.
    ending: Option<Ending>,
}

impl Opaque {
    /// Forwards a connection that may contain messages, as long as no message is ever refused.
    pub fn observing(settings: &Arc<Settings>) -> Self {
        Self {
            settings: Some(Arc::clone(settings)),
            ending: None,
        }
    }
}

impl RelayGate for Opaque {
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
        let replacement = self.settings.as_ref().and_then(|it| it.replacement());
        if let Some(settings) = replacement {
            if !settings.policy.only_observes() {
                self.ending = Some(Ending::ours(Reason::UnknownProtocol));
            }
            self.settings = Some(settings);
        }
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

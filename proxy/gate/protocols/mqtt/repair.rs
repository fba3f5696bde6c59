//! Repairs a topic alias whose first PUBLISH was refused.
//!
//! The sender believes that the alias is set, but the receiver has never seen its topic. So the next permitted PUBLISH
//! with that alias gets the topic.

use std::num::NonZeroU16;

use parsers::mqtt::publish_head;

use super::Halt;
use super::connection::Connection;
use super::from_broker::LONGEST_PACKET;
use super::publish::PublishHead;
use crate::contract::{Ceiling, Meter};

impl Connection {
    /// Inserts the topic into a PUBLISH whose alias the receiver does not know.
    #[cold]
    pub(super) fn repair(
        &mut self,
        head: &PublishHead<'_>,
        alias: NonZeroU16,
        meter: &mut Meter,
    ) -> Halt {
        let PublishHead {
            from,
            header,
            publish,
            packet,
        } = *head;
        let mut octets = Vec::new();
        let stream = self.sides.of_mut(from);
        let known = stream.aliases.as_ref().and_then(|it| it.get(alias));
        let written = known.and_then(|(_, topic)| topic).and_then(|topic| {
            let properties = publish.properties(header, packet)?;
            publish_head(&mut octets, header, publish, topic, properties)
        });
        if written.is_none() {
            stream.walk.abandon_frame();
            self.guard
                .record_exceeded(Ceiling::new("bytes of an MQTT packet", LONGEST_PACKET));
            return self.too_large(from, "No packet is long enough for its topic".into());
        }
        if let Some(aliases) = &mut stream.aliases {
            aliases.receiver_knows(alias);
        }
        let len = octets.len() + publish.payload_len;
        self.guard.admitted(from, len, meter);
        Halt::replace(publish.head_len(header), octets, publish.payload_len)
    }
}

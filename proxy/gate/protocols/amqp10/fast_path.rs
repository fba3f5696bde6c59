//! The fast path: a run of small messages on one link, each in one frame and within its limit.
//!
//! It counts exactly as [`super::transfer`] does, which handles everything else.

use parsers::amqp10::whole_delivery;

use super::connection::{Connection, Layer};
use super::link::{LinkLimit, LinkState};
use crate::contract::{Direction, Meter, Side, VerdictKind};
use crate::policy::OnOversize;

impl Connection {
    /// Counts the deliveries at the front of `input` that can be forwarded. Returns their length.
    pub(super) fn fast_path(&mut self, from: Side, input: &[u8], meter: &mut Meter) -> usize {
        let Some(first) = whole_delivery(input) else {
            return 0;
        };
        // Before the broker accepts the client, the client's bytes are counted.
        let is_open = [Side::Client, Side::Broker].map(|side| self.sides.of(side).layer);
        // Pre-settled deliveries, and all deliveries with `--on-oversize close`, have to be remembered.
        let is_remembered =
            self.unsettles || self.guard.settings().policy.on_oversize() == OnOversize::Close;
        if is_open != [Layer::Opened; 2] || is_remembered {
            return 0;
        }
        let ceiling = self.frame_ceiling(from.other());
        let Some(&at) = self.sides.of(from).channels.get(&first.channel) else {
            return 0;
        };
        let Some(session) = self.sessions.get_mut(at).and_then(Option::as_mut) else {
            return 0;
        };
        let deliveries = session.deliveries.of_mut(from);
        // Both sides have the same ids and counts, because no frame was dropped or cut in two.
        if !deliveries.window.is_even() || deliveries.translator.is_some() {
            return 0;
        }
        let Some(&at) = session.handles.of(from).get(&first.handle) else {
            return 0;
        };
        let Some(link) = session.links.get_mut(at).and_then(Option::as_mut) else {
            return 0;
        };
        if link.sender != from || link.state != LinkState::Attached || link.current.is_some() {
            return 0;
        }
        let most = match &link.limit {
            LinkLimit::One(limit) => limit.ceiling(),
            LinkLimit::Control | LinkLimit::ByMessage | LinkLimit::BySubject => return 0,
        };
        let direction = link.direction();
        // The address of a large message is noted.
        let [to_broker, to_client] = meter.noted_from;
        let noted_from = match direction {
            Direction::ToBroker => to_broker,
            Direction::ToClient => to_client,
        };
        let most = most.min(noted_from.wrapping_sub(1));
        let (mut run, mut frames) = (0, 0);
        let mut next = Some(first);
        while let Some(delivery) = next
            && (delivery.channel, delivery.handle) == (first.channel, first.handle)
            && delivery.frame_len <= ceiling
            && delivery.payload_len as u64 <= most
        {
            meter.message(direction, VerdictKind::Allowed, delivery.payload_len as u64);
            run += delivery.frame_len;
            frames += 1;
            next = input.get(run..).and_then(whole_delivery);
        }
        deliveries.window.pass(frames);
        link.credit.begin(frames);
        run
    }
}

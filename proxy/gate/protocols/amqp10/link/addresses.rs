//! Applies the limit of each address that a message names, on a link without an address of its own.
//!
//! **Such a message is forwarded only if it fits the limit of each address in any of its sections. Bytes that sizegate
//! cannot read count as the address with the lowest limit.** An exemption from a rate needs each address too. `limit` finds
//! the first address. If another one could change the verdict, the payload is read as it passes, and nothing is held:
//!
//! ```text
//! frame:  | head | awaited payload | watched payload ...................... |
//!                ^ read before the decision on the frame
//!                                  ^ read piece by piece, each before it is forwarded
//! ```
//!
//! A further address lowers the limit of the delivery, which is then refused like any other. Only an address in the
//! watched part of the last frame comes too late for that, so it costs the connection.

use std::ops::ControlFlow;

use parsers::amqp10::{AddressField, Destination, MAX_ADDRESS_LEN, Reading, SectionWalk};

use super::super::Halt;
use super::super::delivery::Delivery;
use super::super::head::head_ceiling;
use super::super::incoming::IncomingTransfer;
use super::limit::FirstAddress;
use super::{Link, LinkLimit};
use crate::contract::{Direction, Recorder};
use crate::guard::Guard;
use crate::walk::MAX_AWAITED;

/// The search for the addresses of a link's latest message. The link keeps it, so that later messages allocate nothing.
#[derive(Debug)]
pub(super) struct AddressSearch {
    sections: SectionWalk,
    /// Whether no address has come yet, so that the first one replaces the limit of the delivery.
    awaits_first: bool,
    /// The last bytes of the current frame that are still to be read.
    unread: u64,
    /// The delivery whose last frame has such bytes. The link is done with it.
    ending: Option<Delivery>,
}

impl AddressSearch {
    /// The most memory that a search takes: the deepest nesting, an address that is cut in two, and the link's copy of it.
    pub(super) const MAX_BYTES: usize = size_of::<Self>() + 2_048 + 2 * MAX_ADDRESS_LEN;

    fn new(field: AddressField, first: FirstAddress, guard: &Guard) -> Self {
        let reading = match guard.broker.may_be_proton_j() {
            true => Reading::Strict,
            false => Reading::BySizes,
        };
        Self {
            sections: SectionWalk::new(field, reading),
            awaits_first: first == FirstAddress::InLaterFrame,
            unread: 0,
            ending: None,
        }
    }
}

impl Link {
    /// Reads the first frame of a delivery, if a further address could change its verdict.
    pub(super) fn begin_search(
        &mut self,
        delivery: &mut Delivery,
        first: FirstAddress,
        incoming: &IncomingTransfer<'_>,
        guard: &Guard,
    ) -> Result<(), Halt> {
        let (Some(field), Some(limits)) = (self.limit.address_field(guard), guard.limits()) else {
            return Ok(());
        };
        let floor = limits.floor(Direction::ToBroker);
        let fits_anywhere = incoming.is_last() && incoming.counted_len() as u64 <= floor;
        let may_be_lowered = !fits_anywhere && delivery.ceiling() > floor;
        let head_len = match first {
            FirstAddress::EndsAt(len) if may_be_lowered || delivery.is_exempt_from_rates() => len,
            FirstAddress::InLaterFrame => incoming.payload_len(),
            FirstAddress::EndsAt(_) | FirstAddress::None => return Ok(()),
        };

        let search = AddressSearch::new(field, first, guard);
        match &mut self.search {
            Some(earlier) => **earlier = search,
            None => self.search = Some(Box::new(search)),
        }
        delivery.begin_search();
        self.search_frame(delivery, head_len, incoming, guard)
    }

    /// Reads a later frame of the current delivery, if its addresses are searched.
    #[inline]
    pub(in super::super) fn continue_search(
        &mut self,
        incoming: &IncomingTransfer<'_>,
        guard: &Guard,
        recorder: &mut Recorder<'_>,
    ) -> Result<(), Halt> {
        let Some(mut delivery) = self.current.take_if(|it| it.is_searched()) else {
            return Ok(());
        };
        // For a broker that honours the abort, this frame begins a message with an address of its own.
        if delivery.may_have_ended() {
            self.search().sections.distrust();
        }
        // The first address of a well-formed message must not cost the connection.
        let head_len = match self.search().awaits_first {
            true => head_ceiling(incoming, guard),
            false => 0,
        };
        let read = self.search_frame(&mut delivery, head_len, incoming, guard);
        delivery.judge_late_by_rate(guard, recorder);
        self.current = Some(delivery);
        read
    }

    /// Reads the awaited part of a frame, which includes the first `head_len` bytes of its payload.
    fn search_frame(
        &mut self,
        delivery: &mut Delivery,
        head_len: usize,
        incoming: &IncomingTransfer<'_>,
        guard: &Guard,
    ) -> Result<(), Halt> {
        let payload_at = incoming.transfer.payload_at;
        let usual_len = (MAX_AWAITED.min(guard.max_control_size())).saturating_sub(payload_at);
        let awaited = match usual_len.max(head_len).min(incoming.payload_len()) {
            len if self.search().sections.skippable() >= len as u64 => 0,
            len => len,
        };
        let payload = incoming.payload().get(..awaited);
        let payload = payload.ok_or(Halt::NeedMore(payload_at + awaited))?;

        let rest = (incoming.payload_len() - awaited) as u64;
        self.search_bytes(delivery, payload, rest, guard);

        // A message that ends without properties has no address.
        let search = self.search.as_mut().expect("a search has begun");
        if incoming.is_last() && std::mem::take(&mut search.awaits_first) {
            let limit =
                (self.limit).of_destination(Destination::Named(""), guard, &mut self.address);
            delivery.set_limit(limit, Destination::Named(""));
        }
        Ok(())
    }

    /// Reads bytes of a frame that has `rest` more. Stops at the address that puts the delivery over a limit.
    fn search_bytes(&mut self, delivery: &mut Delivery, bytes: &[u8], rest: u64, guard: &Guard) {
        let search = self.search.as_mut().expect("a search has begun");
        let read = search.sections.read(bytes, |destination| {
            let mut address = self.address.clone();
            let limit = self.limit.of_destination(destination, guard, &mut address);
            let is_request = LinkLimit::is_management(address.as_deref(), guard);
            let ends_exemption = !is_request && delivery.end_exemption();

            let is_first = std::mem::take(&mut search.awaits_first);
            let is_lower = is_first || limit.ceiling() < delivery.ceiling();
            if is_lower {
                delivery.set_limit(limit, destination);
            }
            if is_lower || ends_exemption {
                self.address = address;
            }
            match delivery.exceeds_with(delivery.size()) {
                true => ControlFlow::Break(()),
                false => ControlFlow::Continue(()),
            }
        });

        search.unread = match read {
            ControlFlow::Continue(()) => rest - search.sections.skip(rest),
            ControlFlow::Break(()) => {
                delivery.end_search();
                0
            }
        };
    }

    /// The last bytes of the current frame that have to be read before they are forwarded.
    #[inline]
    pub(in super::super) fn unread_len(&self) -> u64 {
        match &self.search {
            Some(search) if self.current.as_ref().is_some_and(Delivery::is_searched) => {
                search.unread
            }
            _ => 0,
        }
    }

    /// Ends the current delivery. It is kept while its last frame has bytes to be read.
    #[inline]
    pub(super) fn end_delivery(&mut self) {
        match self.unread_len() {
            0 => self.current = None,
            _ => self.search().ending = self.current.take(),
        }
    }

    /// Reads the next of these bytes. Returns how many are then left, and the delivery if it ends with this frame.
    pub(in super::super) fn search_watched(
        &mut self,
        bytes: &[u8],
        guard: &Guard,
        recorder: &mut Recorder<'_>,
    ) -> (u64, Option<&mut Delivery>) {
        let is_ending = self.current.is_none();
        let delivery = self.current.take().or_else(|| self.search().ending.take());
        let mut delivery = delivery.expect("a watched frame has a delivery");

        let rest = self.search().unread - bytes.len() as u64;
        self.search_bytes(&mut delivery, bytes, rest, guard);
        delivery.judge_late_by_rate(guard, recorder);

        let search = self.search.as_mut().expect("a search has begun");
        if delivery.is_over_rate() {
            search.unread = 0;
        }
        if is_ending {
            return (search.unread, Some(search.ending.insert(delivery)));
        }
        self.current = Some(delivery);
        (search.unread, None)
    }

    fn search(&mut self) -> &mut AddressSearch {
        self.search.as_mut().expect("a search has begun")
    }
}

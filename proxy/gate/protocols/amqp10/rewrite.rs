//! Changes fields of frames.
//!
//! A transfer can get another delivery-id, settlement or annotation. If the result is too long for one frame, it is
//! cut in two.

use parsers::Parsed;
use parsers::amqp10::encode::{self, boolean, null, uint};
use parsers::amqp10::{Edit, Performative, Scalar, Transfer, performative};

use super::Decision;
use super::incoming::IncomingTransfer;
use super::presettled::{How, Rewrite, tag};

/// The changes to make to a frame.
#[derive(Clone, Copy, Debug)]
pub(super) struct Wanted<'a> {
    /// The receiver's delivery-id.
    pub(super) id: u32,
    /// The changes to the settlement and the payload.
    pub(super) rewrite: Option<&'a Rewrite>,
    /// Whether it is the first frame of the delivery.
    pub(super) is_first: bool,
    /// The largest frame that the receiver accepts.
    pub(super) ceiling: usize,
}

/// The fields of a transfer that change, encoded.
#[derive(Debug, Default)]
struct ChangedFields {
    id: Option<Scalar>,
    tag: Option<Vec<u8>>,
    settled: Option<Scalar>,
    more: Option<Scalar>,
}

impl Wanted<'_> {
    /// The fields of this transfer that have to change.
    fn fields(&self, transfer: &Transfer<'_>) -> ChangedFields {
        let id = transfer.delivery_id.filter(|&id| id != self.id);
        let mut fields = ChangedFields {
            id: id.map(|_| uint(self.id)),
            ..ChangedFields::default()
        };

        match self.rewrite.map(|rewrite| rewrite.how) {
            None | Some(How::RolledBack) => {}
            Some(How::Unsettled) => {
                let has_tag = self.is_first || transfer.delivery_tag.is_some();
                fields.tag = has_tag.then(|| tag(self.id));
                let is_settled = transfer.settled == Some(true);
                fields.settled = is_settled.then(|| boolean(false));
            }
            Some(How::Restored) => {
                // Some receivers do not allow a settled delivery to become unsettled, although later
                // frames need not repeat the field (AMQP 1.0 §2.7.5).
                let is_unsettled = match transfer.settled {
                    Some(settled) => !settled,
                    None => self.is_first,
                };
                fields.settled = is_unsettled.then(|| boolean(true));
            }
        }

        fields
    }

    fn edit(&self) -> Option<&Edit> {
        self.rewrite?.edit.as_ref()
    }
}

impl ChangedFields {
    fn are_none(&self) -> bool {
        self.id.is_none() && self.tag.is_none() && self.settled.is_none() && self.more.is_none()
    }

    /// The header and performative of a frame with these fields and this payload length.
    fn head(&self, body: &Performative<'_>, payload_len: usize) -> Option<Vec<u8>> {
        let changes = [
            (Transfer::DELIVERY_ID, self.id.as_deref()),
            (Transfer::DELIVERY_TAG, self.tag.as_deref()),
            (Transfer::SETTLED, self.settled.as_deref()),
            (Transfer::MORE, self.more.as_deref()),
        ];
        patched(body, payload_len, changes)
    }
}

/// The decision on a changed frame, and on its second half if one frame is not enough; `None` if nothing has to
/// change.
///
/// ```text
/// came:  | head | start | changed | payload |
/// sent:  | head' | start | changed' | payload |
///     or | head' | start | changed' | pay |  | head'' | load |     where one frame is not enough
/// ```
pub(super) fn front(
    incoming: &IncomingTransfer<'_>,
    wanted: Wanted<'_>,
) -> Option<(Decision, Option<Decision>)> {
    let mut fields = wanted.fields(incoming.transfer);
    if fields.are_none() && wanted.edit().is_none() {
        return None;
    }
    let Ok(Parsed::Value(body)) = &performative(incoming.header, incoming.input, incoming.len())
    else {
        return None;
    };

    let mut taken = incoming.transfer.payload_at;
    let mut start = Vec::new();
    if let Some(edit) = wanted.edit() {
        start.extend_from_slice(incoming.payload().get(..edit.at.start)?);
        start.extend_from_slice(&edit.octets);
        taken += edit.at.end;
    }

    let rest = incoming.len().checked_sub(taken)?;
    let payload_len = start.len() + rest;
    let mut bytes = fields.head(body, payload_len)?;
    if bytes.len() + payload_len > wanted.ceiling
        && !wanted.is_first
        && incoming.transfer.delivery_tag.is_none()
    {
        // The id may be left out of all frames but the first (AMQP 1.0 §2.7.5).
        fields.id = Some(null());
        bytes = fields.head(body, payload_len)?;
    }
    if bytes.len() + payload_len <= wanted.ceiling {
        bytes.append(&mut start);
        return Some((Decision::replace(taken, bytes, rest), None));
    }

    fields.more = Some(boolean(true));
    let room = wanted.ceiling.checked_sub(fields.head(body, 0)?.len())?;
    bytes = fields.head(body, room)?;
    let behind = start.split_off(start.len().min(room));
    let now = room - start.len();
    bytes.append(&mut start);

    let continuation = Transfer {
        delivery_id: None,
        delivery_tag: None,
        message_format: None,
        settled: None,
        rcv_settle_mode: None,
        state: None,
        resume: false,
        ..*incoming.transfer
    };
    let mut next = Vec::new();
    let payload_len = behind.len() + rest - now;
    encode::transfer_head(&mut next, body.header.channel, &continuation, payload_len);
    next.extend_from_slice(&behind);
    let second = Decision::replace(0, next, rest - now);
    Some((Decision::replace(taken, bytes, now), Some(second)))
}

/// The header and the performative of a frame with this payload length, and with new values for these fields.
pub(super) fn patched<'a>(
    body: &Performative<'_>,
    payload_len: usize,
    changes: impl IntoIterator<Item = (usize, Option<&'a [u8]>)>,
) -> Option<Vec<u8>> {
    let changes = changes
        .into_iter()
        .filter_map(|(index, value)| Some((index, value?)));
    let mut head = Vec::new();
    body.patch(
        body.header.channel,
        payload_len,
        &Vec::from_iter(changes),
        &mut head,
    )?;
    Some(head)
}

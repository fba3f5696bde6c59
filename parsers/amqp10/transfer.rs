//! Transfer: one frame of a delivery.

use super::attach::ReceiverSettleMode;
use super::descriptor::Descriptor;
use super::fault::Malformed;
use super::fields::{Field, NULL, any, binary, boolean, choice, mandatory, optional, uint};
use super::frame_header::{FrameHeader, Handle};
use super::list::described_list;
use super::nested::has_one_end;
use super::performative::Performative;

/// A transfer (AMQP 1.0 §2.7.5).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Transfer<'a> {
    /// The handle that the sender of this frame uses for the link.
    pub handle: Handle,
    /// The delivery-id; mandatory in the first frame of a delivery, optional in later ones.
    pub delivery_id: Option<u32>,
    /// The delivery-tag, in the first frame. The maximum of 32 bytes (§2.8.7) is not checked.
    pub delivery_tag: Option<&'a [u8]>,
    /// The message-format, in the first frame.
    pub message_format: Option<u32>,
    /// Whether the delivery is settled. If omitted, the first frame means false, and later frames
    /// do not change the state.
    pub settled: Option<bool>,
    /// Whether more frames of this delivery follow.
    pub more: bool,
    /// How the receiver must settle this delivery; defaults to the mode of the link.
    pub rcv_settle_mode: Option<ReceiverSettleMode>,
    /// The encoded state of the delivery at its sender; see [`super::delivery_state`].
    pub state: Option<&'a [u8]>,
    /// Whether this resumes a delivery that started before the link was resumed.
    pub resume: bool,
    /// Whether the delivery is aborted. The payload of this frame is then ignored.
    pub aborted: bool,
    /// Whether the peer may delay its answer.
    pub batchable: bool,
    /// The offset of the payload in the frame.
    pub payload_at: usize,
}

/// The indices of the fields that sizegate may change.
impl Transfer<'_> {
    /// handle.
    pub const HANDLE: usize = 0;
    /// delivery-id.
    pub const DELIVERY_ID: usize = 1;
    /// delivery-tag.
    pub const DELIVERY_TAG: usize = 2;
    /// settled.
    pub const SETTLED: usize = 4;
    /// more.
    pub const MORE: usize = 5;
    /// state.
    pub const STATE: usize = 7;
}

impl<'a> Performative<'a> {
    /// Reads the fields of a transfer.
    pub fn transfer(&self) -> Result<Transfer<'a>, Malformed> {
        let payload_at = self.payload_at;
        self.read(Descriptor::Transfer, |fields| transfer(fields, payload_at))
    }

    /// The bytes among the fields of a transfer that are not known to be plain. A broker may take them for a payload.
    pub fn odd_transfer_len(&self) -> usize {
        let mut fields = self.fields();
        for index in 0..FIELDS {
            let rest = fields.rest();
            let is_plain = match (index, fields.next()) {
                (_, None) => return 0,
                (Transfer::DELIVERY_TAG, Some(tag)) => tag.len() <= MAX_ID_LEN,
                (Transfer::STATE, Some(state)) => is_plain_state(state),
                // These have been read as numbers or flags.
                (_, Some(_)) => true,
            };
            // A broker that misreads a field may misread all later ones too.
            if !is_plain {
                return rest.len();
            }
        }
        fields.rest().len()
    }
}

/// Whether a state is one that senders write: none, an outcome without fields, or a transaction with one of these.
fn is_plain_state(raw: &[u8]) -> bool {
    let is_bare = |raw: &[u8]| {
        let is_empty_list = matches!(described_list(raw), Ok(Some((_, [])))) && has_one_end(raw);
        matches!(raw, [] | [NULL]) || is_empty_list
    };
    let Ok(Some((TRANSACTIONAL_STATE, fields))) = described_list(raw) else {
        return is_bare(raw);
    };
    binary(fields).is_ok_and(|(outcome, id)| id.len() <= MAX_ID_LEN && is_bare(outcome))
}

fn transfer(fields: &[u8], payload_at: usize) -> Field<'_, Transfer<'_>> {
    let (rest, handle) = mandatory(uint)(fields)?;
    let (rest, delivery_id) = optional(uint)(rest)?;
    let (rest, delivery_tag) = optional(binary)(rest)?;
    let (rest, message_format) = optional(uint)(rest)?;
    let (rest, settled) = optional(boolean)(rest)?;
    let (rest, more) = optional(boolean)(rest)?;
    let (rest, rcv_settle_mode) = optional(choice(ReceiverSettleMode::from_code))(rest)?;
    let (rest, state) = optional(any)(rest)?;
    let (rest, resume) = optional(boolean)(rest)?;
    let (rest, aborted) = optional(boolean)(rest)?;
    let (rest, batchable) = optional(boolean)(rest)?;

    let transfer = Transfer {
        handle: Handle(handle),
        delivery_id,
        delivery_tag,
        message_format,
        settled,
        more: more.unwrap_or(false),
        rcv_settle_mode,
        state,
        resume: resume.unwrap_or(false),
        aborted: aborted.unwrap_or(false),
        batchable: batchable.unwrap_or(false),
        payload_at,
    };
    Ok((rest, transfer))
}

/// Reads the transfer at the front of `input` if it is complete and has the usual form. For `None`,
/// use [`super::performative`], which also handles unusual transfers, other frames, and malformed
/// or incomplete input.
///
/// ```text
/// +--------------+----------------+------+------+-------+--------+---------+
/// | frame header | 0x00 0x53 0x14 | 0xC0 | size | count | fields | payload |
/// |              |                | 0xD0 | 4    | 4     |        |         |
/// +--------------+----------------+------+------+-------+--------+---------+
/// handle, delivery-id, message-format    0x43, 0x52 _, 0x70 _ _ _ _
/// delivery-tag                           0xA0 length bytes
/// settled, more, resume, aborted, batchable   0x41, 0x42
/// all fields but the handle               0x40, or omitted at the end
/// rcv-settle-mode, state                 no other form
/// ```
#[inline]
pub fn common_transfer<'a>(header: &FrameHeader, input: &'a [u8]) -> Option<Transfer<'a>> {
    let body_at = header.body_at();
    let (fields_at, fields_len, count) = match *input.get(body_at..)? {
        [0x00, 0x53, 0x14, 0xC0, size, count, ..] => (
            body_at + 6,
            usize::from(size).checked_sub(1)?,
            u32::from(count),
        ),
        [0x00, 0x53, 0x14, 0xD0, a, b, c, d, e, f, g, h, ..] => {
            let size = u32::from_be_bytes([a, b, c, d]) as usize;
            let count = u32::from_be_bytes([e, f, g, h]);
            (body_at + 12, size.checked_sub(4)?, count)
        }
        _ => return None,
    };

    let payload_at = fields_at + fields_len;
    if payload_at > header.frame_len() {
        return None;
    }

    let mut fields = CommonFields {
        rest: input.get(fields_at..payload_at)?,
        count: 0,
    };
    let mut transfer = Transfer {
        handle: Handle(fields.uint()??),
        delivery_id: fields.uint()?,
        delivery_tag: fields.binary()?,
        message_format: fields.uint()?,
        settled: fields.boolean()?,
        more: fields.boolean()?.unwrap_or(false),
        rcv_settle_mode: None,
        state: None,
        resume: false,
        aborted: false,
        batchable: false,
        payload_at,
    };

    // Most transfers end before these fields.
    if !fields.rest.is_empty() {
        fields.null()?; // rcv-settle-mode
        fields.null()?; // state
        transfer.resume = fields.boolean()?.unwrap_or(false);
        transfer.aborted = fields.boolean()?.unwrap_or(false);
        transfer.batchable = fields.boolean()?.unwrap_or(false);
    }

    (fields.rest.is_empty() && fields.count == count).then_some(transfer)
}

/// Reads the fields of a list one by one, but only in their usual forms.
///
/// Each method reads one field. `None` means an unusual form, and `Some(None)` a null or omitted
/// field.
struct CommonFields<'a> {
    rest: &'a [u8],
    /// The number of fields read so far. At the end, it must be equal to the count of the list.
    count: u32,
}

impl<'a> CommonFields<'a> {
    #[inline(always)]
    fn uint(&mut self) -> Option<Option<u32>> {
        let (value, rest) = match self.rest {
            [0x43, rest @ ..] => (Some(0), rest),
            &[0x52, value, ref rest @ ..] => (Some(u32::from(value)), rest),
            &[0x70, a, b, c, d, ref rest @ ..] => (Some(u32::from_be_bytes([a, b, c, d])), rest),
            [0x40, rest @ ..] => (None, rest),
            [] => return Some(None),
            _ => return None,
        };
        self.took(rest);
        Some(value)
    }

    #[inline(always)]
    fn boolean(&mut self) -> Option<Option<bool>> {
        let (value, rest) = match self.rest {
            [0x42, rest @ ..] => (Some(false), rest),
            [0x41, rest @ ..] => (Some(true), rest),
            [0x40, rest @ ..] => (None, rest),
            [] => return Some(None),
            _ => return None,
        };
        self.took(rest);
        Some(value)
    }

    #[inline(always)]
    fn binary(&mut self) -> Option<Option<&'a [u8]>> {
        let (value, rest) = match self.rest {
            [0xA0, len, rest @ ..] => {
                let (value, rest) = rest.split_at_checked(usize::from(*len))?;
                (Some(value), rest)
            }
            [0x40, rest @ ..] => (None, rest),
            [] => return Some(None),
            _ => return None,
        };
        self.took(rest);
        Some(value)
    }

    #[inline(always)]
    fn null(&mut self) -> Option<()> {
        match self.rest {
            [0x40, rest @ ..] => self.took(rest),
            [] => {}
            _ => return None,
        }
        Some(())
    }

    #[inline(always)]
    fn took(&mut self, rest: &'a [u8]) {
        self.rest = rest;
        self.count += 1;
    }
}

/// The number of fields of a transfer.
const FIELDS: usize = 11;
const TRANSACTIONAL_STATE: u8 = 0x34;
/// A delivery-tag or a txn-id may have 32 bytes (AMQP 1.0 §2.8.7, §4.5.4), but some peers write a UUID as text. This is
/// the longest binary of the short form, with its constructor and its length.
const MAX_ID_LEN: usize = 257;

//! Changes some fields of a performative and keeps all other bytes.

use super::fields::NULL;
use super::frame_header::{Channel, FrameHeader};
use super::list::list_head;
use super::performative::Performative;

/// The index of a field, and its new encoded value.
pub type Change<'a> = (usize, &'a [u8]);

impl Performative<'_> {
    /// Appends the frame up to its payload, with the given changes.
    ///
    /// `channel` replaces the channel in the frame header. The new SIZE includes `payload_len`
    /// bytes of payload: pass [`Performative::payload_len`] if the payload does not change. The
    /// extended header, the descriptor and all other fields stay the same. If fields before a
    /// changed one were omitted, they are written as null. The list keeps its constructor unless
    /// the fields no longer fit. Each change must contain exactly one encoded value, and each index
    /// may occur only once.
    ///
    /// Returns `None`, and appends nothing, if the frame would exceed 4 GiB, or if fields of a
    /// frame with an unknown descriptor would change.
    #[must_use = "nothing is appended if this is None"]
    pub fn patch(
        &self,
        channel: Channel,
        payload_len: usize,
        changes: &[Change<'_>],
        out: &mut Vec<u8>,
    ) -> Option<()> {
        let extended = self.head.get(FrameHeader::LEN..self.list_at)?;
        let mut fields_len = 0_usize;
        self.patched_fields(changes, |field| fields_len += field.len());

        let list_head = match self.head.get(self.list_at) {
            Some(&constructor) => {
                let changed = changes.iter().map(|&(index, _)| index + 1).max();
                let count = self.count.max(u32::try_from(changed.unwrap_or(0)).ok()?);
                Some(list_head(
                    constructor,
                    count,
                    u32::try_from(fields_len).ok()?,
                ))
            }
            None if changes.is_empty() => None,
            None => return None,
        };
        let list_head = list_head.as_deref().unwrap_or_default();

        let head_len = self.list_at + list_head.len() + fields_len;
        let header = FrameHeader {
            size: u32::try_from(head_len.checked_add(payload_len)?).ok()?,
            channel,
            ..self.header
        };

        out.reserve(head_len);
        out.extend_from_slice(&header.octets());
        out.extend_from_slice(extended);
        out.extend_from_slice(list_head);
        self.patched_fields(changes, |field| out.extend_from_slice(field));
        Some(())
    }

    /// Passes the new fields to `take` one by one. All fields after the last change are passed as
    /// one slice.
    fn patched_fields(&self, changes: &[Change<'_>], mut take: impl FnMut(&[u8])) {
        let changed = changes.iter().map(|&(index, _)| index + 1).max();
        let mut fields = self.fields();
        for index in 0..changed.unwrap_or(0) {
            let was = fields.next();
            let change = changes.iter().find(|&&(changed, _)| changed == index);
            take(match change {
                Some((_, value)) => value,
                None => was.unwrap_or(&[NULL]),
            });
        }
        take(fields.rest());
    }
}

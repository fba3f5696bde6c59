//! The payload of deliveries: AMQP 1.0 messages.

use crate::payload;

/// A message with a data section as its body.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Content {
    pub header: bool,
    pub delivery_annotations: bool,
    /// Whether it has the mark of pre-settled deliveries, which is a message annotation.
    pub marked: bool,
    /// The length of the value of its other message annotation.
    pub message_annotation: Option<u8>,
    pub properties: bool,
}

impl Content {
    /// The number of bytes from which the size of the message is known.
    pub fn head_len(self) -> usize {
        self.head().len() + 8
    }

    /// The number of bytes in the first frame from which the mark can be changed: up to the end of the
    /// message annotations, or the descriptor of the next section if there are none.
    pub fn marked_up_to(self) -> usize {
        let properties = false;
        let has_annotations = self.marked || self.message_annotation.is_some();
        Self { properties, ..self }.head().len() + if has_annotations { 0 } else { 3 }
    }

    /// A payload of this size. If the size is too small for the message, the payload is not a message.
    pub fn octets(self, tag: &[u8], size: usize) -> Vec<u8> {
        let head = self.head();
        let Some(len) = size.checked_sub(head.len() + 5) else {
            return payload(tag, size);
        };
        let body = match u8::try_from(len) {
            Ok(short) => [&[0x00, 0x53, 0x75, 0xA0, short][..], &payload(tag, len)].concat(),
            Err(_) => {
                let size = (len as u32 - 3).to_be_bytes();
                [&[0x00, 0x53, 0x75, 0xB0][..], &size, &payload(tag, len - 3)].concat()
            }
        };
        [head, body].concat()
    }

    /// Whether a payload of this size is a message.
    pub fn is_message(self, size: usize) -> bool {
        size >= self.head().len() + 5
    }

    /// This message with the mark, or without it.
    pub fn with_mark(self, marked: bool) -> Self {
        Self { marked, ..self }
    }

    /// The length of its sections before the body, with the head of the data section behind them, at this size.
    pub fn envelope_len(self, size: usize) -> usize {
        match self.head().len() {
            0 => 0,
            len if size - len - 5 <= u8::MAX.into() => len + 5,
            len => len + 8,
        }
    }

    /// The length of the mark.
    pub fn mark_len(self) -> usize {
        self.with_mark(true).head().len() - self.with_mark(false).head().len()
    }

    /// The sections before the body.
    fn head(self) -> Vec<u8> {
        let mut out = Vec::new();
        if self.header {
            out.extend([0x00, 0x53, 0x70, 0xC0, 2, 1, 0x41]);
        }
        if self.delivery_annotations {
            out.extend(b"\x00\x53\x71\xC1\x06\x02\xA3\x01d\x52\x07");
        }
        let mut entries = Vec::new();
        if self.marked {
            entries.extend(b"\xA3\x19x-opt-sizegate-presettled\x41");
        }
        if let Some(len) = self.message_annotation {
            entries.extend(b"\xA3\x01m\xA0");
            entries.push(len);
            entries.extend(vec![b'v'; usize::from(len)]);
        }
        if !entries.is_empty() {
            let count = 2 * (u8::from(self.marked) + u8::from(self.message_annotation.is_some()));
            out.extend([0x00, 0x53, 0x72, 0xC1, entries.len() as u8 + 1, count]);
            out.extend(entries);
        }
        if self.properties {
            out.extend(b"\x00\x53\x73\xC0\x04\x01\xA1\x01i");
        }
        out
    }
}

//! Follows the records in the encrypted bytes of a TLS stream, so that reading can stop at the end of a record.
//!
//! A record can be decrypted only when it is complete. Until then rustls holds it on the heap, and does not tell. So
//! the memory of a stream can be bounded only here, before rustls gets the first bytes of a record.
//!
//! No byte is changed or judged. A wrong position only makes reading stop at the wrong place.

/// The position in the records that have been read from a socket.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Records {
    /// Type, version and length (RFC 8446 §5.1). Only the first `header_len` bytes have been read.
    header: [u8; HEADER_LEN],
    header_len: u8,
    /// The unread bytes of the record's body; 0 while its header is incomplete.
    body_left: u16,
    /// The bytes that have been read since the last pause between two records.
    run: u32,
    /// The bytes that may be read even if they begin a record; none for no bound.
    allowed: Option<u16>,
}

impl Records {
    /// Stops reading at the first end of a record after this many bytes. None lifts the bound.
    pub(crate) fn stop_after(&mut self, bytes: Option<u16>) {
        self.allowed = bytes;
    }

    /// Whether that end has been reached. A read is then pending without a wake-up.
    pub(crate) fn is_stopped(&self) -> bool {
        self.readable() == 0
    }

    /// The bytes since the last pause between two records, up to the end of the current one. rustls keeps room for
    /// them, or for a whole record if they are more.
    pub(crate) fn run(&self) -> usize {
        self.run as usize + self.unfinished()
    }

    /// The bytes of the current record's body that have been read, and those that it lacks.
    pub(crate) fn current(&self) -> (u64, u64) {
        let [.., high, low] = self.header;
        match self.body_left {
            0 => (0, 0),
            left => ((u16::from_be_bytes([high, low]) - left).into(), left.into()),
        }
    }

    /// The length of the records that begin in these bytes, if the first byte begins one.
    pub(crate) fn extent(bytes: &[u8]) -> usize {
        let mut records = Self::default();
        records.advance(bytes);
        records.run()
    }

    /// The most bytes that the next read may take.
    pub(super) fn readable(&self) -> usize {
        let within_bound = |allowed| self.unfinished().max(usize::from(allowed));
        self.allowed.map_or(usize::MAX, within_bound)
    }

    /// Follows the bytes of one read.
    pub(super) fn advance(&mut self, mut bytes: &[u8]) {
        let len = u16::try_from(bytes.len()).unwrap_or(u16::MAX);
        self.run = self.run.saturating_add(len.into());
        self.allowed = self.allowed.map(|allowed| allowed.saturating_sub(len));
        loop {
            let in_body = bytes.len().min(self.body_left.into());
            self.body_left -= in_body as u16;
            let Some((byte, rest)) = bytes.split_at(in_body).1.split_first() else {
                return;
            };
            // The handshake may have read the start of a record. Then the position is found again with the first
            // read that begins with a header.
            if !self.add_to_header(*byte) {
                return;
            }
            bytes = rest;
        }
    }

    /// Notes a read that returned no bytes. If no record is incomplete, rustls has shrunk its buffer before that read.
    pub(super) fn pause(&mut self) {
        if self.unfinished() == 0 {
            self.run = 0;
        }
    }

    /// The bytes that the current record is known to lack.
    pub(crate) fn unfinished(&self) -> usize {
        match usize::from(self.header_len) {
            0 => self.body_left.into(),
            read => HEADER_LEN - read,
        }
    }

    /// Returns false if the byte completes something that is not a header.
    fn add_to_header(&mut self, byte: u8) -> bool {
        self.header.rotate_left(1);
        let [.., last] = &mut self.header;
        *last = byte;
        self.header_len += 1;
        if usize::from(self.header_len) < HEADER_LEN {
            return true;
        }
        self.header_len = 0;
        // All records after a handshake have the version of TLS 1.2, and one of four types.
        let [20..=23, 3, 3, high, low] = self.header else {
            return false;
        };
        self.body_left = u16::from_be_bytes([high, low]);
        true
    }
}

const HEADER_LEN: usize = 5;

#[cfg(test)]
mod tests {
    use super::*;

    fn record(len: u16) -> Vec<u8> {
        let body = vec![23; len.into()];
        [&[23, 3, 3][..], &len.to_be_bytes(), &body].concat()
    }

    /// Reads pieces of at most this length until it is stopped, and returns the bytes that were read.
    fn read(records: &mut Records, bytes: &[u8], piece: usize) -> usize {
        let mut at = 0;
        while !records.is_stopped() {
            let len = piece.min(records.readable());
            records.advance(&bytes[at..at + len]);
            at += len;
        }
        at
    }

    #[test]
    fn reading_stops_at_the_first_end_of_a_record_however_the_stream_is_cut() {
        let bytes = [record(20), record(0), record(300), record(20)].concat();
        for (allowed, end) in [(0, 0), (1, 25), (25, 25), (26, 30), (33, 335), (335, 335)] {
            for piece in 1..40 {
                let mut records = Records::default();
                records.stop_after(Some(allowed));
                assert_eq!(read(&mut records, &bytes, piece), end, "{allowed} {piece}");
            }
        }
    }

    #[test]
    fn an_extent_includes_the_rest_of_the_last_record() {
        let bytes = [record(20), record(16_000)].concat();
        let extents = [0, 25, 27, 30, 100].map(|len| Records::extent(&bytes[..len]));
        assert_eq!(extents, [0, 25, 30, 16_030, 16_030]);
    }

    #[test]
    fn only_a_pause_between_two_records_ends_a_run() {
        let (mut records, bytes) = (Records::default(), record(100));
        let runs = [&bytes[..50], &bytes[50..]].map(|part| {
            records.advance(part);
            records.pause();
            records.run()
        });
        assert_eq!(runs, [105, 0]);
    }

    #[test]
    fn a_lost_position_is_found_with_a_read_that_begins_a_record() {
        let (mut records, bytes) = (Records::default(), record(100));
        records.advance(&bytes[50..]);
        records.advance(&bytes[..10]);
        records.stop_after(Some(0));
        assert_eq!(records.readable(), 95);
    }
}

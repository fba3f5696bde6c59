//! Bytes of a client that belong to no field.
//!
//! Some libraries write them, and some brokers ignore them. But other brokers read them as the next packet, which could be
//! the head of a PUBLISH that sizegate has not seen. So the broker gets only the fields.

use parsers::mqtt::{FixedHeader, without_surplus};

use super::connection::Connection;
use super::{Fault, Halt};
use crate::contract::{Phase, Recorder, Side};

impl Connection {
    /// Forwards the complete packet at the front of `input`, whose fields end at the offset `at`.
    #[cold]
    pub(super) fn pass_fields(
        &mut self,
        header: &FixedHeader,
        input: &[u8],
        at: usize,
        recorder: &mut Recorder<'_>,
    ) -> Result<usize, Halt> {
        let len = header.packet_len();
        let describe = || {
            let name = format!("{:?}", header.packet_type).to_uppercase();
            format!("the fields of a {name} end at byte {at} of {len}")
        };
        if !self.drops_surplus(describe) {
            return Ok(len);
        }

        self.guard.admitted(Side::Client, len, recorder);
        let fields = without_surplus(header, input.get(..at).unwrap_or_default());
        Err(Halt::replace(len, fields, 0))
    }

    /// Skips the zeros at the front of `input`, where a packet should begin.
    #[cold]
    pub(super) fn stray_zeros(&mut self, input: &[u8]) -> Result<usize, Halt> {
        let mut allowed = usize::from(MAX_ZEROS - self.zeros);
        // Until the broker has accepted the client, each byte counts towards `--max-control-size`.
        if self.guard.phase() != Phase::Accepted {
            allowed = allowed.min(1);
        }
        let len = (input.iter().take(allowed))
            .take_while(|&&byte| byte == 0)
            .count();
        if len == 0 {
            return Err(Halt::Malformed(Fault::EndlessZeros));
        }

        self.zeros += len as u16;
        match self.drops_surplus(|| "a zero between two packets".into()) {
            true => Err(Halt::drop(len)),
            false => Ok(len),
        }
    }

    fn drops_surplus(&mut self, describe: impl FnOnce() -> String) -> bool {
        let is_dropped = self.guard.drops_surplus(describe);
        self.has_odd_packet |= !is_dropped;
        is_dropped
    }
}

/// The most zeros in a row. Mongoose 7.10 writes one, and this also allows for a library that sends its whole buffer.
pub(super) const MAX_ZEROS: u16 = 1_024;

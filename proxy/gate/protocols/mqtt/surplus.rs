//! Bytes of a client that belong to no field.
//!
//! Some libraries write them, and some brokers ignore them. But other brokers read them as the next packet, which could be
//! the head of a PUBLISH that sizegate has not seen. So the broker gets only the fields.

use parsers::mqtt::{FixedHeader, without_surplus};

use super::Halt;
use super::connection::Connection;
use crate::contract::{Recorder, Side};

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
        let len = input.iter().take_while(|&&byte| byte == 0).count();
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

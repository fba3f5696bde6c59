//! What a protocol supplies beside its `FrameHandler`. `contract` explains the calls and fields with the same names.

use crate::contract::{
    ConsumedQueues, ConsumerStatus, Credentials, Ending, FrameKind, Outline, ShutdownCommand, Side,
};
use crate::guard::Breach;

/// A protocol's part in rates and connection limits.
pub(crate) trait PacedHandler {
    const PING: &'static [u8];

    /// Called only while the walker is between two decisions.
    fn outline(&self, input: &[u8]) -> Outline;

    fn frame_kind(&self, input: &[u8]) -> Option<(usize, FrameKind)>;

    /// AMQP's heartbeats need no request.
    fn read_ahead_full(&mut self) {}

    fn client_held(&mut self) {}

    fn reject_client(&mut self, _rule: &str, _ending: Ending) -> bool {
        false
    }
}

/// A protocol's way to close, in its `ending.rs`.
pub(crate) trait EndHandler {
    /// Why a frame is not allowed.
    type Fault;

    const READS_BROKER_TO_THE_END: bool = false;
    const HAS_JOBS: bool = true;

    /// Handles a frame that is not allowed: the connection is then closed, or forwarded unread.
    fn malformed(&mut self, from: Side, fault: Self::Fault);

    /// Ends the connection because of a shared rule, in the words of the protocol.
    fn close_for(&mut self, breach: Breach, ending: Ending);

    fn deny_client(&mut self, rule: &str, ending: Ending);

    fn shut_down(&mut self, command: ShutdownCommand<'_>);

    fn consumer_status(&self) -> ConsumerStatus {
        ConsumerStatus::default()
    }

    fn consumed_queues(&self) -> ConsumedQueues {
        ConsumedQueues::default()
    }

    fn client_left(&mut self) -> bool {
        false
    }

    fn is_done_with_client(&self) -> bool {
        false
    }

    fn awaits_confirms(&self) -> bool {
        false
    }

    fn may_be_closed_for_size(&self) -> bool {
        false
    }

    fn takeover_credentials(&self) -> Option<Credentials> {
        None
    }

    fn ended(&mut self, _ending: Ending) {}
}

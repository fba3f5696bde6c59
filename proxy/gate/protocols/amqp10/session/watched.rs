//! Forwards a frame whose rest may name a further address. `link/addresses.rs` reads that rest.

use policy::Action;

use super::super::connection::Context;
use super::super::delivery::HeldJobs;
use super::super::incoming::IncomingTransfer;
use super::super::reports::Precision;
use super::super::store::LinkKey;
use super::super::{Decision, FollowUp, Halt};
use super::Session;
use crate::contract::{Escalation, Hints, Recorder, Side};

/// What the next bytes of a watched frame have shown.
pub(in super::super) enum Watched {
    /// They may pass, and so may all further ones except this many at the end of the frame.
    Passes { unread: u64 },
    /// They have refused the message, and the client is sent this close.
    Closes(Vec<u8>),
}

impl Session {
    /// Forwards a frame whose last `unread` bytes have to be read first.
    pub(super) fn forward_watched(
        &mut self,
        key: LinkKey,
        unread: u64,
        incoming: &IncomingTransfer<'_>,
        cx: &mut Context<'_>,
        recorder: &mut Recorder<'_>,
    ) -> Result<usize, Halt> {
        let mut first = match self.forward(key, incoming, cx, recorder) {
            Ok(len) => Decision::replace(0, Vec::new(), len),
            Err(Halt::Decided(decision)) => *decision,
            Err(halt) => return Err(halt),
        };

        first.watched = unread;
        if let Some(FollowUp::SecondHalf(_, second)) = &mut first.then {
            second.watched = unread.min(second.forward);
            first.watched -= second.watched;
        }
        debug_assert!(first.watched <= first.forward, "only the head is changed");
        cx.shared.watched_link = Some(cx.link_id(key));
        Err(Halt::decided(first))
    }

    /// Reads the next bytes of such a frame.
    pub(in super::super) fn watch(
        &mut self,
        key: LinkKey,
        bytes: &[u8],
        cx: &mut Context<'_>,
        recorder: &mut Recorder<'_>,
    ) -> Watched {
        let (unread, ending) = self.links[key].search_watched(bytes, cx.guard, recorder);
        // If further frames follow, the next one is refused.
        let Some(delivery) = ending else {
            return Watched::Passes { unread };
        };
        let close = delivery.close();
        let (Some(close), Some((excess, _))) = (
            close,
            delivery.judge(cx.guard, Side::Client, HeldJobs::None),
        ) else {
            return Watched::Passes { unread };
        };

        let hints = Hints {
            escalation: Some(Escalation::WithinLastFrame),
            remedy: delivery.remedy(),
            ..Hints::default()
        };
        let address = self.links[key].address().map(str::as_bytes);
        let report = excess.to_refusal(Side::Client, Action::Close, address);
        let (link, reports) = (cx.link_id(key), &mut cx.shared.reports);
        reports.begin(link, report, hints, cx.guard, recorder);
        reports.finish(link, Precision::Exact, cx.guard, recorder);

        // The report has counted the message.
        cx.unfinished(Side::Client).abandon();
        match excess.is_denied() {
            true => Watched::Closes(close),
            false => Watched::Passes { unread: 0 },
        }
    }
}

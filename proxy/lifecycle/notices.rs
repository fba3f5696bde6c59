//! How a connection learns of new limits and of the shutdown.

use std::pin::Pin;
use std::task::{Context, Poll};

use tokio_util::sync::WaitForCancellationFutureOwned;

use super::{Lifecycle, ShutdownStage};

/// The notices that one connection has handled.
#[derive(Debug, Default)]
pub(crate) struct Notices {
    /// Their number, and what wakes the task for the next one; none before the first call.
    handled: Option<(u32, Pin<Box<WaitForCancellationFutureOwned>>)>,
}

impl Notices {
    /// The stage, at the first call and after each notice.
    #[inline]
    pub(crate) fn poll_next(
        &mut self,
        cx: &mut Context<'_>,
        lifecycle: &Lifecycle,
    ) -> Poll<ShutdownStage> {
        if self
            .handled
            .as_ref()
            .is_some_and(|(count, _)| *count == lifecycle.notices())
        {
            return Poll::Pending;
        }
        let (count, token) = lifecycle.next_notice();
        let mut next = Box::pin(token.cancelled_owned());
        self.handled = next.as_mut().poll(cx).is_pending().then_some((count, next));
        Poll::Ready(lifecycle.stage())
    }
}

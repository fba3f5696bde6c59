//! Items of earlier releases, so that programs that use them still compile and work.

use super::{NotedMessage, Traffic};

impl Traffic {
    /// The messages that were refused in the last hour, the newest first.
    #[deprecated = "it also lists the messages of a dry run; use `sizegate top --json`"]
    pub fn latest_refused(&self) -> Vec<NotedMessage> {
        Vec::from_iter(self.latest_oversized().into_iter().map(|it| it.0))
    }
}

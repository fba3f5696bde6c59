//! The content that a side is sending on a channel, and what happens to it.

use super::{DroppedGet, Nack, RefusedDelivery};

/// The content that a side is sending on a channel (AMQP 0-9-1 §4.2.6).
///
/// ```text
///          method             content header           body size bytes
/// None --------------> Header ---------------> Body ---------------------> None
///  |                     ^
///  | its header does not come right behind it
///  +------> Held --------+
/// ```
#[derive(Debug, Default)]
pub(crate) enum Content {
    /// There is none.
    #[default]
    None,
    /// The method has arrived, and its content header has not. There is no verdict yet.
    Held {
        /// The method frame.
        frame: Vec<u8>,
        /// Whether the method was forwarded all the same, because no message is ever refused.
        passes: bool,
    },
    /// There is a verdict, and the content header is next.
    Header(Fate),
    /// The body is next. This many bytes of it have not arrived; at least 1 between frames.
    Body(Fate, u64),
}

/// What happens to a content.
#[derive(Debug)]
pub(crate) enum Fate {
    /// It is forwarded.
    Passes {
        /// The size with which it counts as allowed after its last byte; none for a return, and for an excess in a
        /// dry run.
        uncounted: Option<u64>,
    },
    /// It is dropped, and these replies follow.
    Dropped(Box<Replies>),
}

/// The replies after the last byte of a dropped content.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Replies {
    /// To the client.
    pub(crate) client: Vec<u8>,
    /// To the client, on a channel with confirms.
    pub(crate) nack: Option<Nack>,
    /// To the broker: settles the delivery on the client's behalf.
    pub(crate) settles: Vec<u8>,
    /// The basic.get that the content answered. It is sent again.
    pub(crate) dropped_get: Option<DroppedGet>,
    /// The delivery, if `settles` has to wait for a commit.
    pub(crate) in_transaction: Option<RefusedDelivery>,
}

impl Content {
    /// Whether a message has begun that is not refused.
    pub(crate) fn may_arrive(&self) -> bool {
        match self {
            Self::None => false,
            Self::Held { .. } => true,
            Self::Header(fate) | Self::Body(fate, _) => matches!(fate, Fate::Passes { .. }),
        }
    }

    /// Whether a part of it has been forwarded and the rest has not arrived.
    pub(crate) fn passes(&self) -> bool {
        matches!(
            self,
            Self::Held { passes: true, .. }
                | Self::Header(Fate::Passes { .. })
                | Self::Body(Fate::Passes { .. }, _)
        )
    }

    #[inline]
    pub(crate) fn weight(&self) -> usize {
        match self {
            Self::Held { frame, .. } => frame.len(),
            Self::Header(Fate::Dropped(replies)) | Self::Body(Fate::Dropped(replies), _) => {
                let delivery = replies.in_transaction.as_ref();
                replies.client.len()
                    + replies.nack.as_ref().map_or(0, |it| it.why.text.len())
                    + replies.settles.len()
                    + delivery.map_or(0, |it| it.consumer.len() + it.why.text.len())
            }
            _ => 0,
        }
    }
}

//! How far a channel is closed, and the wait of sizegate's own close for earlier confirms.
//!
//! After a refusal, sizegate closes the channel towards the broker first, and waits for close-ok before it closes the
//! channel towards the client. Otherwise the client could open the same number again too early, and the broker would
//! close the connection. Until close-ok, the broker's frames are forwarded.

use std::time::{Duration, Instant};

use crate::contract::{PerSide, Side};
use crate::timer::Timer;

/// The progress of the closing of a channel.
///
/// ```text
///          close of a side                  all close-oks
/// Open ----------------------> Closing -----------------------------------> no channel
///  |                                                                            ^
///  | a message is refused with its channel: close to the broker                 |
///  v      close-ok of the broker: close to the client     close-ok of the client|
/// Refused --------------------------------> AwaitingCloseOk ------------------->+
///  |                                              ^
///  | close of the client                          | close-ok of the broker: close and close-ok to the client
///  +---------------------> Left ------------------+
/// ```
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) enum CloseState {
    /// The channel is open, or the broker has not answered channel.open yet.
    #[default]
    Open,
    /// A side has closed the channel. The value says which sides still have to send close-ok.
    Closing(PerSide<bool>),
    /// sizegate closes the channel towards the broker, after the content that the client is sending.
    Refused(Refused),
    /// sizegate closes the channel towards the broker, and the client has closed it too.
    Left(Refused),
    /// The broker has sent close-ok, and sizegate has closed the channel towards the client.
    AwaitingCloseOk,
}

/// Why sizegate closes a channel.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Refused {
    /// The reason as text.
    pub(crate) text: String,
    /// The class and the method that the message arrived with.
    pub(crate) failed: (u16, u16),
}

/// What follows from a close-ok.
pub(crate) enum CloseOk {
    /// It is forwarded, and the channel stays.
    Passes,
    /// It is forwarded, and the channel is gone.
    Completes,
    /// It answers sizegate's close, so the client is sent its close now. A client that has left also needs a close-ok.
    AnswersOurs { why: Refused, has_client_left: bool },
}

impl CloseState {
    #[inline]
    pub(crate) fn is_open(&self) -> bool {
        matches!(self, Self::Open)
    }

    /// Whether sizegate has closed the channel, and waits for the broker's close-ok.
    pub(crate) fn awaits_broker(&self) -> bool {
        matches!(self, Self::Refused(_) | Self::Left(_))
    }

    /// Records a close of a side that is forwarded.
    pub(crate) fn closed_by(&mut self, side: Side) {
        let mut owes = match self {
            Self::Closing(owes) => std::mem::take(owes),
            _ => PerSide::default(),
        };
        *owes.of_mut(side.other()) = true;
        *self = Self::Closing(owes);
    }

    /// Records a close-ok of a side.
    pub(crate) fn close_ok(&mut self, from: Side) -> CloseOk {
        let has_client_left = matches!(self, Self::Left(_));
        match self {
            Self::Open | Self::AwaitingCloseOk => CloseOk::Passes,
            Self::Closing(owes) => {
                *owes.of_mut(from) = false;
                match owes.client || owes.broker {
                    true => CloseOk::Passes,
                    false => CloseOk::Completes,
                }
            }
            Self::Refused(why) | Self::Left(why) => {
                let why = why.clone();
                *self = Self::AwaitingCloseOk;
                CloseOk::AnswersOurs {
                    why,
                    has_client_left,
                }
            }
        }
    }
}

/// Whether sizegate's close waits until the broker has confirmed the earlier publishes.
///
/// RabbitMQ confirms nothing after a close. Its own limit closes the channel after the large body, by when it has
/// mostly confirmed the earlier publishes. sizegate knows the size sooner, so it has to wait for them. Otherwise their
/// sender would take stored messages for failed ones, and send them again.
///
/// ```text
///      sizegate closes a channel with unconfirmed publishes
/// None ----------------------------------------------------> Waiting
///  ^                                                            |
///  +---- all are confirmed, a side closes, or the time is over -+
/// ```
#[derive(Debug, Default)]
pub(crate) enum ConfirmWait {
    #[default]
    None,
    Waiting(Timer),
}

impl ConfirmWait {
    /// A healthy broker confirms within milliseconds. One that is blocked would never let the sender learn of the
    /// refusal.
    pub(crate) const MAX: Duration = Duration::from_secs(2);

    pub(crate) fn begin(&mut self) {
        *self = Self::Waiting(Timer::default());
    }

    pub(crate) fn end(&mut self) {
        *self = Self::None;
    }

    #[inline]
    pub(crate) fn is_waiting(&self) -> bool {
        matches!(self, Self::Waiting(_))
    }

    pub(crate) fn next_tick(&mut self, now: Instant) -> Option<Instant> {
        match self {
            Self::Waiting(timer) => timer.set(Some(Self::MAX), now),
            Self::None => None,
        }
    }

    pub(crate) fn is_over(&mut self, now: Instant) -> bool {
        match self {
            Self::Waiting(timer) => timer.is_over(now),
            Self::None => false,
        }
    }
}

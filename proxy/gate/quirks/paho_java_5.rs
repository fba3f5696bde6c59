//! Finds the clients that take the advertised limit for their own.
//!
//! The Maximum Packet Size in a CONNACK limits what the client sends. Paho Java 5 applies it to what it receives, and
//! closes its socket at a longer delivery. With a session, that repeats at each reconnect. So if a client leaves right
//! after such a delivery, sizegate warns. If the client has an id, it is advertised no limit from then on. Its limits
//! still apply.

use std::time::{Duration, Instant};

use parsers::mqtt::QoS;

use crate::contract::Notice;
use crate::timer::Timer;

/// The first delivery over the advertised limit, until the client shows that it has read it.
#[derive(Debug)]
pub(crate) struct LongDelivery {
    size: u64,
    advertised: u64,
    /// The acknowledgement with this identifier shows that. At QoS 0 there is none.
    id: Option<u16>,
    timer: Timer,
}

impl LongDelivery {
    pub(crate) fn new(size: usize, advertised: usize, qos: QoS) -> Self {
        let id = match qos {
            QoS::AtMostOnce => None,
            QoS::AtLeastOnce(id) | QoS::ExactlyOnce(id) => Some(id),
        };
        Self {
            size: size as u64,
            advertised: advertised as u64,
            id,
            timer: Timer::default(),
        }
    }

    pub(crate) fn is_acknowledged_by(&self, id: u16) -> bool {
        self.id == Some(id)
    }

    pub(crate) fn next_tick(&mut self, now: Instant) -> Option<Instant> {
        self.timer
            .set(self.id.is_none().then_some(MAX_REACTION), now)
    }

    /// Whether the client has stayed for so long that it must have read a delivery at QoS 0.
    pub(crate) fn is_survived(&mut self, now: Instant) -> bool {
        self.timer.is_over(now)
    }

    /// The notice about a client that has left at this delivery.
    pub(crate) fn notice(&self, is_remembered: bool) -> Notice {
        Notice::LeftAtDelivery {
            size: self.size,
            advertised: self.advertised,
            is_remembered,
        }
    }
}

/// Paho leaves as soon as it has read the fixed header.
const MAX_REACTION: Duration = Duration::from_secs(2);

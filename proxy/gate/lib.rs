//! Decides what happens to each byte of a connection. Bytes go in, and [`Step`]s come out.
//!
//! A gate has no socket, no task and no clock. Its caller reads the bytes, asks for a step, and carries it out.
//!
//! # The way of one PUBLISH
//!
//! ```
//! use std::sync::Arc;
//!
//! use gate::policy::{ByteSize, Limit, Mode, OnOversize, Policy};
//! use gate::protocols::{Opening, PROTOCOLS, Recognition, Settings};
//! use gate::{Hints, Meter, Observer, Recorder, Refusal, Side, SocketFacts, Step};
//! # use gate::{ControlExcess, NotAccepted, TableGrowth};
//! # use gate::policy::{Direction, JudgedMessage};
//!
//! // An observer gets what the caller needs for its log. Its other methods are left out here.
//! struct Refusals(Vec<Refusal>);
//! impl Observer for Refusals {
//!     fn over_limit(&mut self, refusal: Refusal, _: Hints) {
//!         self.0.push(refusal);
//!     }
//! #   fn observe(&mut self, _: &JudgedMessage<'_>) -> u64 { 0 }
//! #   fn dropped_after_detach(&mut self, _: Direction, _: Option<&str>) {}
//! #   fn sent_after_close(&mut self, _: Option<&str>) {}
//! #   fn not_accepted(&mut self, _: NotAccepted) {}
//! #   fn control_over_limit(&mut self, _: ControlExcess) {}
//! #   fn has_room_for(&mut self, _: TableGrowth) -> bool { true }
//! }
//!
//! let limit = || Limit::new(ByteSize(100), "--max-message-size");
//! let policy = Policy::new(limit(), limit(), OnOversize::Reject, Mode::Enforce);
//! let settings = &Arc::new(Settings::new(policy));
//! let opening = Opening { settings, peer: [192, 0, 2, 1].into(), server_name: None, subject: None };
//!
//! // The first bytes show the protocol: this is a CONNECT of MQTT 5.
//! let connect = b"\x10\x0E\0\x04MQTT\x05\x02\0\0\0\0\x01c";
//! let mqtt = PROTOCOLS.iter().find(|protocol| (protocol.recognise)(connect) == Recognition::Ours);
//! let mut gate = (mqtt.expect("a protocol").open)(&opening, SocketFacts::default());
//! let (mut meter, mut refusals, mut inject) = (Meter::default(), Refusals(Vec::new()), Vec::new());
//! let mut recorder = Recorder::new(&mut meter, &mut refusals);
//! let mut step = |from, input: &[u8]| gate.step(from, input, &mut recorder, &mut inject);
//!
//! // The login passes unchanged. From now on, the gate knows the client and its limit.
//! assert_eq!(step(Side::Client, connect), Step::Forward(16));
//! assert_eq!(step(Side::Broker, b"\x20\x03\0\0\0"), Step::Forward(5));
//!
//! // A PUBLISH of 128 bytes begins, with QoS 1. Its head is enough for the verdict.
//! assert_eq!(step(Side::Client, b"\x32\x7E\0\x01t\0\x01\0"), Step::Withhold(8));
//! // The payload is dropped as it arrives, so no message is ever held in memory.
//! assert_eq!(step(Side::Client, &[0; 120]), Step::Withhold(120));
//! assert_eq!(step(Side::Client, &[]), Step::More(2), "the fixed header of the next packet");
//!
//! // Only now is the sender answered. The answer joins the stream from the broker, between two of its packets.
//! assert_eq!(step(Side::Broker, &[]), Step::Inject);
//! assert_eq!((inject[0], inject[4]), (0x40, 0x97), "a PUBACK with the code for an exceeded quota");
//! assert!(matches!(&refusals.0[..], [refusal] if refusal.size == 128));
//! ```
//!
//! # Where to read on
//!
//! [`Gate`] defines the calls and their order, [`protocols`] finds the messages in the bytes and writes the answers, and [`policy`]
//! finds the limit of a message. The crate serves only sizegate, so any release may change its interface beyond this example.

mod contract;
mod guard;
mod hash;
pub mod protocols;
mod quirks;
mod settings;
mod text;
mod timer;
mod walk;

pub use policy;

pub use self::contract::*;
pub use self::guard::token::find_signature;
pub use self::settings::SharedSettings;

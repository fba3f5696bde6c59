//! Runs a generated conversation through a gate several times, cut in different ways.
//!
//! The first bytes of the input choose the configuration and the handshake, the other bytes the
//! rest of the conversation. This module checks the laws of a gate; the modules for the protocols
//! generate the frames.

mod addresses;
mod amqp091;
mod amqp10;
#[allow(
    dead_code,
    unused_imports,
    reason = "a test of a gate uses other parts of it"
)]
#[path = "../../../../proxy/gate/protocols/tests/support/harness.rs"]
mod harness;
mod laws;
mod mqtt;
mod scene;
mod terms;

use std::sync::LazyLock;

// Imports for the harness.
use gate::{
    ControlExcess, Ending, Gate, GateEvent, Hints, LoginOutcome, LoginReport, Meter, NotAccepted,
    Notice, Observer, Recorder, Refusal, Retry, Side, Step, TableGrowth,
};
use policy::{Direction, JudgedMessage, Load, RuleLabel};

use super::script::Script;
use laws::Dialect;

/// How much time an input gets. The laws are the same.
#[derive(Clone, Copy, Debug)]
pub enum Depth {
    /// The conversation is short, and each frame is cut in a few places that depend on the input. That finds more paths.
    Quick,
    /// The conversation may be long enough to fill a table, and is cut after each byte.
    Thorough,
}

impl Depth {
    /// The depth of a fuzzer: thorough if the variable `THOROUGH` is set.
    #[allow(dead_code, reason = "the replay of the tests names its depths")]
    pub fn of_fuzzer() -> Self {
        static IS_THOROUGH: LazyLock<bool> =
            LazyLock::new(|| std::env::var_os("THOROUGH").is_some());
        if *IS_THOROUGH {
            Self::Thorough
        } else {
            Self::Quick
        }
    }

    /// The bytes after which a conversation ends.
    fn max_len(self) -> usize {
        match self {
            Self::Quick => 3 << 10,
            Self::Thorough => 64 << 10,
        }
    }
}

/// Fuzzes the MQTT gate, between a client and a broker.
pub fn mqtt_gate(octets: &[u8], depth: Depth) {
    laws::hold(&mqtt::DIALECT, depth, octets);
}

/// Fuzzes the AMQP 1.0 gate, between a client and a broker.
pub fn amqp10_gate(octets: &[u8], depth: Depth) {
    laws::hold(&amqp10::DIALECT, depth, octets);
}

/// Fuzzes the AMQP 0-9-1 gate, between a client and a broker.
pub fn amqp091_gate(octets: &[u8], depth: Depth) {
    laws::hold(&amqp091::DIALECT, depth, octets);
}

/// Both peers of a gate.
const SIDES: [Side; 2] = [Side::Client, Side::Broker];

//! Runs a generated conversation through a gate several times, cut in different ways.
//!
//! The first bytes of the input choose the configuration and the handshake, the other bytes the
//! rest of the conversation. This module checks the laws of a gate; the modules for the protocols
//! generate the frames.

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

// Imports for the harness.
use gate::{
    ControlExcess, Ending, Gate, GateEvent, Hints, LoginOutcome, LoginReport, Meter, NotAccepted,
    Notice, Observer, Recorder, Refusal, Retry, Side, Step, TableGrowth,
};
use policy::{Direction, JudgedMessage, Load, RuleLabel};

use super::script::Script;
use laws::Dialect;

/// Fuzzes the MQTT gate, between a client and a broker.
pub fn mqtt_gate(octets: &[u8]) {
    laws::hold(&mqtt::DIALECT, octets);
}

/// Fuzzes the AMQP 1.0 gate, between a client and a broker.
pub fn amqp10_gate(octets: &[u8]) {
    laws::hold(&amqp10::DIALECT, octets);
}

/// Fuzzes the AMQP 0-9-1 gate, between a client and a broker.
pub fn amqp091_gate(octets: &[u8]) {
    laws::hold(&amqp091::DIALECT, octets);
}

/// Both peers of a gate.
const SIDES: [Side; 2] = [Side::Client, Side::Broker];

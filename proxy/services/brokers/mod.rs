//! What is known about each broker. Failover, `/brokerz` and the operator's tools rest on it.
//!
//! The relay and the probes in `upstream` report what they find. This module opens no connection itself.

mod cuts;
mod health;
mod limits;
mod rule_use;
mod silence;
#[cfg(test)]
mod tests;

pub(crate) use cuts::RepeatedCut;
pub(crate) use health::{Attendance, BrokerState, BrokerStates, Outage};
pub(crate) use limits::{Conflict, protocol_of};
pub(crate) use rule_use::RuleUse;

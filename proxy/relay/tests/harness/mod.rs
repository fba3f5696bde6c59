//! Scripted peers and stand-ins, which the tests beside this folder share.

pub(super) mod fixed_gate;
pub(super) mod protocols;
pub(super) mod runner;
pub(super) mod script;

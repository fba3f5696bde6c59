//! What the operator has chosen. It may use `services` and everything below that.
//!
//! `cli` reads what was typed, on the command line and in the limits file. `config` checks what it means, and has the
//! errors and the warnings. So `config` may use `cli`, but not the reverse.

pub(crate) mod cli;
pub(crate) mod config;

//! The program's sockets, before any message passes. It may use `settings` and everything below that.
//!
//! `listen` accepts clients, and handles their PROXY header, TLS and WebSocket. `upstream` connects to brokers, and probes
//! them. `admin` answers health checks and serves the metrics.

pub(crate) mod admin;
pub(crate) mod listen;
pub(crate) mod upstream;

//! The tables of clients and users, and the parts of their rows.

mod client_counters;
pub(super) mod clients;
mod departed;
mod lightest;
pub(super) mod logins;
pub(super) mod peaks;
pub(super) mod row_history;
pub(super) mod user_counters;
pub(super) mod users;
pub(super) mod weight;

//! A connection before its broker has answered.

mod detection;
mod greetings;
mod order;
mod outage;
mod storms;
mod unidentified;

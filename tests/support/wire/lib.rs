//! Packets and frames as bytes, written without code of the product.
//!
//! This crate has no dependencies, so that counting instructions needs no release build of a TLS library.

#![allow(
    clippy::indexing_slicing,
    clippy::unwrap_used,
    reason = "a test must fail on unexpected results"
)]
#![allow(missing_docs, reason = "only the tests use this crate")]

pub mod amqp091;
pub mod amqp10;
pub mod mqtt;
pub mod websocket;

//! Recognizes particular libraries and brokers. `README.md` in this folder lists all recognitions.
//!
//! A peer can announce anything. So a recognition never decides whether a message passes, only how sizegate answers.

pub(crate) mod brokers;
pub(crate) mod emqx;
pub(crate) mod libraries;
pub(crate) mod mosquitto;
pub(crate) mod paho_java_3;
pub(crate) mod rabbitmq;

//! Real brokers, client programs and network namespaces, in addition to the scripted peers.

mod driver;
mod mosquitto;
pub mod network;
mod other_brokers;
mod program;
mod prometheus;
mod quorum_queue;
mod rabbitmq;
mod round_trip;
mod spring_boot;
mod valve;

pub use ::support::*;
pub use driver::{Driver, JAVA};
pub use mosquitto::Mosquitto;
pub use other_brokers::OtherBroker;
pub use program::{Output, Running, installed, interpreted, python, stock_client};
pub use prometheus::Prometheus;
pub use quorum_queue::QuorumQueue;
pub use rabbitmq::{RabbitMq, Release};
pub use round_trip::{AfterRefusal, RoundTrip};
pub use spring_boot::SpringBoot;
pub use valve::Valve;

//! Client programs and network namespaces, in addition to the scripted peers and real brokers of `tests/support`.

mod driver;
pub mod network;
mod program;
mod prometheus;
mod quorum_queue;
mod round_trip;
mod spring_boot;
mod valve;

pub use ::support::brokers::{Mosquitto, OtherBroker, RabbitMq, Release};
pub use ::support::*;
pub use driver::Driver;
pub use program::{Output, Running, interpreted, python, stock_client};
pub use prometheus::Prometheus;
pub use quorum_queue::QuorumQueue;
pub use round_trip::{AfterRefusal, RoundTrip};
pub use spring_boot::SpringBoot;
pub use valve::Valve;

//! MQTT 3.1, 3.1.1 and 5.0: reads fixed headers, CONNECT and the head of a PUBLISH, and encodes
//! sizegate's own packets.
//!
//! Only the values that a size limit needs are read, and the boundaries between fields and
//! packets. Everything else is for the receiver to check.

mod connack;
mod connect;
mod control;
mod encode;
mod fault;
mod fields;
mod fixed_header;
mod properties;
mod publish;
mod reason;
mod straight;
#[cfg(test)]
mod tests;

pub use connack::{
    assigned_client_id, has_shared_subscriptions, maximum_packet_size, server_keep_alive,
    server_reference, with_maximum_packet_size,
};
pub use connect::{
    Connect, ConnectStart, Credentials, Version, Will, check_connect, connect, connect_start,
};
pub use control::ControlFields;
pub use encode::{
    Acknowledgement, acknowledgement, connack, disconnect, publish_head, without_surplus,
};
pub use fault::Fault;
pub use fixed_header::{FixedHeader, PacketType, fixed_header, packet_len};
pub use publish::{Publish, PublishProperties, QoS, next_properties, publish, publish_properties};
pub use reason::reason_name;
pub use straight::{CommonPublish, common_publish};

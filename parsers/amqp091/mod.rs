//! AMQP 0-9-1, and the parts of 0-9 and 0-8 that are the same: reads protocol headers, frames,
//! methods and content headers, and encodes sizegate's own frames.
//!
//! Only the parts of the grammar that a size limit needs are parsed: frame boundaries, methods,
//! content sizes, and the arguments that assign a content to a channel, a consumer and an address.
//! The body of a content is never read, and of its properties only the lengths and the headers table. The gate
//! tracks the state of channels and decides which frames are legal.

mod basic;
mod blocked;
mod connection;
mod content_header;
pub mod encode;
mod fault;
mod fields;
mod frame_header;
mod identity;
mod layout;
mod mark;
mod message;
mod method;
mod protocol_header;
mod qos;
mod queue;
mod table;
#[cfg(test)]
mod tests;

pub use basic::{Ack, Cancel, Consume, ConsumerTag, Deliver, Get, GetOk, Publish, Reject, Return};
pub use blocked::{CONNECTION_BLOCKED, CONNECTION_UNBLOCKED, blocked_reason};
pub use connection::{Close, ConnectionOpen, StartOk, Tune};
pub use content_header::{
    ContentHeader, content_header, copies, headers, may_hide_copies, message_ids,
};
pub use fault::{Fault, Malformed};
pub use frame_header::{Channel, FRAME_END, FrameHeader, FrameType, frame_header};
pub use identity::{Mechanism, identity};
pub use layout::{FrameFields, check_fields, properties_fit};
pub use mark::with_header;
pub use message::{Common, CommonMethod, common_content};
pub use method::{Method, MethodId, method};
pub use protocol_header::{ProtocolHeader, Version, protocol_header};
pub use qos::{BASIC_QOS, QosScope, basic_qos};
pub use queue::{QUEUE_DECLARE, QUEUE_DECLARE_OK, TemporaryQueue, declared_queue, temporary_queue};
pub use table::Table;

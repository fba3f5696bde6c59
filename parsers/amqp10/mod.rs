//! AMQP 1.0: reads protocol headers, frames, performatives and SASL frames, and encodes sizegate's
//! own frames.
//!
//! Only the parts of the grammar that a size limit needs are parsed: frame boundaries,
//! performatives, the offset of the payload, and the fields that assign a transfer to a link and a
//! session. In the payload, only the size of the message, its addresses, its ids and its
//! message-annotations are read. The gate tracks the state of links and sessions, and decides which
//! performatives are legal.

mod annotations;
mod attach;
mod connection;
mod descriptor;
mod disposition;
pub mod encode;
mod error;
mod fault;
mod fields;
mod flow;
mod frame_header;
pub(crate) mod identity;
mod list;
mod message;
mod nested;
mod patch;
mod performative;
mod protocol_header;
mod redirect;
mod sasl;
mod scalar;
mod sections;
mod size;
mod state;
mod terminus;
#[cfg(test)]
mod tests;
mod transaction;
mod transfer;
mod value;
mod whole;

pub use annotations::{Annotations, Edit, annotation_text, annotations};
pub use attach::{Attach, Detach, Presence, ReceiverSettleMode, Role, SenderSettleMode};
pub use connection::{Begin, Close, End, Open};
pub use descriptor::Descriptor;
pub use disposition::Disposition;
pub use error::{AmqpError, InfoValue, condition};
pub use fault::{Fault, Malformed};
pub use flow::{FLOW_PROPERTIES, Flow, flow_properties};
pub use frame_header::{Channel, FrameHeader, FrameType, Handle, frame_header};
pub use identity::{Mechanism, authorization_identity, identity};
pub use message::{AddressField, Destination, MAX_ADDRESS_LEN, first_destination, message_ids};
pub use nested::Reading;
pub use patch::Change;
pub use performative::{Fields, Performative, performative};
pub use protocol_header::{Protocol, ProtocolHeader, protocol_header};
pub use redirect::other_addresses;
pub use sasl::{SaslInit, SaslMechanisms, SaslOutcome};
pub use scalar::Scalar;
pub use sections::SectionWalk;
pub use size::{MAX_DATA_HEAD, envelope_len, message_size, size_before_body};
pub use state::{DeliveryState, Outcome, delivery_state, rejection, undeliverable_state};
pub use terminus::Terminus;
pub use transaction::{TransactionRequest, declared_id, transaction_request};
pub use transfer::{Transfer, common_transfer};
pub use whole::{WholeDelivery, whole_delivery};

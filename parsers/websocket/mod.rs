//! The frames of a WebSocket server (RFC 6455 §5).
//!
//! The payloads of binary frames are one stream of bytes, wherever the frames begin and end. A
//! [`Deframer`] takes this stream out of a client's frames, and a [`Framer`] puts it into the server's.
//! Each keeps its position in the current frame, but no part of the stream.

mod close;
mod deframer;
mod framer;
mod header;
mod packets;
#[cfg(test)]
mod tests;

pub use close::{End, Fault};
pub use deframer::Deframer;
pub use framer::Framer;

//! The path `sizegate::gate` of earlier releases. Each folder keeps its own earlier names in a file like this one.

/// The interface between the relay and the protocols, from the crate `sizegate-gate`.
pub mod gate {
    pub use ::gate::protocols::Opaque;
    pub use ::gate::*;
}

//! The tables of the largest messages, from which `suggest` and `plan` judge limits.

pub(super) mod class;
pub(super) mod classes;
pub(super) mod earlier;
pub(super) mod messages;
pub(crate) mod replay;
pub(super) mod rule_sizes;
pub(crate) mod shape;

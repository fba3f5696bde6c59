//! What an operator configures: rules, their selectors, limits and actions.
//!
//! `limit_spec` and `size` parse the text of a flag into a `rule`, and `spec` collects all rules. `subject` defines
//! what a rule can depend on. Nothing here looks at a client or a message.

pub(super) mod action;
pub(super) mod kind;
pub(crate) mod limit;
pub(super) mod limit_spec;
pub(crate) mod name;
pub(super) mod rule;
pub(super) mod size;
pub(super) mod spec;
pub(crate) mod subject;

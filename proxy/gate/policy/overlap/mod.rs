//! Compares rules with each other instead of with messages.
//!
//! `patterns`, `paths` and `addresses` find the names that two patterns share, and `extent` the messages that two
//! rules share. `list` finds the rules of a list that decide on the messages of another rule.
//! Three users build on these:
//!
//! | module | question |
//! | --- | --- |
//! | `union` | Which rules permit what any of several files permits? |
//! | `guards` | Which rules keep a new rule from outranking those in force? |
//! | `lifted` | Which rates and connection limits take clients out of a shared allowance? |
//!
//! `trial` checks a union without any of this. It asks the real matcher about the examples from `messages`.

mod addresses;
mod ends;
mod extent;
mod guards;
mod keys;
mod lifted;
mod list;
mod messages;
mod order;
mod paths;
mod patterns;
mod trial;
mod union;

pub use guards::{GuardRule, RulesInForce};
pub use lifted::lifted_quotas;
pub use trial::{Difference, Effect, RuleList, differences};
pub use union::{Origin, Surplus, UnitedRule, unite, united};

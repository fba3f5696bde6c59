//! Unites several lists of size rules, for `sizegate suggest --merge`. The program's `tools/merge` reads and writes
//! the files.
//!
//! `union` finds the rules that permit what any of the lists permits, with the help of `overlap` and `order`.
//!
//! `trial` checks the result without comparing patterns. It asks the real matcher about one example of each kind of
//! message (`messages`). `examples` invents the names in these messages with an `automaton`.
//!
//! A merged rule is marked as inexact in these cases:
//!
//! - No pattern describes an overlap, as for `user:CN=a` and `user:OU=b`, or too many rules have been added.
//! - A pattern matches more than it seems to. `address:shop` also applies to the key `shop.eu` of `amq.topic`.
//! - An address has two readings.
//! - An MQTT client has two possible vhosts, which `--mqtt-vhost username` prevents.
//!
//! The trial gives up at a few hundred address rules. It skips spellings that are too rare to justify the code: two
//! addresses (`ADDRESS::QUEUE`), MQTT users with a colon unless a rule names one, queues such as `exchanges/a`, and
//! topics such as `/exchanges/shop/orders`.

mod automaton;
mod examples;
mod messages;
mod order;
#[cfg(test)]
mod tests;
mod trial;
mod union;

pub use trial::{Difference, Effect, RuleList, differences};
pub use union::{Origin, Surplus, UnitedRule, united};

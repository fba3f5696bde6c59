//! `sizegate suggest`: the limits file in force, fitted to the traffic seen so far.
//!
//! | module | job |
//! | --- | --- |
//! | `patterns` | finds the addresses that belong together |
//! | `observations` | finds the pattern and the rules in force for each size class |
//! | `outliers` | finds the senders that are far above the others there |
//! | `selectors` | chooses the selectors of a new rule |
//! | `wishes` | chooses the large messages to permit, and the kind of limit for each |
//! | `revision` | decides which limits change, with the help of a `trial` of the new rules |
//! | `ceilings` | keeps these within the broker's own limit |
//! | `proposals` | finds rules for the messages that the revision refuses, for the operator to decide on |
//! | `file` | writes all this into the limits file |
//! | `summary` | lists the changed limits for standard error |

mod ceilings;
mod file;
mod observations;
mod outliers;
mod patterns;
mod proposals;
mod revision;
mod selectors;
mod summary;
#[cfg(test)]
mod tests;
mod trial;
mod wishes;

pub(super) use self::file::{Suggested, suggest};

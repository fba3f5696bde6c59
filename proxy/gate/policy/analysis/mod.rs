//! Reasons about rules, for warnings, `explain`, `suggest` and its merge. No verdict depends on this folder, and the
//! rest of `policy` only passes these items on. A reader who follows a message can skip it.
//!
//! | folder | job |
//! | --- | --- |
//! | `inspect` | explains and lists rules, and finds mistakes in them |
//! | `overlap` | compares rules with each other |
//! | `merge` | unites several lists of rules |

mod inspect;
mod merge;
mod overlap;

pub use inspect::explain::{
    Choice, Explanation, Question, Relevance, explain_action, explain_quotas,
};
pub use inspect::mistakes::mistake;
pub use inspect::shadows::{shadowed_client_rules, shadowed_ids};
pub use merge::{Difference, Effect, Origin, RuleList, Surplus, UnitedRule, differences, united};
pub use overlap::{KeeperRule, RulesInForce, lifted_quotas};

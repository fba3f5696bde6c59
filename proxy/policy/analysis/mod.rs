//! Reasons about rules, for warnings, `explain`, `plan`, `suggest` and its merge. No verdict depends on this folder, and the
//! rest of `policy` only passes these items on. A reader who follows a message can skip it.
//!
//! | folder | job |
//! | --- | --- |
//! | `inspect` | explains and lists rules, finds mistakes in them, and tries the selectors of a search |
//! | `overlap` | compares rules with each other |
//! | `change` | finds where new limits are lower, also for messages whose names are not all known |
//! | `merge` | unites several lists of rules |

mod change;
mod inspect;
mod merge;
mod overlap;

pub use change::{Comparison, Lowering, PartlyKnown, RuleReach};
pub use inspect::explain::{
    Choice, Explanation, Question, WhyNot, explain_action, explain_excess, explain_quotas,
};
pub use inspect::mistakes::mistake;
pub use inspect::selection::{NotedNames, Selection, fold_case};
pub use inspect::shadows::{ShadowedRule, shadowed_ids, shadowed_rules};
pub use merge::{Difference, Effect, Origin, RuleList, Surplus, UnitedRule, differences, united};
pub use overlap::{KeeperRule, RulesInForce, lifted_quotas};

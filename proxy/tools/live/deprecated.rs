//! Items of earlier releases, so that programs that use them still compile and work.

use super::facts::{LiveFacts, Question};
use crate::tools::shared::collect::Suggestion;

impl LiveFacts {
    /// The facts as JSON.
    #[deprecated = "use `sizegate top --json`"]
    pub async fn into_json(self) -> String {
        self.answer(Question::Report(Suggestion::Included)).await
    }
}

//! Items of earlier releases, so that programs that use them still compile and work.

use super::collect::Suggestion;
use super::report::LiveFacts;

impl LiveFacts {
    /// The facts as JSON.
    #[deprecated = "use `sizegate top --json`"]
    pub async fn into_json(self) -> String {
        self.json(Suggestion::Included).await
    }
}

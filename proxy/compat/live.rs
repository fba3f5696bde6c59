//! The released ways to serve the page and the socket of `sizegate top`.

use std::os::unix::net::UnixListener;
use std::sync::Arc;

use gate::protocols::Settings;
use tokio::net::TcpListener;

use crate::compat::telemetry::Metrics;
use crate::tools::live::facts::{Facts, LiveQuestion};
use crate::tools::live::socket;
use crate::tools::top::page;
use crate::tools::{Suggestion, report};

/// Where the facts come from. The settings may be those of the start.
#[derive(Clone, Debug)]
pub struct LiveFacts {
    pub metrics: Arc<Metrics>,
    pub settings: Arc<Settings>,
    pub listen: Vec<String>,
}

impl LiveFacts {
    fn resolve(&self) -> Facts {
        Facts {
            services: Arc::new(self.metrics.with_settings(&self.settings)),
            listen: self.listen.clone(),
        }
    }

    /// The facts of this moment.
    pub fn report(&self) -> report::LiveReport {
        self.resolve().full_report(Suggestion::Omitted).report
    }

    #[deprecated = "use `sizegate top --json`"]
    pub async fn into_json(self) -> String {
        let question = LiveQuestion::Report(Suggestion::Included);
        self.resolve()
            .answer(question)
            .await
            .expect("a thread can start")
    }
}

/// Sends the facts to each caller that is this user or root, until the task ends.
pub async fn serve_socket(listener: UnixListener, user: u32, facts: LiveFacts) {
    socket::serve_site(listener, user, facts.resolve(), None).await;
}

/// Serves the page until the task ends.
pub async fn serve_page(listener: TcpListener, facts: LiveFacts) {
    page::serve_facts(listener, facts.resolve()).await;
}

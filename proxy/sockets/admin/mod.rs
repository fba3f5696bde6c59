//! The admin port: health probes and metrics.

pub(crate) mod http;
mod pieces;
#[cfg(test)]
mod tests;

use std::sync::Arc;

use hyper::body::Incoming;
use hyper::header::HOST;
use hyper::{Method, Request, Response, StatusCode};
use tokio::net::TcpListener;

use self::http::{Body, found, method_not_allowed, text};
use crate::services::Services;
use crate::services::blocking::run_blocking;
use crate::sockets::upstream::BrokerProbes;

/// The state behind the answers.
#[derive(Clone, Debug)]
pub(crate) struct AdminPort {
    pub(crate) services: Arc<Services>,
    pub(crate) brokers: Arc<BrokerProbes>,
}

impl AdminPort {
    /// Answers requests until the task ends.
    pub(crate) async fn serve(self, listener: TcpListener) {
        let is_private =
            (listener.local_addr()).is_ok_and(|it| it.ip().to_canonical().is_loopback());
        let respond = move |request| self.clone().respond(request, is_private);
        http::serve(listener, |it| it.uri().path() != "/metrics", respond).await;
    }

    /// A private port is one on loopback. Others are asked under the names of their hosts and services.
    async fn respond(self, request: Request<Incoming>, is_private: bool) -> Response<Body> {
        let reads = matches!(*request.method(), Method::GET | Method::HEAD);
        // HAProxy's checks use OPTIONS and the path `/` by default.
        let checks = request.method() == Method::OPTIONS;
        let path = match request.uri().path() {
            "/" if checks => "/brokerz",
            path => path,
        };

        // No browser omits the header.
        let is_foreign = (request.headers().get(HOST)).is_some_and(|it| !http::is_address(it));

        match path {
            "/metrics" if is_private && is_foreign => text(
                StatusCode::FORBIDDEN,
                "request the metrics by the IP address of this port, or as localhost",
            ),
            "/metrics" if reads => {
                // This thread also serves clients, and many rules or descriptors take their time.
                let services = Arc::clone(&self.services);
                let rendered = run_blocking(move || services.render()).await;
                // The metrics matter most when no thread can start, because they show the failed reloads.
                found(
                    METRICS_TYPE,
                    rendered.unwrap_or_else(|_| self.services.render()),
                )
            }
            "/metrics" => method_not_allowed("GET, HEAD"),
            "/livez" | "/healthz" | "/readyz" | "/brokerz" if !reads && !checks => {
                method_not_allowed("GET, HEAD, OPTIONS")
            }
            "/livez" | "/healthz" => text(StatusCode::OK, "ok"),
            "/readyz" | "/brokerz" if self.services.lifecycle.is_draining() => {
                text(StatusCode::SERVICE_UNAVAILABLE, "draining")
            }
            "/readyz" => text(StatusCode::OK, "ready"),
            "/brokerz" if self.brokers.are_reachable().await => text(StatusCode::OK, "ok"),
            "/brokerz" => text(StatusCode::SERVICE_UNAVAILABLE, "broker unreachable"),
            _ => text(StatusCode::NOT_FOUND, "not found"),
        }
    }
}

/// The media type of Prometheus' text format.
const METRICS_TYPE: &str = "text/plain; version=0.0.4";

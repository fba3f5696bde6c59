//! Small HTTP/1.1 answers for probes, scrapers and browsers.
//!
//! A server accepts one request per connection. Requests share a thread with the clients' traffic, so their
//! number, duration and size are limited.

use std::collections::VecDeque;
use std::convert::Infallible;
use std::net::{IpAddr, Ipv6Addr};
use std::pin::pin;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;

use http_body_util::{Either, Full};
use hyper::body::{Bytes, Incoming};
use hyper::header::{ALLOW, CONTENT_TYPE, HeaderValue};
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{Request, Response, StatusCode};
use hyper_util::rt::{TokioIo, TokioTimer};
use socket2::SockRef;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpListener;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::task::AbortHandle;
use tokio::time::{sleep, timeout};
use tokio_util::io::InspectWriter;
use tracing::{debug, warn};

use super::pieces::Pieces;
use crate::sockets::listen::{Rejection, read_proxy_header};

pub(crate) type Body = Either<Full<Bytes>, Pieces>;

/// The place of a connection among the open requests. It is empty until the request has arrived, and for a probe.
type Place = OnceLock<OwnedSemaphorePermit>;

/// Answers requests until the task ends. A probe is answered however many others are open.
pub(crate) async fn serve<F>(
    listener: TcpListener,
    is_probe: fn(&Request<Incoming>) -> bool,
    respond: impl Fn(Request<Incoming>) -> F + Clone + Send + Sync + 'static,
) where
    F: Future<Output = Response<Body>> + Send + 'static,
{
    let places = Arc::new(Semaphore::new(MAX_REQUESTS));
    let mut placeless = VecDeque::<(Weak<Place>, AbortHandle)>::new();
    loop {
        match listener.accept().await {
            Ok((mut stream, _)) => {
                placeless.retain(|(place, _)| place.upgrade().is_some_and(|it| it.get().is_none()));
                if placeless.len() == MAX_SILENT
                    && let Some((_, oldest)) = placeless.pop_front()
                {
                    oldest.abort();
                }
                // The kernel would take megabytes for a reader that stalls.
                _ = SockRef::from(&stream).set_tcp_notsent_lowat(MAX_UNSENT);

                let (respond, places) = (respond.clone(), Arc::clone(&places));
                let place = Arc::new(Place::new());
                let known = Arc::downgrade(&place);
                let admit = move |request| {
                    let take = || Arc::clone(&places).try_acquire_owned();
                    let is_admitted =
                        is_probe(&request) || take().is_ok_and(|it| place.set(it).is_ok());
                    let response = is_admitted.then(|| respond(request));
                    async move {
                        match response {
                            Some(response) => response.await,
                            None => text(
                                StatusCode::SERVICE_UNAVAILABLE,
                                "too many requests are open; try again",
                            ),
                        }
                    }
                };
                let task = tokio::spawn(async move {
                    // Load balancers may send a PROXY header. Its addresses are not used here.
                    let header = timeout(HEADER_TIMEOUT, read_proxy_header(&mut stream)).await;
                    if matches!(header, Ok(Ok(_) | Err(Rejection::NoHeader))) {
                        answer(stream, admit).await;
                    }
                });
                placeless.push_back((known, task.abort_handle()));
                // In a burst, it reads its request before later connections can displace it.
                tokio::task::yield_now().await;
            }
            Err(error) => {
                // The usual cause is a lack of descriptors, so retrying at once would fail as well.
                warn!(%error, "cannot accept admin requests");
                sleep(ACCEPT_PAUSE).await;
            }
        }
    }
}

/// Reads and answers one request.
pub(super) async fn answer<F: Future<Output = Response<Body>>>(
    stream: impl AsyncRead + AsyncWrite + Unpin,
    respond: impl Fn(Request<Incoming>) -> F,
) {
    let written = AtomicUsize::new(0);
    let stream = InspectWriter::new(stream, |bytes| _ = written.fetch_add(bytes.len(), Relaxed));
    let connection = http1::Builder::new()
        .timer(TokioTimer::new())
        .header_read_timeout(HEADER_TIMEOUT)
        .max_buf_size(MAX_REQUEST)
        .keep_alive(false)
        .half_close(true)
        .serve_connection(
            TokioIo::new(stream),
            service_fn(async |request| Ok::<_, Infallible>(respond(request).await)),
        );
    let mut connection = pin!(connection);
    loop {
        match timeout(CONNECTION_TIMEOUT, &mut connection).await {
            Ok(Ok(())) => return,
            Ok(Err(error)) => return debug!(%error, "admin request failed"),
            Err(_) if written.swap(0, Relaxed) >= MIN_PROGRESS => {}
            Err(_) => return debug!("admin request timed out"),
        }
    }
}

/// Whether a Host header contains an IP address or `localhost`, with or without a port.
///
/// A page of another site can give its own name a loopback address, and then reads the port through the operator's browser.
pub(crate) fn is_address(host: &HeaderValue) -> bool {
    let host = host.to_str().unwrap_or_default();
    let name = match host.rsplit_once(':') {
        Some((name, port)) if port.bytes().all(|it| it.is_ascii_digit()) => name,
        _ => host,
    };
    let v6 = name.strip_circumfix('[', ']');
    match v6 {
        Some(v6) => v6.parse::<Ipv6Addr>().is_ok(),
        None => name.eq_ignore_ascii_case("localhost") || name.parse::<IpAddr>().is_ok(),
    }
}

/// An answer of this media type.
pub(crate) fn found(media_type: &'static str, body: impl Into<Bytes>) -> Response<Body> {
    with_type(media_type, Either::Left(Full::from(body.into())))
}

/// An answer whose pieces are made on another thread, each when the reader has taken the last one.
pub(crate) fn streamed(
    media_type: &'static str,
    pieces: impl Iterator<Item = String> + Send + 'static,
) -> Response<Body> {
    with_type(media_type, Either::Right(Pieces::new(Box::new(pieces))))
}

fn with_type(media_type: &'static str, body: Body) -> Response<Body> {
    let mut response = Response::new(body);
    let headers = response.headers_mut();
    headers.insert(CONTENT_TYPE, HeaderValue::from_static(media_type));
    response
}

/// A short text.
pub(crate) fn text(status: StatusCode, text: &'static str) -> Response<Body> {
    let mut response = found("text/plain; charset=utf-8", text);
    *response.status_mut() = status;
    response
}

/// The answer to a request with a method that is not among `methods`.
pub(crate) fn method_not_allowed(methods: &'static str) -> Response<Body> {
    let mut response = text(StatusCode::METHOD_NOT_ALLOWED, "method not allowed");
    let headers = response.headers_mut();
    headers.insert(ALLOW, HeaderValue::from_static(methods));
    response
}

/// The most open requests. A further one gets the status 503.
pub(super) const MAX_REQUESTS: usize = 32;
/// The most other connections. A further one closes the oldest, so that idle ones cannot block a probe.
pub(super) const MAX_SILENT: usize = 64;
/// The bytes of an answer that may wait in the kernel.
const MAX_UNSENT: u32 = 32 << 10;
/// The time for receiving the request head.
pub(super) const HEADER_TIMEOUT: Duration = Duration::from_secs(5);
/// The time from accepting the connection to the end of the answer, or to the next [`MIN_PROGRESS`].
pub(super) const CONNECTION_TIMEOUT: Duration = Duration::from_secs(10);
/// A reader on a link of 100 kbit/s gets its whole answer.
pub(super) const MIN_PROGRESS: usize = 100_000;
/// The maximum size of a request head; hyper allows no smaller one.
const MAX_REQUEST: usize = 8192;
/// The pause after a failed accept.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

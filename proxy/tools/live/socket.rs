//! The socket on which `sizegate top` asks for the facts.
//!
//! It has an abstract name with the address of the first listener, so it needs no file system, and each
//! sizegate in a network namespace has another one. Only root and the user of the program get an answer.
//!
//! A caller may send one byte as its question, and the answer is JSON. Without a known question, it is the report. That
//! names the version, so a caller of another version can say what does not fit.

use std::io::{self, ErrorKind, Read, Write};
use std::net::Shutdown;
use std::os::linux::net::SocketAddrExt;
use std::os::unix::net::{SocketAddr, UnixListener};
use std::time::Duration;

use socket2::{Domain, SockAddr, Socket, Type};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::time::{sleep, timeout};
use tracing::warn;

use super::facts::{Facts, LiveQuestion, LiveSearch};
use crate::tools::Site;
use crate::tools::report::collect::Suggestion;

/// Opens the socket of the sizegate whose first listener has this address.
pub(crate) fn bind(listen: &str) -> io::Result<UnixListener> {
    let listener = UnixListener::bind_addr(&address(listen)?)?;
    listener.set_nonblocking(true)?;
    Ok(listener)
}

/// Sends the facts or the checks of a site to each caller that is this user or root, until the task ends.
pub(crate) async fn serve_site(listener: UnixListener, user: u32, facts: Facts, site: Site) {
    let listener = match tokio::net::UnixListener::from_std(listener) {
        Ok(listener) => listener,
        Err(error) => return warn!(%error, "sizegate top unavailable"),
    };

    loop {
        let Ok((mut stream, _)) = listener.accept().await else {
            sleep(TIMEOUT).await;
            continue;
        };
        if stream
            .peer_cred()
            .is_ok_and(|peer| may_ask(peer.uid(), user))
        {
            let json = match timeout(TIMEOUT, stream.read_u8()).await {
                Ok(Ok(byte))
                    if let Some((search, _)) = SEARCHES.iter().find(|(_, own)| *own == byte) =>
                {
                    facts
                        .clone()
                        .answer_search(*search, filter(&mut stream).await)
                        .await
                }
                Ok(Ok(CHECKS)) => site.clone().answer(facts.clone()).await,
                Ok(Ok(byte)) => facts.clone().answer(question(byte)).await,
                _ => facts.clone().answer(WHOLE_REPORT).await,
            };
            match json {
                // A caller that does not read its answer loses it.
                Ok(json) => _ = timeout(TIMEOUT, stream.write_all(json.as_bytes())).await,
                Err(error) => warn!(%error, "sizegate top unavailable"),
            }
        }
    }
}

/// What a caller asks the facts for.
fn question(byte: u8) -> LiveQuestion {
    match byte {
        WITHOUT_SUGGESTION => LiveQuestion::Report(Suggestion::Omitted),
        SNAPSHOT => LiveQuestion::Snapshot,
        WHOLE_SNAPSHOT => LiveQuestion::WholeSnapshot,
        REFUSALS => LiveQuestion::Refusals,
        LISTENERS => LiveQuestion::Listeners,
        _ => WHOLE_REPORT,
    }
}

/// The rest of a search. Its answer repeats the filter, so the caller notices if that was cut.
async fn filter(stream: &mut tokio::net::UnixStream) -> String {
    let mut bytes = Vec::new();
    _ = timeout(TIMEOUT, stream.take(LONGEST_SEARCH).read_to_end(&mut bytes)).await;
    String::from_utf8_lossy(&bytes).into_owned()
}

pub(super) fn may_ask(caller: u32, user: u32) -> bool {
    caller == user || caller == 0
}

fn address(listen: &str) -> io::Result<SocketAddr> {
    SocketAddr::from_abstract_name(format!("{PREFIX}{listen}"))
}

/// The answer to a question, as JSON.
pub(super) fn ask_for(listen: &str, question: LiveQuestion) -> io::Result<String> {
    let request: &[u8] = match question {
        LiveQuestion::Report(Suggestion::Included) => &[],
        LiveQuestion::Report(Suggestion::Omitted) => &[WITHOUT_SUGGESTION],
        LiveQuestion::Snapshot => &[SNAPSHOT],
        LiveQuestion::WholeSnapshot => &[WHOLE_SNAPSHOT],
        LiveQuestion::Refusals => &[REFUSALS],
        LiveQuestion::Listeners => &[LISTENERS],
        LiveQuestion::Checks => &[CHECKS],
    };
    exchange(listen, request, question == LiveQuestion::WholeSnapshot)
}

/// The answer to a search, as JSON.
pub(super) fn search(listen: &str, search: LiveSearch, filter: &str) -> io::Result<String> {
    let byte = SEARCHES.iter().filter(|(own, _)| *own == search);
    let request = Vec::from_iter(byte.map(|(_, byte)| *byte).chain(filter.bytes()));
    exchange(listen, &request, search == LiveSearch::AllMatches)
}

fn exchange(listen: &str, request: &[u8], may_have_all_rows: bool) -> io::Result<String> {
    let patience = if may_have_all_rows {
        LONG_TIMEOUT
    } else {
        TIMEOUT
    };
    exchange_within(listen, request, patience).map_err(|error| match error.kind() {
        // The kernel reports the timeout of a socket as "Resource temporarily unavailable".
        ErrorKind::WouldBlock => {
            let seconds = patience.as_secs();
            let why = format!("timed out after {seconds} seconds; it may be overloaded or paused");
            io::Error::new(ErrorKind::TimedOut, why)
        }
        _ => error,
    })
}

fn exchange_within(listen: &str, request: &[u8], patience: Duration) -> io::Result<String> {
    let mut stream = Socket::new(Domain::UNIX, Type::STREAM, None)?;
    // This also limits `connect`, which waits while the queue of a paused sizegate is full.
    stream.set_write_timeout(Some(patience))?;
    stream.set_read_timeout(Some(patience))?;
    stream.connect(&SockAddr::unix(format!("\0{PREFIX}{listen}"))?)?;

    // A sizegate of another user closes without reading the request. Then the request fails, or a reset follows.
    _ = stream.write_all(request);
    _ = stream.shutdown(Shutdown::Write);
    let mut json = String::new();
    match stream.take(LONGEST).read_to_string(&mut json) {
        Err(error) if error.kind() != ErrorKind::ConnectionReset => Err(error),
        _ => Ok(json),
    }
}

/// The first listening address of each sizegate in this network namespace.
pub(crate) fn find() -> io::Result<Vec<String>> {
    let sockets = std::fs::read("/proc/net/unix")?;
    // The sockets of other programs may have any bytes in their names.
    let sockets = String::from_utf8_lossy(&sockets);
    let found = sockets.lines().filter_map(|line| {
        // Num RefCount Protocol Flags Type St Inode Path
        let mut fields = line.split_whitespace().skip(3);
        let is_listening = fields.next() == Some("00010000");
        let name = fields.nth(3).filter(|_| is_listening)?;
        Some(name.strip_prefix('@')?.strip_prefix(PREFIX)?.to_owned())
    });
    Ok(found.collect())
}

/// Before the address in the name of the socket.
const PREFIX: &str = "sizegate/";
/// The request of a caller that does not show the suggestion.
const WITHOUT_SUGGESTION: u8 = b'-';
const SNAPSHOT: u8 = b's';
const WHOLE_SNAPSHOT: u8 = b'S';
const REFUSALS: u8 = b'r';
/// A filter follows each of these bytes.
const SEARCHES: [(LiveSearch, u8); 3] = [
    (LiveSearch::Records, b'f'),
    (LiveSearch::Report, b'F'),
    (LiveSearch::AllMatches, b'm'),
];
const WHOLE_REPORT: LiveQuestion = LiveQuestion::Report(Suggestion::Included);
/// The request of `sizegate verify`.
const CHECKS: u8 = b'v';
const LISTENERS: u8 = b'l';
/// The time for a request, and for an answer.
const TIMEOUT: Duration = Duration::from_secs(5);
/// The time for making an answer with all rows of a large fleet.
const LONG_TIMEOUT: Duration = Duration::from_secs(60);
/// The most bytes of an answer.
const LONGEST: u64 = 1 << 30;
/// The most bytes of a search. That for the records of one client has three of its names.
const LONGEST_SEARCH: u64 = 1_024;

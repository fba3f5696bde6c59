//! `--websocket-origin`: the pages that may connect.
//!
//! Some libraries send the address of the server as their origin. So does a hostile page whose name was
//! rebound to this host, and therefore the name must be one that DNS cannot move here.

use std::net::IpAddr;

use certs::ListenerTls;
use tungstenite::http::HeaderMap;
use tungstenite::http::header::{HOST, USER_AGENT};

use crate::settings::cli::server_name;

/// Whether a request with this origin may connect.
pub(super) fn is_allowed(
    origin: &str,
    headers: &HeaderMap,
    listed: &[String],
    tls: Option<&ListenerTls>,
) -> bool {
    let origin = origin.to_ascii_lowercase();
    let (scheme, authority) = origin.split_once("://").unwrap_or_default();
    let default_port = if scheme == "https" { ":443" } else { ":80" };
    let is_same = |a: &str, b: &str| {
        let [a, b] = [a, b].map(|it| it.strip_suffix(default_port).unwrap_or(it));
        a.eq_ignore_ascii_case(b)
    };
    if origin.is_empty() || listed.is_empty() || listed.iter().any(|it| is_same(it, &origin)) {
        return true;
    }
    let host = headers.get(HOST).and_then(|it| it.to_str().ok());
    // A page without TLS can be forged on its way, whatever its name. Browsers always name themselves.
    let may_be_forged = tls.is_some() && scheme != "https" && headers.contains_key(USER_AGENT);
    host.is_some_and(|host| is_same(host, authority)) && !may_be_forged && is_own(authority, tls)
}

/// Whether a host, with or without a port, can only mean this server to the client that has reached it.
fn is_own(authority: &str, tls: Option<&ListenerTls>) -> bool {
    let without_port = authority.rsplit_once(':').map(|(host, _)| host);
    without_port.into_iter().chain([authority]).any(|host| {
        host == "localhost"
            || host.trim_matches(['[', ']']).parse::<IpAddr>().is_ok()
            || tls
                .zip(server_name(host))
                .is_some_and(|(tls, name)| tls.is_valid_for(&name))
    })
}

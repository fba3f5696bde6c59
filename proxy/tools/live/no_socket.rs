//! Replaces the socket of `sizegate top` on systems without abstract names.

use std::future::ready;
use std::io::{Error, ErrorKind, Result};
use std::os::unix::net::UnixListener;

use super::facts::{Facts, LiveQuestion, LiveSearch};
use crate::tools::Site;

/// There is no socket.
pub(crate) fn bind(_: &str) -> Result<UnixListener> {
    Err(unsupported())
}

/// Serves nothing.
pub(crate) async fn serve_site(_: UnixListener, _: u32, _: Facts, _: Site) {
    ready(()).await;
}

/// There is no answer.
pub(super) fn ask_for(_: &str, _: LiveQuestion) -> Result<String> {
    Err(unsupported())
}

/// Nothing is searched.
pub(super) fn search(_: &str, _: LiveSearch, _: &str) -> Result<String> {
    Err(unsupported())
}

/// Nothing can be found.
pub(crate) fn find() -> Result<Vec<String>> {
    Err(unsupported())
}

fn unsupported() -> Error {
    let why = "only available on Linux; use --live and a browser";
    Error::new(ErrorKind::Unsupported, why)
}

//! Tells the service manager that the start has succeeded (sd_notify(3)).
//!
//! The message is a single datagram. The crate sd-notify cannot send it to a socket with an abstract name.

use std::ffi::OsStr;
use std::io;
use std::os::unix::net::{SocketAddr, UnixDatagram};
use std::time::Duration;

use tracing::warn;

/// Reports readiness if the service manager has asked for that. Clients are served even if this fails.
pub(crate) fn report_readiness() {
    if let Some(name) = std::env::var_os("NOTIFY_SOCKET").filter(|name| !name.is_empty())
        && let Err(error) = send_ready(&name)
    {
        warn!(%error, "readiness not reported");
    }
}

fn send_ready(name: &OsStr) -> io::Result<()> {
    let socket = UnixDatagram::unbound()?;
    socket.set_write_timeout(Some(MAX_WAIT))?;
    socket.send_to_addr(b"READY=1\n", &address(name)?)?;
    Ok(())
}

fn address(name: &OsStr) -> io::Result<SocketAddr> {
    #[cfg(all(target_os = "linux", not(portable)))]
    if let Some(name) = name.as_encoded_bytes().strip_prefix(b"@") {
        use std::os::linux::net::SocketAddrExt;
        return SocketAddr::from_abstract_name(name);
    }
    SocketAddr::from_pathname(name)
}

/// The manager's queue may be full for a moment during a boot. An inherited socket may never be read.
const MAX_WAIT: Duration = Duration::from_secs(5);

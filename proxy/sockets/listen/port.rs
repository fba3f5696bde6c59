//! A port that refuses connections for a while, and still belongs to this process.
//!
//! On Linux, `shutdown` takes a socket out of the listening state, and `listen` puts it back. The socket stays bound in
//! between, and without `SO_REUSEADDR` and `SO_REUSEPORT` it keeps other programs from binding the port.

use std::future::pending;
use std::io;
use std::net::{Shutdown, SocketAddr, TcpListener};

use socket2::SockRef;
use tokio::sync::watch;

use super::{BACKLOG, Families, PortSharing, bind, bind_for_threads};

/// Opens and closes a port.
#[derive(Debug)]
pub(crate) struct ClosablePort {
    /// One for each thread.
    sockets: Vec<TcpListener>,
    address: SocketAddr,
    families: Families,
    is_open: watch::Sender<bool>,
}

/// Tells an accepting task whether its port is open. The default is a port that never closes.
#[derive(Clone, Debug, Default)]
pub(crate) struct PortState(Option<watch::Receiver<bool>>);

impl ClosablePort {
    /// Takes a port, and leaves it closed. Port 0 picks a free one.
    pub(crate) fn bind(
        mut address: SocketAddr,
        families: Families,
        threads: usize,
    ) -> io::Result<Self> {
        if address.port() == 0 {
            // The kernel takes back a port that it has chosen, as soon as the socket stops listening.
            address = bind(address, PortSharing::Exclusive)?.local_addr()?;
        }
        // It has to listen once, because two sockets that are only bound may share a port.
        let port = Self {
            sockets: bind_for_threads(address, families, threads)?,
            address,
            families,
            is_open: watch::Sender::new(true),
        };
        port.close()?;
        Ok(port)
    }

    pub(crate) fn address(&self) -> SocketAddr {
        self.address
    }

    pub(crate) fn is_open(&self) -> bool {
        *self.is_open.borrow()
    }

    /// Returns a socket and the state of the port for each thread.
    pub(crate) fn share(&self) -> io::Result<Vec<(TcpListener, PortState)>> {
        let state = PortState(Some(self.is_open.subscribe()));
        let sockets = self.sockets.iter();
        sockets
            .map(|socket| Ok((socket.try_clone()?, state.clone())))
            .collect()
    }

    /// Refuses further connections. Clients in the kernel's queue are reset, as by a broker that stops.
    pub(crate) fn close(&self) -> io::Result<()> {
        if !self.is_open() {
            return Ok(());
        }
        for socket in self.sockets.iter().map(SockRef::from) {
            match socket.shutdown(Shutdown::Read) {
                // Under gVisor, all threads have the same socket.
                Err(error) if error.kind() == io::ErrorKind::NotConnected => {}
                result => result?,
            }
        }
        self.is_open.send_replace(false);
        if self.sockets.len() > 1 {
            // If this fails, the port is as easy to join as while it is open.
            _ = self.stop_sharing();
        }
        // Only after the shutdown, because a connection that inherited this would make the next `listen` fail.
        self.sockets
            .iter()
            .try_for_each(|it| SockRef::from(it).set_reuse_address(false))
    }

    /// Linux remembers that a port was shared, and admits further sockets with `SO_REUSEPORT` without looking at ours.
    /// It forgets that when a socket without the option is bound.
    fn stop_sharing(&self) -> io::Result<()> {
        self.sockets
            .iter()
            .try_for_each(|it| SockRef::from(it).set_reuse_port(false))?;
        let unshared = self.families.socket(self.address)?;
        unshared.set_reuse_address(true)?;
        unshared.bind(&self.address.into())
    }

    pub(crate) fn open(&self) -> io::Result<()> {
        if self.is_open() {
            return Ok(());
        }
        // Each `listen` checks the options of all sockets of the port, also of clients that are still connected.
        for socket in self.sockets.iter().map(SockRef::from) {
            socket.set_reuse_address(true)?;
            socket.set_reuse_port(self.sockets.len() > 1)?;
        }
        self.sockets
            .iter()
            .try_for_each(|it| SockRef::from(it).listen(BACKLOG))?;
        self.is_open.send_replace(true);
        Ok(())
    }
}

impl PortState {
    pub(super) fn is_open(&self) -> bool {
        self.0.as_ref().is_none_or(|is_open| *is_open.borrow())
    }

    /// Waits until the port has been opened or closed, or both.
    pub(super) async fn changed(&mut self) {
        if let Some(is_open) = &mut self.0
            && is_open.changed().await.is_ok()
        {
            return;
        }
        pending().await
    }
}

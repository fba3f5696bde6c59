//! The processor time of a proxy, and of the whole path through it.
//!
//! Within one machine, the kernel charges a segment to whichever process makes it move. So a proxy can look cheap because
//! its peers pay. The *whole path* adds the time of the sender and the receiver, which are threads of this program.

use std::time::Duration;

use rustix::time::{ClockId, clock_gettime};

use crate::proxies::Proxy;

/// The result of one measurement.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Cost {
    pub(crate) own: f64,
    /// None if the figure is not a processor time.
    pub(crate) whole_path: Option<f64>,
}

impl Cost {
    /// A figure such as memory, which has no whole path.
    pub(crate) fn only(own: f64) -> Self {
        Self {
            own,
            whole_path: None,
        }
    }

    pub(crate) fn times(self, factor: f64) -> Self {
        Self {
            own: self.own * factor,
            whole_path: self.whole_path.map(|cost| cost * factor),
        }
    }
}

/// Measures processor time from its start.
pub(crate) struct Stopwatch<'a> {
    proxy: &'a Proxy,
    proxy_began: Duration,
    peers_began: Duration,
}

impl<'a> Stopwatch<'a> {
    pub(crate) fn start(proxy: &'a Proxy) -> Self {
        Self {
            proxy,
            proxy_began: proxy.cpu(),
            peers_began: cpu_of_peers(),
        }
    }

    /// The time in seconds.
    pub(crate) fn stop(self) -> Cost {
        let peers = cpu_of_peers() - self.peers_began;
        let own = self.proxy.cpu() - self.proxy_began;
        Cost {
            own: own.as_secs_f64(),
            whole_path: Some((own + peers).as_secs_f64()),
        }
    }
}

fn cpu_of_peers() -> Duration {
    clock_gettime(ClockId::ProcessCPUTime).try_into().unwrap()
}

//! A real broker, and the ways on which devices reach it: directly, or through one of the proxies.

use std::fs;
use std::net::{Ipv4Addr, SocketAddr, TcpStream};
use std::path::Path;
use std::process::Command;
use std::sync::Arc;
use std::time::Duration;

use rustls::ClientConfig;
use support::brokers::Release;
use tempfile::TempDir;

use super::device::{Device, Protocol};
use super::websocket::WebSocket;
use crate::brokers::{Broker, RunningBroker, start_rabbitmq};
use crate::load::secure;
use crate::network;
use crate::proxies::{EARLIER, NAMES, Proxy, certificate, command};
use crate::usage::Usage;

/// How the devices connect. All but the first kind are behind veth.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Access {
    Loopback,
    Plain,
    /// The proxies end TLS. The broker alone has none.
    Tls,
    /// The proxies end TLS, and so does the broker alone.
    TlsEverywhere,
    /// sizegate ends WebSocket, and the other proxies leave that to the broker.
    WebSocket,
    /// sizegate has a memory limit, for which these devices are a large fleet.
    LargeFleet,
}

pub(super) struct Site {
    pub(super) protocol: Protocol,
    pub(super) access: Access,
    pub(super) broker: RunningBroker,
    pub(super) broker_usage: Usage,
    /// The configuration of devices that use TLS with the broker alone.
    tls: Option<Arc<ClientConfig>>,
    /// The folder with the broker's own certificate.
    _folder: TempDir,
}

impl Site {
    pub(super) fn start(protocol: Protocol, access: Access) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let tls = (access == Access::TlsEverywhere).then(|| certificate(folder.path()));
        let both = folder.path().join("both.pem").display().to_string();

        let broker = match (protocol, access) {
            (Protocol::Mqtt, Access::TlsEverywhere) => Broker::Mosquitto.start(&format!(
                "user root\nlistener {OPEN_PORT}\ncertfile {both}\nkeyfile {both}"
            )),
            (_, Access::TlsEverywhere) => start_rabbitmq(
                Release::V4,
                &format!(
                    "listeners.ssl.open = 0.0.0.0:{OPEN_PORT}\nloopback_users = none\n\
                     ssl_options.certfile = {both}\nssl_options.keyfile = {both}"
                ),
            ),
            (Protocol::Mqtt, Access::WebSocket) => Broker::Mosquitto.start(&format!(
                "listener {OPEN_PORT}\nprotocol websockets\nsocket_domain ipv4"
            )),
            (Protocol::Mqtt, _) => Broker::Mosquitto.start(&format!("listener {OPEN_PORT}")),
            _ => start_rabbitmq(
                Release::V4,
                &format!("listeners.tcp.open = 0.0.0.0:{OPEN_PORT}\nloopback_users = none"),
            ),
        };
        if protocol != Protocol::Mqtt {
            Broker::RabbitMq
                .connect(broker.address(), "")
                .declare(INBOX);
        }
        Self {
            protocol,
            access,
            broker_usage: broker.usage(),
            broker,
            tls,
            _folder: folder,
        }
    }

    pub(super) fn start_proxy(&self, name: &str) -> Proxy {
        let is_sizegate = [NAMES[0], EARLIER].contains(&name);
        let upstream = match self.access {
            Access::WebSocket if !is_sizegate => (Ipv4Addr::LOCALHOST, OPEN_PORT).into(),
            _ => self.broker.address(),
        };
        let mut tls = None;
        let mut proxy = Proxy::spawn_on(self.host(), |folder, address| {
            tls = matches!(self.access, Access::Tls | Access::TlsEverywhere)
                .then(|| certificate(folder));
            let mut usual = command(name, folder, address, upstream, tls.is_some());
            // The devices log in as guest, which this broker permits from any host.
            if name == NAMES[0] && self.protocol != Protocol::Mqtt {
                usual.arg("--all-clients-local");
            }
            match self.access {
                Access::WebSocket if is_sizegate => with_websocket(&usual),
                Access::LargeFleet if is_sizegate => under_a_memory_limit(&usual, folder),
                _ => usual,
            }
        });
        proxy.tls = tls;
        proxy
    }

    /// Connects through a proxy, or directly. The calling thread moves into the devices' network.
    pub(super) fn connect(&self, proxy: Option<&Proxy>) -> Device {
        if self.access != Access::Loopback {
            network::become_client();
        }
        let socket = dial(proxy.map_or((self.host(), OPEN_PORT).into(), |it| it.address));
        let stream = match self.access {
            Access::WebSocket => Box::new(WebSocket::open(socket)),
            _ => secure(socket, proxy.map_or(&self.tls, |it| &it.tls).as_ref()),
        };
        Device::log_in(self.protocol, stream)
    }

    /// A client on the broker's host, for the broadcasts.
    pub(super) fn publisher(&self) -> Device {
        let protocol = match self.protocol {
            Protocol::Mqtt => Protocol::Mqtt,
            _ => Protocol::Amqp091,
        };
        Device::log_in(protocol, Box::new(dial(self.broker.address())))
    }

    fn host(&self) -> Ipv4Addr {
        match self.access {
            Access::Loopback => Ipv4Addr::LOCALHOST,
            _ => network::host(),
        }
    }
}

fn dial(address: SocketAddr) -> TcpStream {
    let socket = TcpStream::connect(address).unwrap();
    socket.set_nodelay(true).unwrap();
    socket
        .set_read_timeout(Some(Duration::from_secs(30)))
        .unwrap();
    socket
}

fn with_websocket(sizegate: &Command) -> Command {
    let mut command = Command::new(sizegate.get_program());
    command.args(
        sizegate
            .get_args()
            .map(|word| word.to_str().unwrap().replace("tcp://", "ws://")),
    );
    command
}

/// The limit is only a file in place of the cgroup. With 24 MiB, the devices just keep the sizing rule.
fn under_a_memory_limit(sizegate: &Command, folder: &Path) -> Command {
    fs::write(folder.join("memory.max"), (24 << 20).to_string()).unwrap();
    fs::write(folder.join("memory.current"), "0").unwrap();
    let mut command = Command::new("unshare");
    command.args([
        "--mount",
        "sh",
        "-c",
        r#"mount --bind "$0" /sys/fs/cgroup && exec "$@""#,
    ]);
    command
        .arg(folder)
        .arg(sizegate.get_program())
        .args(sizegate.get_args());
    // The budget of a site with 320Mi.
    command.arg("--buffer-memory=80Mi");
    command
}

/// The topic or queue to which the devices send.
pub(super) const INBOX: &str = "inbox";
/// The broker's port for direct devices. It is free, because the benchmark has a network of its own.
const OPEN_PORT: u16 = 1_883;

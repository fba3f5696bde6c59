//! nats-server and ActiveMQ Classic as MQTT brokers.

use std::net::{Ipv4Addr, SocketAddr, TcpStream};
use std::process::Command;

use tempfile::TempDir;

use super::{Running, free_port, wait_for};

/// A running broker. Dropping it kills the process.
#[derive(Debug)]
pub struct OtherBroker {
    /// The address for MQTT.
    pub address: SocketAddr,
    _process: Running,
    _folder: TempDir,
}

impl OtherBroker {
    /// Starts nats-server.
    pub fn nats() -> Self {
        let (folder, port) = (tempfile::tempdir().unwrap(), free_port());
        let lines = format!(
            "server_name: test\nlisten: 127.0.0.1:{}\njetstream {{ store_dir: \".\" }}\n\
             mqtt {{ listen: 127.0.0.1:{port} }}\n",
            free_port()
        );
        std::fs::write(folder.path().join("nats.conf"), lines).unwrap();
        Self::start("nats-server", &["-c", "nats.conf"], folder, port)
    }

    /// Starts ActiveMQ. Debian's package leaves the MQTT libraries out of its class path.
    pub fn activemq() -> Self {
        let (folder, port) = (tempfile::tempdir().unwrap(), free_port());
        let libraries = [
            "activemq/lib/*",
            "activemq/lib/optional/*",
            "java/mqtt-client.jar",
            "java/hawtdispatch.jar",
            "java/hawtdispatch-transport.jar",
        ];
        let arguments = [
            "-XX:TieredStopAtLevel=1",
            "-cp",
            &libraries.map(|it| format!("/usr/share/{it}")).join(":"),
            "org.apache.activemq.console.command.ShellCommand",
            "start",
            &format!("broker:(mqtt://127.0.0.1:{port})?persistent=false&useJmx=false"),
        ];
        Self::start("java", &arguments, folder, port)
    }

    fn start(program: &str, arguments: &[&str], folder: TempDir, port: u16) -> Self {
        let mut command = Command::new(program);
        command.args(arguments).current_dir(&folder);
        let process = Running::start_by(command);
        let address = SocketAddr::from((Ipv4Addr::LOCALHOST, port));
        wait_for(&format!("{program} accepts connections"), || {
            TcpStream::connect(address).ok()
        });
        Self {
            address,
            _process: process,
            _folder: folder,
        }
    }
}

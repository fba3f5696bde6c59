//! nats-server and ActiveMQ Classic as MQTT brokers, and Artemis and Qpid Broker-J for AMQP 1.0.

use std::net::{Ipv4Addr, SocketAddr};
use std::process::{Command, Stdio};

use tempfile::TempDir;

use super::Process;
use crate::{JAVA, free_port, wait_for};

/// A running broker. Dropping it kills the process.
#[derive(Debug)]
pub struct OtherBroker {
    /// The address for clients.
    pub address: SocketAddr,
    process: Process,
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

    /// Starts Artemis with these further elements in its configuration.
    pub fn artemis(xml: &str) -> Self {
        let (folder, port) = (tempfile::tempdir().unwrap(), free_port());
        let acceptor = format!("tcp://127.0.0.1:{port}");
        Self::start(JAVA, &["Artemis", ".", xml, &acceptor], folder, port)
    }

    /// Starts Qpid Broker-J.
    pub fn broker_j() -> Self {
        let (folder, port) = (tempfile::tempdir().unwrap(), free_port());
        let ready = folder.path().join("ready");
        let broker = Self::start(JAVA, &["BrokerJ", ".", &port.to_string()], folder, port);
        wait_for("Broker-J has its virtual host", || {
            ready.exists().then_some(())
        });
        broker
    }

    /// The id of its process.
    pub fn pid(&self) -> u32 {
        self.process.0.id()
    }

    fn start(program: &str, arguments: &[&str], folder: TempDir, port: u16) -> Self {
        let mut command = Command::new(program);
        command.args(arguments).current_dir(&folder);
        command.stderr(Stdio::null());

        let address = SocketAddr::from((Ipv4Addr::LOCALHOST, port));
        Self {
            address,
            process: Process::start(&mut command, address),
            _folder: folder,
        }
    }
}

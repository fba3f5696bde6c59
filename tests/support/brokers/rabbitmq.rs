//! RabbitMQ 3 and 4. For tests, RabbitMQ 3 has its plugins for AMQP 1.0 and MQTT.

use std::collections::BTreeMap;
use std::fs;
use std::io::{Read, Write};
use std::net::{Ipv4Addr, SocketAddr, TcpStream};
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::sync::LazyLock;

use tempfile::TempDir;

use crate::amqp091::{DECLARE_OK, Frame, declare};
use crate::{DEADLINE, amqp10::SASL_HEADER, amqp091_client, free_port, wait_within};

/// A running RabbitMQ with its own node, name service and folders.
///
/// A shell supervises the broker, and kills it when the test process ends for any reason.
#[derive(Debug)]
pub struct RabbitMq {
    supervisor: Child,
    /// The address for AMQP.
    pub address: SocketAddr,
    /// The address for MQTT of RabbitMQ 3.
    pub mqtt: SocketAddr,
    /// The arguments with which [`LAUNCHER`] runs a program for this node.
    node: [String; 4],
    folder: TempDir,
}

/// A release of RabbitMQ.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Release {
    /// Debian 12's release: AMQP 1.0 is a plugin over AMQP 0-9-1.
    V3 = 3,
    /// conda-forge's release: AMQP 1.0 is native.
    V4 = 4,
}

impl RabbitMq {
    /// The broker of this release that all tests of a process share.
    pub fn shared(release: Release) -> &'static Self {
        static V3: LazyLock<RabbitMq> = LazyLock::new(|| RabbitMq::start(Release::V3));
        static V4: LazyLock<RabbitMq> = LazyLock::new(|| RabbitMq::start(Release::V4));
        match release {
            Release::V3 => &V3,
            Release::V4 => &V4,
        }
    }

    /// Starts a broker on free ports and waits until it accepts clients.
    pub fn start(release: Release) -> Self {
        Self::start_with(release, &[], "")
    }

    /// Starts a broker with further plugins and lines of configuration.
    pub fn start_with(release: Release, plugins: &[&str], more: &str) -> Self {
        let mut setup = Setup::for_tests(release);
        setup.plugins.extend(plugins);
        setup.lines += more;
        setup.start(Command::new("/bin/sh"), |broker| {
            let has_mqtt = release == Release::V3;
            answers(broker.address) && (!has_mqtt || TcpStream::connect(broker.mqtt).is_ok())
        })
    }

    /// Starts a broker that requires PROXY headers. The command runs a shell on the broker's host.
    pub fn start_on_another_host(release: Release, shell: Command) -> Self {
        let mut setup = Setup::for_tests(release);
        setup.lines = setup.lines.replace("= 127.0.0.1:", "= ");
        // The default user may only connect from localhost otherwise.
        setup.lines += "proxy_protocol = true\nmqtt.proxy_protocol = true\nloopback_users = none\n";
        setup.start(shell, Self::has_logged_its_start)
    }

    /// Starts a broker without plugins. It has RabbitMQ's defaults, except for its port and these lines.
    pub fn start_plain(release: Release, more: &str) -> Self {
        let mut setup = Setup::plain(release);
        setup.lines += more;
        // A listener for TLS opens later than the first port.
        setup.start(Command::new("/bin/sh"), Self::has_logged_its_start)
    }

    fn has_logged_its_start(&self) -> bool {
        self.log().contains("Server startup complete")
    }

    /// The id of the Erlang process that runs the broker.
    pub fn pid(&self) -> u32 {
        let text = fs::read_to_string(self.folder.path().join("pid")).unwrap();
        text.trim().parse().unwrap()
    }

    /// The log of the broker.
    pub fn log(&self) -> String {
        fs::read_to_string(self.folder.path().join("output")).unwrap_or_default()
    }

    /// Declares a durable queue.
    pub fn declare(&self, queue: &str) {
        let mut client = amqp091_client(self.address, queue);
        client.send(declare(queue, true));
        Frame::expect(&mut client, DECLARE_OK);
    }

    /// The number of messages in each queue.
    pub fn queues(&self) -> BTreeMap<String, u64> {
        let text = self.control(&["list_queues", "name", "messages", "--no-table-headers"]);
        let rows = text.lines().filter_map(|line| line.split_once('\t'));
        rows.map(|(name, count)| (name.to_owned(), count.trim().parse().unwrap()))
            .collect()
    }

    /// The output of `rabbitmqctl` with these arguments.
    pub fn control(&self, arguments: &[&str]) -> String {
        let output = Command::new(LAUNCHER)
            .args(&self.node)
            .args(["rabbitmqctl", "-q"])
            .args(arguments)
            .output();
        let output = output.unwrap();
        assert!(output.status.success(), "rabbitmqctl: {output:?}");
        String::from_utf8(output.stdout).unwrap()
    }
}

impl Drop for RabbitMq {
    fn drop(&mut self) {
        drop(self.supervisor.stdin.take());
        let _ = self.supervisor.wait();
    }
}

/// The configuration of a broker that has not started yet.
struct Setup<'a> {
    release: Release,
    address: SocketAddr,
    mqtt: SocketAddr,
    plugins: Vec<&'a str>,
    lines: String,
}

impl Setup<'_> {
    fn plain(release: Release) -> Self {
        let [address, mqtt] = [(); 2].map(|()| (Ipv4Addr::LOCALHOST, free_port()).into());
        Self {
            release,
            address,
            mqtt,
            plugins: Vec::new(),
            lines: format!("listeners.tcp.default = {address}\n"),
        }
    }

    fn for_tests(release: Release) -> Self {
        let mut setup = Self::plain(release);
        // Small frames, so that most messages need several.
        setup.lines += "frame_max = 8192\n";
        if release == Release::V3 {
            let mqtt = setup.mqtt;
            setup.plugins = vec!["rabbitmq_amqp1_0", "rabbitmq_mqtt"];
            setup.lines += &format!("mqtt.listeners.tcp.1 = {mqtt}\nmqtt.allow_anonymous = true\n");
        } else {
            // The same clients serve RabbitMQ 3, so they use what 4.3 no longer permits by default.
            setup.lines += "deprecated_features.permit.amqp_address_v1 = true\n\
                            deprecated_features.permit.transient_nonexcl_queues = true\n";
        }
        setup
    }

    fn start(self, shell: Command, has_started: impl Fn(&RabbitMq) -> bool) -> RabbitMq {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path();
        let plugins = format!("[{}].\n", self.plugins.join(","));
        fs::write(path.join("enabled_plugins"), plugins).unwrap();
        fs::write(path.join("rabbitmq.conf"), self.lines).unwrap();

        let number = (self.release as u8).to_string();
        let [names, distribution] = [(); 2].map(|()| free_port().to_string());
        let node = [number, path.display().to_string(), names, distribution];
        let mut broker = RabbitMq {
            supervisor: supervise(shell, path, &node),
            address: self.address,
            mqtt: self.mqtt,
            node,
            folder,
        };

        // Its start takes several seconds of processor time.
        wait_within(5 * DEADLINE, "RabbitMQ has started", || {
            let ended = broker.supervisor.try_wait().unwrap();
            assert_eq!(ended, None, "RabbitMQ ended: {}", broker.log());
            has_started(&broker).then_some(())
        });
        broker
    }
}

/// Starts the broker of a folder under a shell that supervises it.
fn supervise(mut shell: Command, folder: &Path, node: &[String]) -> Child {
    let log = fs::File::create(folder.join("output")).unwrap();
    shell
        .args(["-c", SUPERVISE, "sh", LAUNCHER])
        .args(node)
        .stdin(Stdio::piped())
        .stdout(log.try_clone().unwrap())
        .stderr(log)
        .process_group(0)
        .spawn()
        .expect("a shell")
}

/// Whether the broker answers the header of the SASL layer with the same header.
fn answers(address: SocketAddr) -> bool {
    let mut answer = [0; 8];
    let mut exchange = || {
        let mut stream = TcpStream::connect(address)?;
        stream.set_read_timeout(Some(DEADLINE))?;
        stream.write_all(SASL_HEADER)?;
        stream.read_exact(&mut answer)
    };
    exchange().is_ok() && answer == SASL_HEADER
}

const LAUNCHER: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/rabbitmq");

/// Runs the name service and the broker until standard input or the broker ends. The arguments are
/// [`LAUNCHER`] and its own, of which the second is the folder. It gets the file `pid`, and is removed at the end.
const SUPERVISE: &str = r#"
exec 3<&0 0</dev/null
folder=$3
"$@" epmd 3<&- & names=$!
"$@" rabbitmq-server 3<&- & broker=$!
echo $broker >"$folder/pid"
trap 'kill -KILL $names $broker; wait; rm -rf "$folder"; exit 0' USR1
{ read -r _ <&3; kill -USR1 $$; } & reader=$!
exec 3<&-
wait $broker
kill -KILL $names $reader
exit 1
"#;

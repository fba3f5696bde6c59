//! Restarts of the broker and of sizegate: a library that reconnects without sizegate also
//! reconnects through sizegate.
//!
//! Each client is a small program with a library in its default configuration, which prints a line when it
//! has received a message on a new connection. It runs twice: connected to the broker, and through
//! sizegate. The broker is a real one behind a TCP forwarder, because RabbitMQ starts too slowly. While the
//! forwarder is stopped, its port refuses connections.

use std::net::{Ipv4Addr, Shutdown, SocketAddr, TcpListener};
use std::thread::{self, JoinHandle};

use socket2::SockRef;
use tokio::io::copy_bidirectional;
use tokio::net::TcpStream;
use tokio::runtime::Builder;
use tokio::sync::oneshot::{Receiver, Sender, channel};

use crate::support::{Mosquitto, RabbitMq, Release, Running, Sidecar, free_port, wait_for};

/// The programs in `tests/clients/scripts`; `mosquitto_sub` is one by itself.
const MQTT: [&str; 3] = ["paho_restarts.py", "mqttjs_restarts.js", "mosquitto_sub"];
const AMQP: [&str; 5] = [
    "pika_restarts.py",
    "aio_pika_restarts.py",
    "amqplib_restarts.js",
    "proton_restarts.py",
    "rhea_restarts.js",
];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Scenario {
    /// The broker starts after the client.
    BrokerIsLate,
    /// The broker is killed and starts again.
    BrokerRestarts,
    /// sizegate stops and starts again. The broker without sizegate does the same.
    SizegateRestarts,
}

#[test]
fn clients_reconnect_through_sizegate_whenever_they_reconnect_without_it() {
    let mosquitto = Mosquitto::start("");
    let mqtt = MQTT.map(|client| (client, mosquitto.address));
    let amqp = AMQP.map(|client| (client, RabbitMq::shared(Release::V4).address));
    thread::scope(|scope| {
        for (client, broker) in mqtt.into_iter().chain(amqp) {
            for scenario in [
                Scenario::BrokerIsLate,
                Scenario::BrokerRestarts,
                Scenario::SizegateRestarts,
            ] {
                scope.spawn(move || {
                    let [without, with] = reconnects(client, scenario, broker);
                    assert!(with || !without, "{client} {scenario:?}");
                });
            }
        }
    });
}

/// Whether a client works again without and with sizegate.
fn reconnects(client: &str, scenario: Scenario, real: SocketAddr) -> [bool; 2] {
    let listen = format!("127.0.0.1:{}", free_port());
    let flags = ["--listen", &listen, "--on-broker-down=wait"];
    // Only one of the brokers restarts together with sizegate.
    let mut brokers = [Forwarder::new(real), Forwarder::new(real)];
    let mut sidecar = Sidecar::start(brokers[1].address, &flags);
    let addresses = [brokers[0].address, sidecar.listen()];
    let start = || addresses.map(|address| run(client, address));
    let mut clients = if scenario == Scenario::BrokerIsLate {
        start()
    } else {
        brokers.iter_mut().for_each(Forwarder::start);
        let mut clients = start();
        for running in &mut clients {
            assert!(running.next_line().is_some(), "{client} does not work");
        }
        clients
    };
    if scenario == Scenario::SizegateRestarts {
        brokers[0].stop();
        brokers[0].start();
        sidecar.signal("TERM");
        sidecar.wait();
        sidecar = Sidecar::start(brokers[1].address, &flags);
    } else {
        if scenario == Scenario::BrokerRestarts {
            brokers.iter_mut().for_each(Forwarder::stop);
        }
        wait_for("sizegate has ended a waiting connection", || {
            let reason = [("reason", "upstream-unreachable")];
            let ended = sidecar
                .metrics()
                .sum("sizegate_connections_closed_total", &reason);
            (ended > Some(0.0)).then_some(())
        });
        brokers.iter_mut().for_each(Forwarder::start);
    }
    let works = clients
        .each_mut()
        .map(|client| client.next_line().is_some());
    drop(sidecar);
    works
}

/// Starts a client with its own queue or topic, and waits until it begins to connect.
fn run(client: &str, to: SocketAddr) -> Running {
    let (host, port) = (to.ip().to_string(), to.port().to_string());
    if client == "mosquitto_sub" {
        // The broker sends a retained message to each new subscriber.
        let topic = "$SYS/broker/version";
        return Running::start(client, &["-h", &host, "-p", &port, "-t", topic]);
    }
    let name = format!("{client}-{port}");
    let mut running = Running::client(client, &[&host, &port, &name]);
    running.line_with("starts");
    running
}

/// Forwards connections to a real broker, and can be stopped and started at once.
struct Forwarder {
    address: SocketAddr,
    real: SocketAddr,
    /// Stops the thread when it is dropped; none while the forwarder is stopped.
    running: Option<(Sender<()>, JoinHandle<()>)>,
}

impl Forwarder {
    /// A stopped forwarder.
    fn new(real: SocketAddr) -> Self {
        Self {
            address: SocketAddr::from((Ipv4Addr::LOCALHOST, free_port())),
            real,
            running: None,
        }
    }

    fn start(&mut self) {
        let listener = TcpListener::bind(self.address).unwrap();
        listener.set_nonblocking(true).unwrap();
        let (stop, stopped) = channel();
        let real = self.real;
        let thread = thread::spawn(move || forward(listener, real, stopped));
        self.running = Some((stop, thread));
    }

    /// Cuts all connections, as if the process of a broker were killed.
    fn stop(&mut self) {
        let (stop, thread) = self.running.take().expect("a running forwarder");
        drop(stop);
        thread.join().unwrap();
    }
}

/// Forwards connections until it is stopped. Dropping the runtime closes them.
fn forward(listener: TcpListener, real: SocketAddr, stopped: Receiver<()>) {
    let runtime = Builder::new_current_thread().enable_all().build().unwrap();
    runtime.block_on(async {
        let listener = tokio::net::TcpListener::from_std(listener).unwrap();
        let accept = async {
            while let Ok((mut client, _)) = listener.accept().await {
                tokio::spawn(async move {
                    let mut broker = TcpStream::connect(real).await?;
                    copy_bidirectional(&mut client, &mut broker).await
                });
            }
        };
        tokio::select! {
            () = accept => {}
            _ = stopped => {}
        }
        // A process that is being started may still have a copy of the socket.
        SockRef::from(&listener).shutdown(Shutdown::Both).unwrap();
    });
}

//! Plays large fleets against a real memory limit: `fleet SIZEGATE SCENE...`, as root on Linux with cgroup v2.
//!
//! `tests/fleet` runs this in an emulated machine. A scene reads `NAME:MEBIBYTES[:COUNT][:tls]`. This program is both
//! the devices and their broker. It prints one line for each scene. It fails if sizegate is killed, or if a message to a
//! reading peer is lost.

#![allow(
    clippy::indexing_slicing,
    clippy::print_stdout,
    clippy::unwrap_used,
    reason = "a measurement must fail on unexpected results"
)]

use std::fs;
use std::io::{self, BufRead, BufReader, ErrorKind, Read, Write};
use std::net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream};
use std::path::PathBuf;
use std::process::{Child, Command, ExitCode, Stdio};
use std::sync::Arc;
use std::thread::sleep;
use std::time::{Duration, Instant};

use rustix::process::{Pid, Signal, kill_process};
use rustls::crypto::CryptoProvider;
use rustls::crypto::aws_lc_rs::cipher_suite::TLS13_CHACHA20_POLY1305_SHA256;
use rustls::crypto::aws_lc_rs::default_provider;
use rustls::{ClientConfig, ClientConnection, RootCertStore, StreamOwned};
use socket2::{Domain, SockRef, Socket, Type};
use wire::mqtt::{Connect, Version, sized_publish};

fn main() -> ExitCode {
    let mut words = std::env::args().skip(1);
    let program = words.next().expect("the program");
    let mut code = ExitCode::SUCCESS;
    for scene in words {
        let parts: Vec<&str> = scene.split(':').collect();
        let chosen_count = parts.get(2).and_then(|it| it.parse().ok());
        let count = chosen_count.unwrap_or(usize::MAX);
        let mut site = Site::start(&program, parts[1].parse().unwrap(), parts.contains(&"tls"));
        let began = Instant::now();
        let result = match parts[0] {
            "idle" => site.idle(count),
            "fast" => site.formerly_fast(count),
            "upload" => site.uploads(count),
            "storm" => site.storm(count),
            "burst" => site.burst(chosen_count),
            "paced" => site.paced(count),
            "resize" => site.resize(),
            other => panic!("no scene is named {other}"),
        };
        let is_alive = site.sizegate.try_wait().unwrap().is_none();
        let peak = site.number("memory.peak") >> 20;
        let state = if is_alive { "alive" } else { "KILLED" };
        println!(
            "{scene}: {result}; peak {peak} MiB; {state} after {} s",
            began.elapsed().as_secs()
        );
        if !is_alive || site.has_lost {
            code = ExitCode::FAILURE;
        }
    }
    code
}

/// A sizegate in a group of its own, with its devices.
struct Site {
    sizegate: Child,
    group: PathBuf,
    address: SocketAddr,
    broker: TcpListener,
    tls: Option<Arc<ClientConfig>>,
    fleet: Vec<Pair>,
    /// Whether a message to a reading peer has not arrived.
    has_lost: bool,
}

/// A device, and the broker's end of its connection. Neither blocks once the device is connected.
struct Pair {
    device: Box<dyn Stream>,
    broker: TcpStream,
}

impl Pair {
    /// The sender and the receiver.
    fn ends(&mut self, sender: Sender) -> [&mut dyn Stream; 2] {
        match sender {
            Sender::Device => [&mut *self.device, &mut self.broker],
            Sender::Broker => [&mut self.broker, &mut *self.device],
        }
    }
}

trait Stream: Read + Write {
    fn socket(&self) -> &TcpStream;
}

impl Stream for TcpStream {
    fn socket(&self) -> &TcpStream {
        self
    }
}

impl Stream for StreamOwned<ClientConnection, TcpStream> {
    fn socket(&self) -> &TcpStream {
        &self.sock
    }
}

/// The side that sends a message.
#[derive(Clone, Copy, PartialEq)]
enum Sender {
    Device,
    Broker,
}

impl Site {
    /// Connects devices until one is rejected. Then all get a message, and then all stall on a larger one.
    fn idle(&mut self, count: usize) -> String {
        let admitted = self.connect(count);
        let reached = self.send_to_readers(&publish(30_000), Sender::Broker);
        let stalled = self.stall(Sender::Broker);
        format!("{admitted}; 30 kB reach {reached}; all stall: {stalled}")
    }

    fn formerly_fast(&mut self, count: usize) -> String {
        let admitted = self.connect(count);
        let message = publish(400_000);
        // One after the other, so that each is fast.
        for pair in self.fleet.chunks_mut(1) {
            transfer(pair, &message, Sender::Broker);
        }
        format!("{admitted}; all stall: {}", self.stall(Sender::Broker))
    }

    fn uploads(&mut self, count: usize) -> String {
        let admitted = self.connect(count);
        format!(
            "{admitted}; all upload to a blocked broker: {}",
            self.stall(Sender::Device)
        )
    }

    /// All devices open their connections, and only then send their CONNECT.
    fn storm(&mut self, count: usize) -> String {
        let devices: Vec<_> = (0..count).map(|_| self.dial()).collect();
        sleep(Duration::from_secs(2));
        let admitted = devices
            .into_iter()
            .filter_map(|it| self.log_in(it.ok()?).ok());
        self.fleet = admitted.collect();
        format!(
            "{} of {count} are in at the first attempt",
            self.fleet.len()
        )
    }

    /// All devices publish 200 messages of 1 kB at once, and the broker reads. By default, they are as many as the
    /// sizing rule of docs/guide/size-memory.md allows. More than that may be reset.
    fn burst(&mut self, count: Option<usize>) -> String {
        let each = if self.tls.is_some() { 150 } else { 100 } << 10;
        let allowed = (self.number("memory.max") - (4 << 20)) / each;
        let count = count.unwrap_or(allowed);
        let admitted = self.connect(count);
        let messages = publish(1_000).repeat(200);
        let reached = self.send_to_readers(&messages, Sender::Device);
        self.has_lost &= count <= allowed;
        format!("{admitted}; the burst of {reached} arrives")
    }

    /// The last device gets a message every 300 ms, first while memory is plentiful, and then at 80 % of the limit.
    fn paced(&mut self, count: usize) -> String {
        let (admitted, plentiful) = (self.connect(count), self.delays());
        self.limit_for_a_use_of(80);
        format!("{admitted}; {plentiful}; at 80 %: {}", self.delays())
    }

    /// The limit of a full fleet is doubled, and later lowered below its first value.
    fn resize(&mut self) -> String {
        let first = self.connect(usize::MAX);
        self.set_limit(2 * self.number("memory.max"));
        let second = self.connect(usize::MAX);
        self.fleet.truncate(self.fleet.len() / 4);
        sleep(Duration::from_secs(5));
        let lowered = self.limit_for_a_use_of(75) >> 20;
        let stalled = self.stall(Sender::Broker);
        format!("{first}; doubled: {second}; a quarter stall at {lowered} MiB: {stalled}")
    }

    /// The median delays of the last device's messages.
    fn delays(&mut self) -> String {
        let last = self.fleet.len() - 1;
        let medians = [1_200, 4_000, 30_000, 90_000].map(|size| {
            let message = publish(size);
            let mut delays = [(); 5].map(|()| {
                sleep(Duration::from_millis(300));
                let began = Instant::now();
                assert_eq!(
                    transfer(&mut self.fleet[last..], &message, Sender::Broker),
                    1
                );
                began.elapsed()
            });
            delays.sort();
            format!("{size} bytes take {:.1?}", delays[2])
        });
        medians.join(", ")
    }

    fn limit_for_a_use_of(&self, percent: usize) -> usize {
        self.set_limit(self.number("memory.current") * 100 / percent);
        self.number("memory.max")
    }

    fn set_limit(&self, bytes: usize) {
        fs::write(self.group.join("memory.max"), bytes.to_string()).unwrap();
        sleep(Duration::from_secs(5));
    }

    fn start(program: &str, mebibytes: usize, uses_tls: bool) -> Self {
        let broker = Socket::new(Domain::IPV4, Type::STREAM, None).unwrap();
        // Accepted sockets inherit these sizes, which keep the peers' own memory small.
        broker.set_recv_buffer_size(PEER_BUFFER).unwrap();
        broker.set_send_buffer_size(16 * PEER_BUFFER).unwrap();
        broker.set_read_timeout(Some(PATIENCE)).unwrap();
        broker
            .bind(&SocketAddr::from((Ipv4Addr::LOCALHOST, 0)).into())
            .unwrap();
        broker.listen(16).unwrap();
        let broker = TcpListener::from(broker);
        let group = PathBuf::from(format!(
            "/sys/fs/cgroup/fleet-{}",
            broker.local_addr().unwrap().port()
        ));
        fs::create_dir(&group).unwrap();
        fs::write(group.join("memory.max"), (mebibytes << 20).to_string()).unwrap();

        let mut command = Command::new("sh");
        command.args(["-c", "echo $$ >\"$0\"/cgroup.procs && exec \"$@\""]);
        command
            .arg(&group)
            .args([program, "--listen=127.0.0.1:0", "--admin=off"]);
        // The devices log in one after the other, and the emulated machine is slow.
        command.arg("--handshake-timeout=5m");
        command.arg(format!("--upstream={}", broker.local_addr().unwrap()));
        command.arg(format!(
            "--threads={}",
            std::thread::available_parallelism().unwrap()
        ));
        let tls = uses_tls.then(|| {
            let certified = rcgen::generate_simple_self_signed(["localhost".to_owned()]).unwrap();
            fs::write(
                "server.pem",
                certified.cert.pem() + &certified.signing_key.serialize_pem(),
            )
            .unwrap();
            command.args(["--tls-cert=server.pem", "--tls-key=server.pem"]);
            let mut roots = RootCertStore::empty();
            roots.add(certified.cert.der().clone()).unwrap();
            // An emulated processor needs minutes for the AES of a burst.
            let provider = CryptoProvider {
                cipher_suites: vec![TLS13_CHACHA20_POLY1305_SHA256],
                ..default_provider()
            };
            Arc::new(
                ClientConfig::builder_with_provider(provider.into())
                    .with_protocol_versions(&[&rustls::version::TLS13])
                    .unwrap()
                    .with_root_certificates(roots)
                    .with_no_client_auth(),
            )
        });
        let mut sizegate = command.stderr(Stdio::piped()).spawn().unwrap();
        let mut lines = BufReader::new(sizegate.stderr.take().unwrap())
            .lines()
            .map_while(Result::ok);
        let listening = lines.find_map(|line| {
            Some(
                line.split_once("listen=\"")?
                    .1
                    .split_once('"')?
                    .0
                    .to_owned(),
            )
        });
        std::thread::spawn(move || {
            lines
                .filter(|it| it.contains("panicked"))
                .for_each(|it| println!("{it}"))
        });
        Self {
            sizegate,
            group,
            address: listening.expect("sizegate listens").parse().unwrap(),
            broker,
            tls,
            fleet: Vec::new(),
            has_lost: false,
        }
    }

    fn connect(&mut self, count: usize) -> String {
        while self.fleet.len() < count {
            let began = Instant::now();
            match self.dial().and_then(|device| self.log_in(device)) {
                Ok(pair) => self.fleet.push(pair),
                Err(error) => {
                    let (admitted, seconds) = (self.fleet.len(), began.elapsed().as_secs_f64());
                    return format!(
                        "{admitted} get in, and the next sees {:?} after {seconds:.1} s",
                        error.kind()
                    );
                }
            }
        }
        format!("{count} get in")
    }

    /// Connects like a small device behind Ethernet.
    fn dial(&self) -> io::Result<TcpStream> {
        let socket = Socket::new(Domain::IPV4, Type::STREAM, None)?;
        socket.set_tcp_mss(1_460)?;
        socket.set_tcp_nodelay(true)?;
        socket.set_recv_buffer_size(PEER_BUFFER)?;
        socket.set_send_buffer_size(16 * PEER_BUFFER)?;
        socket.set_read_timeout(Some(PATIENCE))?;
        socket.connect(&self.address.into())?;
        Ok(socket.into())
    }

    fn log_in(&self, socket: TcpStream) -> io::Result<Pair> {
        let mut device: Box<dyn Stream> = match &self.tls {
            None => Box::new(socket),
            Some(config) => {
                let connection =
                    ClientConnection::new(Arc::clone(config), "localhost".try_into().unwrap());
                Box::new(StreamOwned::new(connection.unwrap(), socket))
            }
        };
        let connect = Connect::new(Version::V311, "device").encode();
        device.write_all(&connect)?;
        device.flush()?;
        // A device that is rejected is reset, and the broker never hears of it.
        let mut broker = self.accept_unless_reset(device.socket())?;
        broker.read_exact(&mut vec![0; connect.len()])?;
        broker.write_all(Version::V311.connack())?;
        device.read_exact(&mut [0; 4])?;
        broker.set_nodelay(true)?;
        broker.set_nonblocking(true)?;
        device.socket().set_nonblocking(true)?;
        Ok(Pair { device, broker })
    }

    fn accept_unless_reset(&self, device: &TcpStream) -> io::Result<TcpStream> {
        use rustix::event::{PollFd, PollFlags, poll};
        let mut sockets = [
            PollFd::new(&self.broker, PollFlags::IN),
            PollFd::new(device, PollFlags::RDHUP),
        ];
        poll(&mut sockets, Some(&PATIENCE.try_into().unwrap()))?;
        match sockets.map(|it| !it.revents().is_empty()) {
            [true, _] => Ok(self.broker.accept()?.0),
            [false, true] => Err(ErrorKind::ConnectionReset.into()),
            [false, false] => Err(ErrorKind::TimedOut.into()),
        }
    }

    fn send_to_readers(&mut self, message: &[u8], sender: Sender) -> usize {
        let reached = transfer(&mut self.fleet, message, sender);
        self.has_lost |= reached < self.fleet.len();
        reached
    }

    /// One side of each connection sends as much as the sockets take while sizegate gets no CPU. Nobody reads.
    fn stall(&mut self, sender: Sender) -> String {
        let (message, pid) = (publish(300_000), Pid::from_child(&self.sizegate));
        let mut sent = vec![0; self.fleet.len()];
        for signal in [Signal::STOP, Signal::CONT, Signal::CONT] {
            kill_process(pid, signal).unwrap();
            for (pair, sent) in self.fleet.iter_mut().zip(&mut sent) {
                let [stream, _] = pair.ends(sender);
                while let Ok(len @ 1..) = stream.write(&message[*sent..]) {
                    *sent += len;
                }
            }
            sleep(Duration::from_secs(if signal == Signal::STOP {
                1
            } else {
                8
            }));
        }
        let is_reset = |pair: &&Pair| pair.broker.peer_addr().is_err();
        let reset = self.fleet.iter().filter(is_reset).count();
        format!(
            "{reset} reset, {} MiB in use",
            self.number("memory.current") >> 20
        )
    }

    fn number(&self, file: &str) -> usize {
        fs::read_to_string(self.group.join(file))
            .unwrap()
            .trim()
            .parse()
            .unwrap()
    }
}

impl Drop for Site {
    fn drop(&mut self) {
        for pair in &self.fleet {
            for socket in [pair.device.socket(), &pair.broker] {
                let _ = SockRef::from(socket).set_linger(Some(Duration::ZERO));
            }
        }
        let _ = self.sizegate.kill();
        let _ = self.sizegate.wait();
        let _ = fs::remove_dir(&self.group);
    }
}

/// One side sends a message on all these connections at once, and the other reads. Returns how many get all of it.
fn transfer(pairs: &mut [Pair], message: &[u8], sender: Sender) -> usize {
    let mut open: Vec<_> = pairs
        .iter_mut()
        .map(|pair| (pair.ends(sender), 0, 0))
        .collect();
    let (mut reached, mut moved_at, mut room) = (0, Instant::now(), vec![0; 64 << 10]);
    while !open.is_empty() && moved_at.elapsed() < PATIENCE {
        for ([from, _], sent, _) in &mut open {
            if *sent < message.len() {
                *sent += from.write(&message[*sent..]).unwrap_or(0);
            }
            // TLS may still hold some of it.
            let _ = from.flush();
        }
        open.retain_mut(|([_, to], _, received)| {
            loop {
                match to.read(&mut room) {
                    Ok(len @ 1..) => (*received, moved_at) = (*received + len, Instant::now()),
                    Err(error) if error.kind() == ErrorKind::WouldBlock => break,
                    _ => return false,
                }
            }
            reached += usize::from(*received == message.len());
            *received < message.len()
        });
        std::thread::yield_now();
    }
    reached
}

fn publish(size: usize) -> Vec<u8> {
    sized_publish(Version::V311, 0, "t", size)
}

/// The receive buffer of a peer, before the kernel doubles it.
const PEER_BUFFER: usize = 8 << 10;
const PATIENCE: Duration = Duration::from_secs(30);

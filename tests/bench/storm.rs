//! A fleet of TLS devices returns at once, while a connected client publishes at QoS 1 every 5 ms.
//!
//! Each device completes its handshake, and waits for its CONNACK. The proxy has a processor of its own.

use std::fs;
use std::io::{self, Read, Write};
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::thread;
use std::time::{Duration, Instant};

use rcgen::RsaKeySize::{self, _2048, _4096};
use rcgen::{
    BasicConstraints, Certificate, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair,
};
use rustix::thread::sched_setaffinity;
use rustls::client::Resumption;
use rustls::pki_types::PrivateKeyDer;
use rustls::{ClientConfig, ClientConnection, RootCertStore, StreamOwned};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::{TcpSocket, TcpStream};
use tokio::runtime::{Builder, Runtime};
use tokio::task::JoinSet;
use tokio_rustls::{TlsAcceptor, TlsConnector};
use wire::mqtt::{Connect, PUBACK, Version::V311, ack, sized_publish};

use crate::load::Pattern;
use crate::proxies::{EARLIER, Proxy, command};
use crate::table::{median, processors, raise_descriptor_limit, rounds};
use crate::tls;

struct Storm {
    title: &'static str,
    devices: usize,
    /// The key of the proxy; none for P-256.
    rsa: Option<RsaKeySize>,
    /// The connected clients that send tiny messages as fast as they can.
    busy_clients: usize,
    /// Further flags. Only sizegate plays such a storm.
    flags: &'static str,
}

#[rustfmt::skip]
const STORMS: [Storm; 7] = [
    Storm { title: "3,000 devices, P-256", devices: 3_000, rsa: None, busy_clients: 0, flags: "" },
    Storm { title: "3,000 devices, RSA 2048", devices: 3_000, rsa: Some(_2048), busy_clients: 0, flags: "" },
    Storm { title: "1,000 devices, RSA 4096", devices: 1_000, rsa: Some(_4096), busy_clients: 0, flags: "" },
    Storm { title: "1,000 devices, RSA 2048, on a full thread", devices: 1_000, rsa: Some(_2048), busy_clients: 16, flags: "" },
    Storm { title: "1,000 devices, RSA 2048, with client certificates", devices: 1_000, rsa: Some(_2048), busy_clients: 0,
        flags: "--tls-client-ca=ca.pem" },
    Storm { title: "1,000 devices, RSA 2048, with TLS to the broker", devices: 1_000, rsa: Some(_2048), busy_clients: 0,
        flags: "--upstream-tls --upstream-tls-ca=ca.pem --upstream-tls-cert=both.pem --upstream-tls-key=both.pem" },
    Storm { title: "1,000 devices, RSA 2048, with issued certificates", devices: 1_000, rsa: Some(_2048), busy_clients: 0,
        flags: "--tls-client-ca=ca.pem --upstream-tls --upstream-tls-ca=ca.pem --upstream-tls-issuer=ca.pem --upstream-tls-issuer-key=ca.pem" },
];

/// The time between two messages of the connected client.
const INTERVAL: Duration = Duration::from_millis(5);

/// Prints the median wait of the connected client and the duration, for each storm whose title contains the text.
pub(crate) fn print(text: &str) {
    raise_descriptor_limit();
    let mut names = vec!["sizegate", "HAProxy", "nginx"];
    names.extend(std::env::var_os(EARLIER).map(|_| EARLIER));
    println!(
        "| storm | {} |\n| --- |{}",
        names.join(" | "),
        " ---: |".repeat(names.len())
    );
    for storm in STORMS.iter().filter(|storm| storm.title.contains(text)) {
        let site = Site::new(storm);
        let once = |name: &&str| {
            let plays = storm.flags.is_empty() || ["sizegate", EARLIER].contains(name);
            // A new thread, because the processors are chosen for each thread.
            plays.then(|| {
                thread::scope(|scope| scope.spawn(|| measure(storm, &site, name)).join().unwrap())
            })
        };
        let rounds: Vec<Vec<_>> = (0..rounds())
            .map(|_| names.iter().map(once).collect())
            .collect();
        let cell = |column: usize| {
            let (waits, durations) = rounds
                .iter()
                .map(|round| round[column])
                .collect::<Option<_>>()?;
            Some(format!(
                "{:.1} ms, {:.1} s",
                median(waits) * 1e3,
                median(durations)
            ))
        };
        let cells = Vec::from_iter((0..names.len()).map(|column| cell(column).unwrap_or_default()));
        println!("| {} | {} |", storm.title, cells.join(" | "));
    }
}

/// The certificates of a storm.
struct Site {
    ca_pem: String,
    proxy_pem: String,
    /// Each device has a certificate of its own, so that the proxy has to issue one for each.
    devices: Vec<Arc<ClientConfig>>,
    broker: Option<TlsAcceptor>,
}

impl Site {
    fn new(storm: &Storm) -> Self {
        let mut params = CertificateParams::default();
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        let ca = CertifiedIssuer::self_signed(params, tls::key()).unwrap();
        let sign = |name: &str, key: &KeyPair| -> Certificate {
            let mut params = CertificateParams::new([name.to_owned()]).unwrap();
            params.distinguished_name.push(DnType::CommonName, name);
            params.signed_by(key, &ca).unwrap()
        };
        let mut roots = RootCertStore::empty();
        roots.add(ca.der().clone()).unwrap();
        let roots = Arc::new(roots);
        let key = tls::key();
        let private = || PrivateKeyDer::Pkcs8(key.serialize_der().into());
        let device = |number| {
            let certificate = sign(&format!("device-{number}"), &key);
            let mut config = tls::client(tls::usual_provider(), &roots, certificate, private());
            config.resumption = Resumption::disabled();
            Arc::new(config)
        };
        let broker = tls::server(&roots, sign("127.0.0.1", &key), private());
        let proxy_key = match storm.rsa {
            Some(size) => KeyPair::generate_rsa_for(&rcgen::PKCS_RSA_SHA256, size).unwrap(),
            None => tls::key(),
        };
        Self {
            ca_pem: ca.pem() + &ca.key().serialize_pem(),
            proxy_pem: sign("127.0.0.1", &proxy_key).pem() + &proxy_key.serialize_pem(),
            devices: (0..storm.devices).map(device).collect(),
            broker: storm
                .flags
                .contains("--upstream-tls")
                .then(|| Arc::new(broker).into()),
        }
    }
}

/// The median wait and the duration of one storm, in seconds.
fn measure(storm: &Storm, site: &Site, name: &str) -> (f64, f64) {
    let [for_proxy, for_load] = processors(Pattern::Flood(storm.devices, 1));
    sched_setaffinity(None, &for_load).unwrap();
    let broker = start_broker(site.broker.clone());
    sched_setaffinity(None, &for_proxy).unwrap();
    let proxy = Proxy::spawn(|folder, address| {
        fs::write(folder.join("both.pem"), &site.proxy_pem).unwrap();
        fs::write(folder.join("ca.pem"), &site.ca_pem).unwrap();
        let mut command = command(name, folder, address, broker, true);
        command
            .current_dir(folder)
            .args(storm.flags.split_whitespace());
        command
    });
    sched_setaffinity(None, &for_load).unwrap();
    let connect = || connect(proxy.address, &site.devices[0]);
    let is_over = &AtomicBool::new(false);
    let publisher = connect();
    thread::scope(|scope| {
        for mut client in Vec::from_iter((0..storm.busy_clients).map(|_| connect())) {
            let batch = sized_publish(V311, 0, "t", 8).repeat(8_192);
            scope.spawn(move || {
                yield_to_publisher();
                while !is_over.load(Relaxed) {
                    client.write_all(&batch).unwrap();
                }
            });
        }
        let waits = scope.spawn(|| publish_until(is_over, publisher));
        yield_to_publisher();
        let start = Instant::now();
        let devices = site
            .devices
            .iter()
            .map(|config| device(proxy.address, Arc::clone(config)));
        let runtime = runtime();
        let connected = runtime.block_on(async { JoinSet::from_iter(devices).join_all().await });
        let duration = start.elapsed().as_secs_f64();
        is_over.store(true, Relaxed);
        assert_eq!(
            connected.iter().flatten().count(),
            storm.devices,
            "the devices behind {name}"
        );
        (median(waits.join().unwrap()), duration)
    })
}

/// Lowers the priority of this thread, so that the waits are those for the proxy.
fn yield_to_publisher() {
    rustix::process::nice(19).unwrap();
}

/// The wait of each message in seconds. A slow round trip also counts for each message that was due meanwhile.
fn publish_until(is_over: &AtomicBool, mut client: impl Read + Write) -> Vec<f64> {
    let message = sized_publish(V311, 1, "t", 64);
    let mut waits = Vec::new();
    while !is_over.load(Relaxed) {
        let mut due = Instant::now();
        client.write_all(&message).unwrap();
        client.read_exact(&mut [0; 4]).unwrap();
        let answered = Instant::now();
        while due <= answered {
            waits.push((answered - due).as_secs_f64());
            due += INTERVAL;
        }
        thread::sleep(due - answered);
    }
    waits
}

fn connect(proxy: SocketAddr, config: &Arc<ClientConfig>) -> impl Read + Write + use<> {
    let socket = std::net::TcpStream::connect(proxy).unwrap();
    socket.set_nodelay(true).unwrap();
    let connection = ClientConnection::new(Arc::clone(config), proxy.ip().into()).unwrap();
    let mut client = StreamOwned::new(connection, socket);
    client.write_all(&Connect::new(V311, "").encode()).unwrap();
    client.read_exact(&mut [0; 4]).unwrap();
    client
}

/// Connects a device, which stays connected until the result is dropped.
async fn device(proxy: SocketAddr, config: Arc<ClientConfig>) -> io::Result<impl Send> {
    let socket = TcpStream::connect(proxy).await?;
    socket.set_nodelay(true)?;
    let mut device = TlsConnector::from(config)
        .connect(proxy.ip().into(), socket)
        .await?;
    device.write_all(&Connect::new(V311, "").encode()).await?;
    device.read_exact(&mut [0; 4]).await?;
    Ok(device)
}

fn start_broker(tls: Option<TlsAcceptor>) -> SocketAddr {
    let socket = TcpSocket::new_v4().unwrap();
    socket.bind((Ipv4Addr::LOCALHOST, 0).into()).unwrap();
    let address = socket.local_addr().unwrap();
    let runtime = runtime();
    let listener = runtime.block_on(async { socket.listen(4_096) }).unwrap();
    let accepting = async move {
        while let Ok((client, _)) = listener.accept().await {
            let tls = tls.clone();
            tokio::spawn(async move {
                client.set_nodelay(true)?;
                match tls {
                    Some(tls) => serve(tls.accept(client).await?).await,
                    None => serve(client).await,
                }
            });
        }
    };
    thread::spawn(move || runtime.block_on(accepting));
    address
}

/// Accepts a client. Acknowledges its messages if the first has QoS 1.
async fn serve(mut client: impl AsyncRead + AsyncWrite + Unpin) -> io::Result<()> {
    client
        .read_exact(&mut Connect::new(V311, "").encode())
        .await?;
    client.write_all(V311.connack()).await?;
    let acknowledges = client.read_u8().await? == 0x32;
    let mut buffer = vec![0; 256 << 10];
    while client.read(&mut buffer).await? > 0 {
        if acknowledges {
            client.write_all(&ack(PUBACK, 7)).await?;
        }
    }
    Ok(())
}

fn runtime() -> Runtime {
    Builder::new_current_thread().enable_io().build().unwrap()
}

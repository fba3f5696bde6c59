//! What `--upstream-tls-issuer` adds to a connection with client certificates on both sides.

use std::fs;
use std::io::{self, Read, Write};
use std::net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream};
use std::process::Command;
use std::sync::Arc;

use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa};
use rustls::pki_types::PrivateKeyDer;
use rustls::{
    ClientConfig, ClientConnection, RootCertStore, ServerConfig, ServerConnection, StreamOwned,
};

use crate::proxies::{Proxy, program};
use crate::tls;

/// Prints the processor time of a connection with a fixed certificate for the broker, and with issued ones.
pub(crate) fn print() {
    let mut params = CertificateParams::default();
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    let ca = CertifiedIssuer::self_signed(params, tls::key()).unwrap();
    let key = tls::key();
    let private = || PrivateKeyDer::Pkcs8(key.serialize_der().into());
    let sign = |name: &str| {
        let mut params = CertificateParams::new([name.to_owned()]).unwrap();
        params.distinguished_name.push(DnType::CommonName, name);
        params.signed_by(&key, &ca).unwrap()
    };
    let mut roots = RootCertStore::empty();
    roots.add(ca.der().clone()).unwrap();
    let roots = Arc::new(roots);
    let own = sign("127.0.0.1");
    let broker = broker(tls::server(&roots, own.der().clone(), private()).into());
    let proxies = [FIXED, ISSUER, ISSUER].map(|flags| {
        Proxy::spawn(|folder, listen| {
            fs::write(folder.join("ca"), ca.pem() + &ca.key().serialize_pem()).unwrap();
            fs::write(folder.join("own"), own.pem() + &key.serialize_pem()).unwrap();
            let mut command = Command::new(program());
            command
                .current_dir(folder)
                .args(COMMON.split(' '))
                .args(flags);
            command.args([
                format!("--listen=tls://{listen}"),
                format!("--upstream={broker}"),
            ]);
            command
        })
    });
    let device = |number| {
        let certificate = sign(&format!("device-{number}"));
        Arc::new(tls::client(tls::provider(), &roots, certificate, private()))
    };
    let (returning, before) = (device(0), proxies.each_ref().map(Proxy::cpu));
    // The proxies alternate, so that a change in the machine's speed affects all of them.
    for new in (0..CONNECTIONS).map(device) {
        for (proxy, device) in proxies.iter().zip([&new, &new, &returning]) {
            connect(proxy.address, Arc::clone(device)).unwrap();
        }
    }
    let times = [0, 1, 2].map(|at| (proxies[at].cpu() - before[at]) / CONNECTIONS);
    println!("| certificate for the broker | CPU for a connection | added |\n| --- | --- | --- |");
    for (name, time) in ["fixed", "issued, new device", "issued, returning device"]
        .into_iter()
        .zip(times)
    {
        let added = 100.0 * (time.div_duration_f64(times[0]) - 1.0);
        println!("| {name} | {} µs | {added:.0} % |", time.as_micros());
    }
}

/// Starts a broker that accepts one client at a time.
fn broker(config: Arc<ServerConfig>) -> SocketAddr {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
    let address = listener.local_addr().unwrap();
    std::thread::spawn(move || {
        for socket in listener.incoming().map(Result::unwrap) {
            socket.set_nodelay(true).unwrap();
            let mut client =
                StreamOwned::new(ServerConnection::new(Arc::clone(&config)).unwrap(), socket);
            client.read_exact(&mut [0; CONNECT.len()]).unwrap();
            client.write_all(b"\x20\x02\0\0").unwrap();
            // The end may be a reset.
            let _ = client.read_to_end(&mut Vec::new());
        }
    });
    address
}

/// Connects, waits for the CONNACK, and leaves.
fn connect(proxy: SocketAddr, config: Arc<ClientConfig>) -> io::Result<()> {
    let socket = TcpStream::connect(proxy)?;
    socket.set_nodelay(true)?;
    let mut stream = StreamOwned::new(
        ClientConnection::new(config, proxy.ip().into()).unwrap(),
        socket,
    );
    stream.write_all(CONNECT)?;
    stream.read_exact(&mut [0; 4])
}

const CONNECTIONS: u32 = 2_000;
const CONNECT: &[u8] = b"\x10\x0C\0\x04MQTT\x04\x02\0\0\0\0";
const COMMON: &str = "--tls-cert=own --tls-key=own --tls-client-ca=ca --upstream-tls \
                      --upstream-tls-ca=ca --admin=off --log-level=error";
const FIXED: [&str; 2] = ["--upstream-tls-cert=own", "--upstream-tls-key=own"];
const ISSUER: [&str; 2] = ["--upstream-tls-issuer=ca", "--upstream-tls-issuer-key=ca"];

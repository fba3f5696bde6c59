//! The proxies that are compared, each with one thread and without an access log.

use std::ffi::OsStr;
use std::fs;
use std::net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::Arc;
use std::time::{Duration, Instant};

use rcgen::CertificateParams;
use rustix::process::{Pid, Signal, kill_process};
use rustls::crypto::{CryptoProvider, aws_lc_rs};
use rustls::{ClientConfig, RootCertStore};
use tempfile::TempDir;

use crate::tls;
use crate::usage::Usage;

/// The names of the proxies.
pub(crate) const NAMES: [&str; 4] = ["sizegate", "HAProxy", "HAProxy, splicing", "nginx"];

/// The name of the reader that refusing is compared with.
pub(crate) const DISCARDING: &str = "kernel discards";

/// The name of the tokio relay without parsing or timers.
pub(crate) const BARE: &str = "bare relay";

/// The name of another build of sizegate, and of the variable with its path.
pub(crate) const EARLIER: &str = "EARLIER";

/// The flag that keeps sizegate from logging each connection.
pub(crate) const QUIET: &str = "--log-level=error";

const SPLICING: &str = " option splice-request\n option splice-response\n";

/// A running proxy. Dropping it kills the process.
pub(crate) struct Proxy {
    child: Child,
    pub(crate) address: SocketAddr,
    /// The configuration of clients that use TLS.
    pub(crate) tls: Option<Arc<ClientConfig>>,
    _folder: TempDir,
}

impl Proxy {
    /// Starts a proxy in front of this broker, and waits until it accepts clients.
    pub(crate) fn start(name: &str, broker: SocketAddr, uses_tls: bool) -> Self {
        let mut tls = None;
        let mut proxy = Self::spawn(|folder, address| {
            tls = uses_tls.then(|| certificate(folder));
            command(name, folder, address, broker, uses_tls)
        });
        proxy.tls = tls;
        proxy
    }

    /// Starts a server with a folder and a free address, and waits until it accepts clients.
    pub(crate) fn spawn(command: impl FnOnce(&Path, SocketAddr) -> Command) -> Self {
        Self::spawn_on(crate::network::host(), command)
    }

    /// Starts a server on a free port of this address.
    pub(crate) fn spawn_on(
        host: Ipv4Addr,
        command: impl FnOnce(&Path, SocketAddr) -> Command,
    ) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let listener = TcpListener::bind((host, 0)).unwrap();
        let address = listener.local_addr().unwrap();
        drop(listener);
        let mut command = command(folder.path(), address);
        let name = command.get_program().display().to_string();
        let child = command.stdout(Stdio::null()).spawn();
        let child = child.unwrap_or_else(|error| panic!("{name}: {error}"));
        let start = Instant::now();
        // sizegate listens for an instant to take its port, and then closes it until the broker has answered.
        let mut successes = 0;
        while successes < 2 {
            successes = TcpStream::connect(address).map_or(0, |_| successes + 1);
            assert!(
                start.elapsed() < Duration::from_secs(60),
                "{name} does not listen"
            );
            std::thread::sleep(Duration::from_millis(2));
        }
        Self {
            child,
            address,
            tls: None,
            _folder: folder,
        }
    }

    /// Ends the proxy with SIGTERM, and waits for that.
    pub(crate) fn stop(mut self) {
        kill_process(Pid::from_child(&self.child), Signal::TERM).unwrap();
        // nginx misses a signal that arrives just before it waits, until an event wakes it.
        _ = TcpStream::connect(self.address);
        self.child.wait().unwrap();
    }

    /// The processor time that the proxy has used.
    pub(crate) fn cpu(&self) -> Duration {
        Usage::of(self.child.id()).cpu()
    }

    /// The resident memory of the proxy in bytes, without shared pages.
    pub(crate) fn memory(&self) -> f64 {
        Usage::of(self.child.id()).memory()
    }
}

impl Drop for Proxy {
    fn drop(&mut self) {
        self.child.kill().unwrap();
        self.child.wait().unwrap();
    }
}

/// The command that runs a proxy. For TLS, the folder needs a certificate and its key in `both.pem`.
pub(crate) fn command(
    name: &str,
    folder: &Path,
    address: SocketAddr,
    broker: SocketAddr,
    uses_tls: bool,
) -> Command {
    let own = |arguments: &[&str]| {
        let mut command = Command::new(std::env::current_exe().unwrap());
        command.args(arguments);
        command
    };
    match name {
        "HAProxy" => haproxy(folder, address, broker, uses_tls, ""),
        "HAProxy, splicing" => haproxy(folder, address, broker, uses_tls, SPLICING),
        "nginx" => nginx(folder, address, broker, uses_tls),
        DISCARDING => own(&["discard", &address.to_string()]),
        BARE => own(&["relay", &address.to_string(), &broker.to_string()]),
        EARLIER => sizegate(
            &std::env::var(EARLIER).unwrap(),
            folder,
            address,
            broker,
            uses_tls,
        ),
        _ => sizegate(&program(), folder, address, broker, uses_tls),
    }
}

/// The static program that sizegate ships, in the same target folder as this program. `SIZEGATE_TEST_PROGRAM` names another.
pub(crate) fn program() -> PathBuf {
    let shipped = std::env::current_exe()
        .unwrap()
        .with_file_name("../../image/sizegate");
    let path = std::env::var_os("SIZEGATE_TEST_PROGRAM").map_or(shipped, PathBuf::from);
    assert!(
        path.exists(),
        "{} is missing: tests/run image",
        path.display()
    );
    path
}

fn sizegate(
    program: &impl AsRef<OsStr>,
    folder: &Path,
    listen: SocketAddr,
    broker: SocketAddr,
    uses_tls: bool,
) -> Command {
    let mut command = Command::new(program);
    let scheme = if uses_tls { "tls" } else { "tcp" };
    command
        .args([
            "--listen",
            &format!("{scheme}://{listen}"),
            "--upstream",
            &broker.to_string(),
        ])
        // Only the messages of the rows for refusals are over the limits.
        .args([
            "--max-message-size",
            "2Mi",
            "--max-receive-size",
            "2Mi",
            "--no-advertise",
        ])
        .args(["--admin", "off", QUIET]);
    if uses_tls {
        command.arg("--tls-cert").arg(folder.join("both.pem"));
        command.arg("--tls-key").arg(folder.join("both.pem"));
    }
    command
}

fn haproxy(
    folder: &Path,
    listen: SocketAddr,
    broker: SocketAddr,
    uses_tls: bool,
    options: &str,
) -> Command {
    let both = folder.join("both.pem").display().to_string();
    let tls = if uses_tls {
        format!("ssl crt {both}")
    } else {
        String::new()
    };
    let text = format!(
        "global\n nbthread 1\n no strict-limits\n maxconn 9100\n maxpipes 500\n tune.pipesize 1048576\n\
         defaults\n mode tcp\n timeout connect 5s\n timeout client 1h\n timeout server 1h\n\
         listen relay\n bind {listen} {tls}\n server broker {broker}\n{options}"
    );
    let file = folder.join("haproxy.cfg");
    fs::write(&file, text).unwrap();
    let mut command = Command::new("/usr/sbin/haproxy");
    command.arg("-db").arg("-f").arg(file);
    command
}

fn nginx(folder: &Path, listen: SocketAddr, broker: SocketAddr, uses_tls: bool) -> Command {
    let folder = folder.display();
    let (ssl, tls) = match uses_tls {
        true => (
            " ssl",
            format!(
                "ssl_protocols TLSv1.3; ssl_certificate {folder}/both.pem; ssl_certificate_key {folder}/both.pem;"
            ),
        ),
        false => ("", String::new()),
    };
    let text = format!(
        "load_module /usr/lib/nginx/modules/ngx_stream_module.so;\n\
         daemon off;\nmaster_process off;\nerror_log stderr warn;\npid {folder}/nginx.pid;\n\
         events {{ worker_connections 19500; }}\n\
         stream {{ {tls} proxy_timeout 1h; server {{ listen {listen}{ssl} backlog=4096; proxy_pass {broker}; }} }}\n"
    );
    let file = format!("{folder}/nginx.conf");
    fs::write(&file, text).unwrap();
    let mut command = Command::new("/usr/sbin/nginx");
    command.args(["-e", "stderr", "-c", &file]);
    command
}

/// Writes a certificate with its key, and returns a configuration that trusts it. All proxies use the same
/// cipher suite.
pub(crate) fn certificate(folder: &Path) -> Arc<ClientConfig> {
    let key = tls::key();
    let params = CertificateParams::new(["127.0.0.1".to_owned()]).unwrap();
    let cert = params.self_signed(&key).unwrap();
    let both = cert.pem() + &key.serialize_pem();
    fs::write(folder.join("both.pem"), both).unwrap();
    let mut roots = RootCertStore::empty();
    roots.add(cert.der().clone()).unwrap();
    let provider = CryptoProvider {
        cipher_suites: vec![aws_lc_rs::cipher_suite::TLS13_AES_256_GCM_SHA384],
        ..tls::provider()
    };
    let config = ClientConfig::builder_with_provider(Arc::new(provider))
        .with_protocol_versions(&[&rustls::version::TLS13])
        .unwrap()
        .with_root_certificates(roots)
        .with_no_client_auth();
    Arc::new(config)
}

//! sizegate: a transparent TCP proxy that keeps oversized messages away from a broker.
//!
//! To embed it, parse the flags of the program with [`cli::parse`], check them with
//! [`config::Config::new`], and start a [`run::Sidecar`]:
//!
//! ```
//! use sizegate::{cli, config::Config, run::Sidecar};
//! # use std::io::{Read, Write};
//! # let listener = std::net::TcpListener::bind("127.0.0.1:0")?;
//! # let broker = listener.local_addr()?;
//!
//! let upstream = format!("--upstream={broker}");
//! let words = ["sizegate", "--listen=127.0.0.1:0", &upstream, "--max-message-size=100", "--admin=off"];
//! let line = cli::parse(words.into_iter().map(Into::into)).map_err(|exit| exit.text)?;
//! let sidecar = Sidecar::start(Config::new(&line)?)?;
//!
//! // The port is open, and clients are served as soon as the sidecar runs.
//! let address = sidecar.listen[0];
//! std::thread::spawn(move || sidecar.run());
//! let client = std::net::TcpStream::connect(address)?;
//! # let mut client = client;
//! # client.set_read_timeout(Some(std::time::Duration::from_mins(3)))?;
//! # client.write_all(b"\x10\x0E\0\x04MQTT\x05\x02\0\0\0\0\x01c")?;
//! # let (mut broker, _) = listener.accept()?;
//! # broker.read_exact(&mut [0; 16])?;
//! # broker.write_all(b"\x20\x03\0\0\0")?;
//! # let mut head = [0; 2];
//! # client.read_exact(&mut head)?;
//! # client.read_exact(&mut vec![0; head[1].into()])?;
//! # client.write_all(&[&b"\x32\x7E\0\x01t\0\x01\0"[..], &[0; 120]].concat())?;
//! # let mut puback = [0; 5];
//! # client.read_exact(&mut puback)?;
//! # assert_eq!((puback[0], puback[4]), (0x40, 0x97), "quota exceeded");
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! [`Sidecar::run`](run::Sidecar::run) blocks and has its own runtime, so call it outside asynchronous
//! code. It logs through `tracing`, to the subscriber of your program.
//!
//! A sidecar affects the whole process: it raises the limit of open files, reloads its files on SIGHUP,
//! and handles SIGTERM and SIGINT by closing its connections and returning a [`DrainOutcome`].

mod process;
mod relay;
mod services;
mod settings;
mod sockets;
mod tools;
mod transport;

pub use process::drain::DrainOutcome;

/// The command line, as it was typed.
pub mod cli {
    pub use crate::settings::cli::{CommandLine, EarlyExit, parse};
}

/// The meaning of a command line, with all its problems.
pub mod config {
    pub use crate::settings::config::{Config, Problems};
}

/// The start and the shutdown of a sidecar.
pub mod run {
    pub use crate::process::run::{RunError, Sidecar};
    pub use crate::process::run_program;
}

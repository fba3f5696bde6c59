//! The released struct of flags. It gets no further fields, because programs build and match it.
//!
//! Its traits of argh are written by hand. Unlike derived ones, they know all flags and spellings that
//! [`parse`](crate::compat::cli::parse) does, and no error repeats a password.

use std::path::PathBuf;
use std::sync::LazyLock;
use std::time::Duration;

use argh::{
    ArgsInfo, CommandInfoWithArgs, EarlyExit, FlagInfo, FlagInfoKind, FromArgs, Optionality,
    TopLevelCommand,
};
use certs::MinVersion;
use gate::policy::{ByteSize, OnOversize};
use gate::protocols::amqp10::Presettled;
use gate::protocols::mqtt::{MessageSize, VhostSource};
use gate::protocols::{OnUnknown, ProtocolChoice};
use ipnet::IpNet;
use parsers::proxy_protocol::Version;
use tokio_rustls::rustls::pki_types::ServerName;

use crate::services::telemetry::LogFormat;
use crate::settings::cli::definitions::{DEFINITIONS, FlagScope, HELP};
use crate::settings::cli::help::{ABOUT, help};
use crate::settings::cli::{
    AdminAddress, Flags, ForListener, ListenAddress, Shell, Upstream, read, without_url_password,
};

/// Declares [`Args`], and its conversions from and to the fields of [`Flags`] with the same names.
macro_rules! released_args {
    ($($field:ident: $kind:ty,)+) => {
        /// The values of flags. Each field has the name of its flag, which [`flags`](crate::settings::cli::flags()) describes.
        #[derive(Clone, Debug, PartialEq, Eq)]
        pub struct Args { $(pub $field: $kind,)+ }

        impl Args {
            const FIELDS: &[&str] = &[$(stringify!($field)),+];

            pub(super) fn of(flags: Flags) -> Self {
                Self { $($field: flags.$field,)+ }
            }

            pub(super) fn overwrite(self, flags: Flags) -> Flags {
                Flags { $($field: self.$field,)+ ..flags }
            }
        }
    };
}

released_args! {
    listen: Vec<ListenAddress>,
    upstream: Vec<Upstream>,
    original_destination: bool,
    protocol: ProtocolChoice,
    on_unknown: OnUnknown,
    max_connections: usize,
    proxy_protocol_from: Vec<ForListener<IpNet>>,
    forwarded_for_from: Vec<IpNet>,
    send_proxy_protocol: Option<Version>,
    websocket_origin: Vec<String>,
    local_user: Vec<String>,
    max_message_size: ByteSize,
    max_receive_size: ByteSize,
    limit: Vec<String>,
    receive_limit: Vec<String>,
    rate: Vec<String>,
    connections: Vec<String>,
    group: Vec<String>,
    mqtt_vhost: VhostSource,
    max_control_size: ByteSize,
    mqtt_size: MessageSize,
    on_oversize: OnOversize,
    presettled: Presettled,
    dry_run: bool,
    no_advertise: bool,
    no_advertise_to: Vec<String>,
    handshake_timeout: Duration,
    connect_timeout: Duration,
    linger: Duration,
    drain_timeout: Duration,
    tls_cert: Option<PathBuf>,
    tls_key: Option<PathBuf>,
    tls_client_ca: Vec<ForListener<PathBuf>>,
    tls_client_crl: Option<PathBuf>,
    tls_min_version: MinVersion,
    tls_max_record: Option<usize>,
    upstream_tls: bool,
    upstream_tls_ca: Option<PathBuf>,
    upstream_tls_name: Option<ServerName<'static>>,
    upstream_tls_issuer: Option<PathBuf>,
    upstream_tls_issuer_key: Option<PathBuf>,
    upstream_tls_cert: Option<PathBuf>,
    upstream_tls_key: Option<PathBuf>,
    limits_file: Option<PathBuf>,
    reload_interval: Duration,
    admin: AdminAddress,
    live: AdminAddress,
    log_level: tracing::Level,
    log_format: LogFormat,
    threads: usize,
    buffer_memory: Option<ByteSize>,
    check: bool,
    completions: Option<Shell>,
    man: bool,
    version: bool,
    tls_reload_interval: Duration,
    hold_memory: ByteSize,
}

impl FromArgs for Args {
    fn from_args(_: &[&str], words: &[&str]) -> Result<Self, EarlyExit> {
        match read(words.iter().map(Into::into)) {
            (_, faults) if !faults.is_empty() => {
                let lines = faults.iter().map(|fault| without_url_password(fault));
                Err(Vec::from_iter(lines).join("\n").into())
            }
            (line, _) if line.has(HELP) => Err(EarlyExit {
                output: help(),
                status: Ok(()),
            }),
            (line, _) => Ok(Self::of(line.flags)),
        }
    }

    /// The command and its flags without their values. In any spelling but `--flag value`, or with a flag that is
    /// not a field, the whole line is redacted, as it is by argh's default for this method.
    fn redact_arg_values(command: &[&str], words: &[&str]) -> Result<Vec<String>, EarlyExit> {
        let names = Flags::redact_arg_values(command, words).ok();
        let is_field = |flag: &String| Self::FIELDS.contains(&&*Flags::field_name(flag));
        let names = names.filter(|names| names.iter().skip(1).all(is_field));
        Ok(names.unwrap_or_else(|| vec!["<<REDACTED>>".to_owned()]))
    }
}

impl TopLevelCommand for Args {}

impl ArgsInfo for Args {
    fn get_args_info() -> CommandInfoWithArgs {
        static FLAGS: LazyLock<Vec<FlagInfo<'static>>> = LazyLock::new(|| {
            let flags = DEFINITIONS.iter().map(|definition| FlagInfo {
                kind: definition
                    .flag
                    .value
                    .map_or(FlagInfoKind::Switch, |arg_name| FlagInfoKind::Option {
                        arg_name,
                    }),
                optionality: if definition.flag.repeats {
                    Optionality::Repeating
                } else {
                    Optionality::Optional
                },
                long: definition.flag.name,
                short: None,
                description: definition.flag.meaning,
                hidden: definition.scope == FlagScope::Hidden,
            });
            flags.collect()
        });

        CommandInfoWithArgs {
            name: "Args",
            description: ABOUT,
            flags: &FLAGS,
            ..Default::default()
        }
    }
}

//! The flags that have no field in [`Args`](super::Args), because a new field would break programs that construct it.
//!
//! They are written like those in `args.rs`. [`CommandLine`] cannot get a new field either, so their values are
//! parsed again from [`CommandLine::typed`] when they are needed.

use std::time::Duration;

use certs::internal::ClientAuth;
use gate::internal::AmqpSize;

use super::derived::{check, parse_valid};
use super::flags::{Holder, definition};
use super::private_argh::{self as argh, ArgsInfo, FromArgs};
use super::{CommandLine, TypedFlag, values};

/// The values of the extra flags.
#[derive(Debug, PartialEq, Eq, FromArgs, ArgsInfo)]
pub(crate) struct ExtraArgs {
    /// which bytes of an AMQP 0-9-1 message count as its size: the body with its properties, or only the body
    /// [default: message]
    #[argh(
        option,
        arg_name = "message|body",
        default = "AmqpSize::Message",
        from_str_fn(values::amqp_size)
    )]
    pub(crate) amqp_size: AmqpSize,

    /// the same for certain clients, such as user:celery=detach. Repeatable
    #[argh(option, arg_name = "SELECTORS=MODE")]
    pub(crate) on_oversize_for: Vec<String>,

    /// log each step and each message of certain clients at any --log-level, such as client:cam7. In the limits
    /// file, it needs no restart. Repeatable
    #[argh(option, arg_name = "SELECTORS")]
    pub(crate) debug_for: Vec<String>,

    /// while a broker is away, let new clients wait for --connect-timeout, or refuse their TCP connections so that
    /// they try another broker [default: wait]
    #[argh(
        option,
        arg_name = "wait|refuse",
        default = "OnBrokerDown::Wait",
        from_str_fn(values::on_broker_down)
    )]
    pub(crate) on_broker_down: OnBrokerDown,

    /// in a shutdown, close an AMQP worker at once so that its jobs return to the broker, or wait for its jobs; wait
    /// suits only workers that can reach another node [default: return]
    #[argh(
        option,
        arg_name = "return|wait",
        default = "DrainJobs::Return",
        from_str_fn(values::drain_jobs)
    )]
    pub(crate) drain_jobs: DrainJobs,

    /// send a TCP keepalive probe to each client that has been idle for this time, so that load balancers keep
    /// its connection
    #[argh(option, arg_name = "DURATION", from_str_fn(values::keepalive))]
    pub(crate) tcp_keepalive: Option<Duration>,

    /// whether a listener with --tls-client-ca also admits clients without a certificate; a certificate that is
    /// presented must be valid. Once for each listener, and once for all others [default: required]
    #[argh(
        option,
        arg_name = "[ADDR:PORT=]required|optional",
        default = "ClientAuth::Required",
        from_str_fn(values::tls_client_auth)
    )]
    pub(crate) tls_client_auth: ClientAuth,

    /// send no session tickets to clients, for devices that fail on them
    #[argh(switch)]
    pub(crate) no_tls_tickets: bool,
}

/// What a listener does while its broker is away.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum OnBrokerDown {
    /// It accepts clients, which wait for the broker.
    Wait,
    /// It refuses TCP connections.
    Refuse,
}

/// What a shutdown does with a connection that holds unacknowledged deliveries.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum DrainJobs {
    /// It ends at once, and the broker takes the jobs back.
    #[default]
    Return,
    /// It ends when it holds no job any more.
    Wait,
}

/// Each extra flag, and the flag that it follows in the help. It belongs to the section of that flag.
pub(super) const FOLLOWS: [(&str, &str); 8] = [
    ("--amqp-size", "--mqtt-size"),
    (ON_OVERSIZE_FOR, "--on-oversize"),
    ("--debug-for", "--no-advertise-to"),
    (ON_BROKER_DOWN, "--connect-timeout"),
    ("--drain-jobs", "--drain-timeout"),
    ("--tcp-keepalive", "--drain-timeout"),
    (TLS_CLIENT_AUTH, "--tls-client-ca"),
    ("--no-tls-tickets", "--tls-max-record"),
];

pub(crate) const ON_BROKER_DOWN: &str = "--on-broker-down";
pub(crate) const ON_OVERSIZE_FOR: &str = "--on-oversize-for";
pub(crate) const TLS_CLIENT_AUTH: &str = "--tls-client-auth";

impl CommandLine {
    /// The values of the extra flags.
    ///
    /// A program may have changed `typed`. So an invalid value is ignored, and the last value of a flag wins.
    pub(crate) fn extra_args(&self) -> ExtraArgs {
        let mut extra: Vec<&TypedFlag> = Vec::new();
        for typed in self.typed.iter().filter(|it| it.is_common()) {
            let Some(known) = definition(typed.flag).filter(|it| it.holder == Holder::ExtraArgs)
            else {
                continue;
            };
            if !known.flag.repeats {
                extra.retain(|earlier| earlier.flag != typed.flag);
            }
            if check(typed).is_ok() {
                extra.push(typed);
            }
        }
        parse_valid(extra)
    }
}

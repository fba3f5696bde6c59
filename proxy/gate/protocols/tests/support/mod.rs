//! A gate for tests that write down the input and the expected output.

mod harness;

use std::ops::{Deref, DerefMut};
use std::sync::Arc;

pub(crate) use self::harness::{Harness, Report};
use policy::{
    Action, AmqpSize, ByteSize, ClientRule, JudgedMessage, Limit, Load, Mode, OnOversize, Policy,
    PolicyOptions, PolicySpec, RuleLabel, VhostSource, clients_spec, group_spec, limit_spec,
};

use crate::contract::{
    BrokerView, ControlExcess, Direction, Ending, Escalation, Gate, GateEvent, Hints, LoginOutcome,
    LoginReport, Meter, NotAccepted, Notice, Recorder, Refusal, Retry, ShutdownCommand, Side,
    SocketFacts, Step, TableGrowth,
};
use crate::protocols::PROTOCOLS;
use crate::protocols::mqtt::{self, MessageSize};
use crate::protocols::{Advertise, Opening, Settings};
use crate::{Observer, Remedy};

/// The settings of a gate, and the names of its client from TLS.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Terms {
    /// `--max-message-size` and `--max-receive-size`.
    pub(crate) limits: [u64; 2],
    /// The values of `--limit`, `--receive-limit` and `--group`.
    pub(crate) rules: &'static [&'static str],
    pub(crate) receive_rules: &'static [&'static str],
    pub(crate) groups: &'static [&'static str],
    pub(crate) on_oversize: OnOversize,
    /// The values of `--on-oversize-for`.
    pub(crate) actions: &'static [(&'static str, OnOversize)],
    pub(crate) mode: Mode,
    pub(crate) max_control_size: u64,
    /// Whether that size is the one of `--max-control-size auto`.
    pub(crate) is_control_auto: bool,
    pub(crate) advertise: Advertise,
    pub(crate) unadvertised: &'static [&'static str],
    pub(crate) message_size: MessageSize,
    pub(crate) amqp_size: AmqpSize,
    pub(crate) vhost: VhostSource,
    pub(crate) server_name: Option<&'static str>,
    pub(crate) subject: Option<&'static str>,
    pub(crate) peer: &'static str,
    pub(crate) local_users: &'static [&'static str],
    /// Whether [`TestGate::replace_settings`] will be called.
    pub(crate) may_change: bool,
    /// Whether the client has paused before its first bytes.
    pub(crate) has_paused: bool,
    pub(crate) view: BrokerView,
}

/// Writes a method for each field that returns the terms with another value.
macro_rules! setters {
    ($($field:ident: $type:ty,)*) => {
        $(pub(crate) const fn $field(mut self, $field: $type) -> Self {
            self.$field = $field;
            self
        })*
    };
}

impl Terms {
    setters! {
        limits: [u64; 2],
        rules: &'static [&'static str],
        receive_rules: &'static [&'static str],
        on_oversize: OnOversize,
        actions: &'static [(&'static str, OnOversize)],
        mode: Mode,
        max_control_size: u64,
        is_control_auto: bool,
        advertise: Advertise,
        unadvertised: &'static [&'static str],
        message_size: MessageSize,
        amqp_size: AmqpSize,
        vhost: VhostSource,
        subject: Option<&'static str>,
        peer: &'static str,
        local_users: &'static [&'static str],
        may_change: bool,
        has_paused: bool,
        view: BrokerView,
    }

    /// A limit of 100 bytes in both directions.
    pub(crate) const DEFAULT: Self = Self {
        limits: [100, 100],
        rules: &[],
        receive_rules: &[],
        groups: &[],
        on_oversize: OnOversize::Reject,
        mode: Mode::Enforce,
        actions: &[],
        max_control_size: 1_000,
        is_control_auto: false,
        advertise: Advertise::Nothing,
        unadvertised: &[],
        message_size: MessageSize::Packet,
        amqp_size: AmqpSize::Message,
        vhost: VhostSource::Nowhere,
        server_name: None,
        subject: None,
        peer: "10.8.0.1",
        local_users: &[],
        may_change: false,
        has_paused: false,
        view: BrokerView::Harmless,
    };

    pub(crate) fn settings(&self) -> Arc<Settings> {
        let [send, receive] = self.limits.map(ByteSize);
        let rules = |flag, texts: &[&str]| {
            let rules = texts
                .iter()
                .map(|text| limit_spec(flag, text).expect("a rule"));
            rules.collect()
        };
        let groups = self
            .groups
            .iter()
            .map(|text| group_spec(text).expect("a group"));
        let spec = PolicySpec {
            send_rules: rules("--limit", self.rules),
            receive_rules: rules("--receive-limit", self.receive_rules),
            groups: groups.collect(),
            on_oversize: self.on_oversize,
            mode: self.mode,
            actions: client_rules(self.actions.iter().map(|&(it, action)| (it, action.into()))),
            unadvertised: client_rules(self.unadvertised.iter().map(|&text| (text, ()))),
            options: PolicyOptions {
                has_auto_control_size: self.is_control_auto,
                local_users: self.local_users.iter().map(|&it| it.into()).collect(),
                amqp_size: self.amqp_size,
                ..PolicyOptions::default()
            },
            ..PolicySpec::new(
                Limit::new(send, "--max-message-size"),
                Limit::new(receive, "--max-receive-size"),
            )
        };
        let policy = Policy::compile(&spec);
        Arc::new(Settings {
            max_control_size: ByteSize(self.max_control_size),
            advertise: self.advertise,
            mqtt: mqtt::Settings {
                message_size: self.message_size,
                vhost: self.vhost,
            },
            may_change: self.may_change,
            ..Settings::new(policy)
        })
    }

    /// A gate for the protocol with this name. Nothing has been sent yet.
    pub(crate) fn open(&self, protocol: &str) -> TestGate {
        self.open_with(protocol, &self.settings())
    }

    /// A gate with settings that other gates use too.
    pub(crate) fn open_with(&self, protocol: &str, settings: &Arc<Settings>) -> TestGate {
        let protocol = PROTOCOLS.iter().find(|known| known.name == protocol);
        let opening = self.opening(settings);
        let sockets = SocketFacts {
            is_remote: !opening.peer.to_canonical().is_loopback(),
            has_client_paused: self.has_paused,
            broker_view: self.view,
            ..SocketFacts::default()
        };
        let gate = (protocol.expect("a protocol").open)(&opening, sockets);
        TestGate(Harness::new(gate), Arc::clone(settings))
    }

    pub(crate) fn opening<'a>(&self, settings: &'a Arc<Settings>) -> Opening<'a> {
        Opening {
            settings,
            peer: self.peer.parse().expect("an address"),
            server_name: self.server_name,
            subject: self.subject,
        }
    }
}

/// Compares the output of a gate with the expected output.
pub(crate) struct TestGate(Harness, Arc<Settings>);

impl TestGate {
    /// Checks the output to a side since the last check.
    #[track_caller]
    pub(crate) fn sends(&mut self, to: Side, expected: impl AsRef<[u8]>) {
        let (sent, expected) = (self.sent_to(to), expected.as_ref());
        assert!(
            sent == expected,
            "the {} was sent\n{}\ninstead of\n{}",
            to.as_str(),
            sent.escape_ascii(),
            expected.escape_ascii()
        );
    }

    /// Checks that there is no output to either side.
    #[track_caller]
    pub(crate) fn sends_nothing(&mut self) {
        self.sends(Side::Client, b"");
        self.sends(Side::Broker, b"");
    }

    /// Checks the output to the other side for this input.
    #[track_caller]
    pub(crate) fn converts(&mut self, from: Side, input: impl AsRef<[u8]>, into: impl AsRef<[u8]>) {
        self.feed(from, input.as_ref());
        self.sends(from.other(), into);
    }

    /// Checks that this input is forwarded, and that sizegate adds these bytes.
    #[track_caller]
    pub(crate) fn adds(&mut self, from: Side, input: impl AsRef<[u8]>, added: impl AsRef<[u8]>) {
        let expected = [input.as_ref(), added.as_ref()].concat();
        self.converts(from, input, expected);
    }

    /// Checks that this input is forwarded unchanged.
    #[track_caller]
    pub(crate) fn forwards(&mut self, from: Side, input: impl AsRef<[u8]>) {
        self.converts(from, &input, &input);
    }

    /// Checks that nothing is sent to the other side for this input.
    #[track_caller]
    pub(crate) fn drops(&mut self, from: Side, input: impl AsRef<[u8]>) {
        self.converts(from, input, b"");
    }

    /// Replaces the settings for all connections.
    pub(crate) fn replace_settings(&self, terms: Terms) {
        let settings = Arc::into_inner(terms.settings());
        self.1.replace(settings.expect("new settings"));
    }

    /// Size and action of each refusal so far.
    pub(crate) fn refused(&self) -> Vec<(u64, Action)> {
        let reports = self.log.reports.iter();
        let refused = reports.filter_map(|report| match report {
            Report::Refused(refusal) => Some((refusal.size, refusal.action)),
            _ => None,
        });
        refused.collect()
    }

    /// Checks that the streams of both sides have ended.
    #[track_caller]
    pub(crate) fn has_ended(&mut self, ending: Ending) {
        assert_eq!(self.endings(), [Some(ending); 2]);
    }

    /// How the streams of the client and the broker ended.
    pub(crate) fn endings(&mut self) -> [Option<Ending>; 2] {
        [Side::Client, Side::Broker].map(|side| self.ending(side))
    }

    /// Ends the connection because sizegate shuts down.
    pub(crate) fn shut_down(&mut self) {
        self.gate.shut_down(ShutdownCommand::Drain);
        self.run_steps();
    }
}

/// The remedy for each refusal so far.
pub(crate) fn remedies(harness: &Harness) -> Vec<Option<Remedy>> {
    Vec::from_iter(harness.hints().iter().map(|hints| hints.remedy))
}

/// Why each refusal has needed more than its answer.
pub(crate) fn escalations(harness: &Harness) -> Vec<Option<Escalation>> {
    Vec::from_iter(harness.hints().iter().map(|hints| hints.escalation))
}

/// Rules from their selectors and their values.
pub(crate) fn client_rules<'a, V>(rules: impl Iterator<Item = (&'a str, V)>) -> Vec<ClientRule<V>> {
    let rule = |(text, value)| ClientRule {
        rule: clients_spec("--no-advertise-to", text).expect("selectors"),
        value,
    };
    rules.map(rule).collect()
}

impl Deref for TestGate {
    type Target = Harness;

    fn deref(&self) -> &Harness {
        &self.0
    }
}

impl DerefMut for TestGate {
    fn deref_mut(&mut self) -> &mut Harness {
        &mut self.0
    }
}

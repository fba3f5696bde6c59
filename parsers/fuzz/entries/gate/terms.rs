//! The configuration of a gate.

use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;

use gate::Gate;
use gate::protocols::amqp10::{self, Presettled};
use gate::protocols::mqtt::{self, MessageSize};
use gate::protocols::{Advertise, OnUnknown, Opening, PROTOCOLS, Settings};
use policy::{
    AddressPattern, ByteSize, Glob, Limit, Mode, OnOversize, Policy, PolicySpec, Rule, Selector,
    VhostPattern, VhostSource,
};

use super::Script;

/// The generated configuration.
#[derive(Clone, Debug)]
pub(super) struct Terms {
    spec: PolicySpec,
    pub(super) max_control_size: u64,
    advertise: Advertise,
    pub(super) presettled: Presettled,
    on_opaque: OnUnknown,
    mqtt: mqtt::Settings,
}

impl Terms {
    /// Generates a configuration from three bytes.
    pub(super) fn choose(script: &mut Script<'_>) -> Self {
        let (how, sizes, protocol) = (script.octet(), script.octet(), script.octet());
        let size = |shift: u8| ByteSize(SIZES[usize::from(sizes >> shift & 3)]);
        let limit = |is_set: bool, size, rule: &str| {
            Limit::new(if is_set { size } else { ByteSize(0) }, rule)
        };
        let mut spec = PolicySpec::new(
            limit(how & 1 != 0, size(0), "--max-message-size"),
            limit(how & 2 != 0, size(2), "--max-receive-size"),
        );
        spec.on_oversize = ON_OVERSIZE[usize::from(how >> 2 & 3)];
        if how & 0x10 != 0 {
            spec.mode = Mode::DryRun;
        }
        if how & 0x60 == 0x60 {
            spec.send_rules = rules(size(4));
            spec.receive_rules = rules(size(6));
        }
        Self {
            spec,
            max_control_size: match how & 0x60 {
                0x40 => 200,
                _ => 128 << 10,
            },
            advertise: [Advertise::Nothing, Advertise::Largest][usize::from(how >> 7)],
            presettled: [Presettled::Forward, Presettled::Unsettled][usize::from(protocol & 1)],
            on_opaque: [OnUnknown::Close, OnUnknown::Forward][usize::from(protocol >> 1 & 1)],
            mqtt: mqtt::Settings {
                message_size: MESSAGE_SIZES[usize::from(protocol >> 2 & 3)],
                vhost: VHOSTS[usize::from(protocol >> 4 & 3)],
            },
        }
    }

    /// Whether valid traffic must be forwarded byte for byte.
    pub(super) fn change_nothing(&self, protocol: &str) -> bool {
        let spec = &self.spec;
        let limits = [&spec.send, &spec.receive].map(|limit| limit.size.0);
        let is_free = limits == [0, 0] && spec.send_rules.is_empty();
        // If the gate may close AMQP 1.0 connections, it counts deliveries, and renumbers those
        // with wrong numbers.
        let is_counted = protocol == "amqp10" && spec.on_oversize == OnOversize::Close;
        let is_passive = is_free && self.presettled == Presettled::Forward && !is_counted;
        (spec.mode == Mode::DryRun || is_passive) && self.max_control_size > LONGEST_CONVERSATION
    }

    /// The largest message that any client may send; `None` if no limit is enforced, or if
    /// encrypted traffic may pass.
    pub(super) fn largest_limit(&self) -> Option<u64> {
        let spec = &self.spec;
        let rules = spec.send_rules.iter().map(|rule| rule.limit().size.0);
        let limits: Vec<u64> = rules.chain([spec.send.size.0]).collect();
        let is_enforced = spec.mode == Mode::Enforce
            && self.on_opaque == OnUnknown::Close
            && !limits.contains(&0);
        // The mark for a presettled message does not count.
        let mark = match self.presettled {
            Presettled::Forward => 0,
            Presettled::Unsettled => 64,
        };
        limits
            .into_iter()
            .max()
            .filter(|_| is_enforced)
            .map(|most| most + mark)
    }

    /// Creates a gate for the protocol with this name.
    pub(super) fn gate(&self, protocol: &str) -> Box<dyn Gate> {
        let settings = Arc::new(Settings {
            max_control_size: ByteSize(self.max_control_size),
            advertise: self.advertise,
            amqp10: amqp10::Settings {
                on_opaque: self.on_opaque,
                presettled: self.presettled,
            },
            mqtt: self.mqtt,
            ..Settings::new(Policy::compile(&self.spec))
        });
        let protocol = PROTOCOLS.iter().find(|known| known.name == protocol);
        (protocol.expect("a supported protocol").open)(
            &Opening {
                settings: &settings,
                peer: IpAddr::V4(Ipv4Addr::LOCALHOST),
                server_name: Some("prod.example"),
                subject: None,
            },
            Default::default(),
        )
    }
}

/// Creates rules for the names that occur in the generated conversations.
fn rules(size: ByteSize) -> Vec<Rule> {
    let selectors = [
        AddressPattern::new("a/#").map(Selector::Address),
        AddressPattern::new("a*").map(Selector::Address),
        Glob::new("alice").map(Selector::User),
        Glob::new("c*").map(Selector::Client),
        VhostPattern::new("prod").map(Selector::Vhost),
    ];
    let rule = |selector| Rule::with_selectors(size.0, "--limit", &[selector]);
    selectors.into_iter().flatten().map(rule).collect()
}

/// The maximum length of a conversation in bytes.
pub(super) const LONGEST_CONVERSATION: u64 = 64 << 10;
const SIZES: [u64; 4] = [100, 16, 40, 400];
const ON_OVERSIZE: [OnOversize; 4] = [
    OnOversize::Reject,
    OnOversize::Detach,
    OnOversize::Close,
    OnOversize::Reject,
];
const MESSAGE_SIZES: [MessageSize; 4] = [
    MessageSize::Packet,
    MessageSize::RemainingLength,
    MessageSize::Payload,
    MessageSize::Packet,
];
const VHOSTS: [VhostSource; 4] = [
    VhostSource::ServerName,
    VhostSource::UserName,
    VhostSource::Nowhere,
    VhostSource::ServerName,
];

//! The configuration of a gate.

use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;

use gate::Gate;
use gate::protocols::amqp10::{self, Presettled};
use gate::protocols::mqtt::{self, MessageSize};
use gate::protocols::{Advertise, OnUnknown, Opening, PROTOCOLS, Settings};
use policy::{
    AddressPattern, ByteSize, Direction, Glob, Limit, Limits, Mode, OnOversize, Policy, PolicySpec,
    Rule, Selector, VhostPattern, VhostSource,
};

use super::{Depth, Script};

/// The generated configuration.
#[derive(Clone, Debug)]
pub(super) struct Terms {
    spec: PolicySpec,
    pub(super) max_control_size: u64,
    advertise: Advertise,
    pub(super) presettled: Presettled,
    on_opaque: OnUnknown,
    mqtt: mqtt::Settings,
    /// Whether all rules name only an address, so that the limit of a message does not depend on its sender.
    is_by_address: bool,
    /// The messages for which a refusing rate has room.
    pub(super) allowance: Option<u64>,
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
        let max_control_size = match how & 0x60 {
            0x40 => 200,
            _ => 128 << 10,
        };
        let is_by_address = protocol & 0x40 != 0;
        if is_by_address {
            spec.send_rules = rules(size(4));
            spec.send_rules.retain(|rule| rule.address().is_some());
            spec.options.management = Some(limit(true, ByteSize(200), "--max-control-size"));
        }
        Self {
            // The policy does not know of this rate, so only a size limit keeps the gate from forwarding bytes unread.
            allowance: (protocol & 0x80 != 0 && how & 1 != 0).then_some(2),
            is_by_address,
            spec,
            max_control_size,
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
        (spec.mode == Mode::DryRun || is_passive)
            && self.max_control_size > Depth::Thorough.max_len() as u64
    }

    /// Whether the limits hold for all bytes. They do not in a dry run, or if encrypted traffic may pass.
    pub(super) fn are_enforced(&self) -> bool {
        let spec = &self.spec;
        spec.mode == Mode::Enforce && self.on_opaque == OnUnknown::Close && spec.send.size.0 > 0
    }

    /// The largest message that any client may send to all of these addresses.
    pub(super) fn largest_message(&self, limits: &Limits, addresses: &[Vec<u8>]) -> u64 {
        let spec = &self.spec;
        let all = spec.send_rules.iter().map(Rule::limit).chain([&spec.send]);
        let largest = all
            .chain(&spec.options.management)
            .map(Limit::ceiling)
            .max();

        let own = addresses.iter().filter(|_| self.is_by_address);
        let own = own.map(|address| limits.limit(Direction::ToBroker, address).ceiling());
        // The mark for a presettled message does not count.
        let mark = match self.presettled {
            Presettled::Forward => 0,
            Presettled::Unsettled => 64,
        };
        own.chain(largest).min().unwrap_or(0) + mark
    }

    pub(super) fn policy(&self) -> Arc<Policy> {
        Arc::new(Policy::compile(&self.spec))
    }

    /// Creates a gate for the protocol with this name.
    pub(super) fn gate(&self, protocol: &str, policy: &Arc<Policy>) -> Box<dyn Gate> {
        let settings = Arc::new(Settings {
            max_control_size: ByteSize(self.max_control_size),
            advertise: self.advertise,
            amqp10: amqp10::Settings {
                on_opaque: self.on_opaque,
                presettled: self.presettled,
            },
            mqtt: self.mqtt,
            ..Settings::new(Arc::clone(policy))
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

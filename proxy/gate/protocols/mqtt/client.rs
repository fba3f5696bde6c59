//! The client of a connection, as its CONNECT describes it.

use std::hash::{DefaultHasher, Hasher};

use parsers::mqtt::{Connect, Credentials, QoS, Version, connack, disconnect};
use policy::{ByteSize, Limit, OnOversize, Verdict, VhostSource};

use super::Stage;
use super::codes::NOT_AUTHORIZED;
use crate::contract::{Limits, Side, VerdictKind};
use crate::guard::{Breach, Guard, Login};
use crate::quirks::mosquitto;

/// The contents of a CONNECT that matter for the rest of the connection.
#[derive(Debug)]
pub(super) struct Client {
    /// Its protocol version.
    pub(super) version: Version,
    /// The largest packet that it accepts, in bytes; `u32::MAX` if it set no maximum.
    pub(super) maximum_packet_size: u32,
    /// Its largest packet as a limit for messages from the broker.
    own_limit: Option<Box<Limit>>,
    /// Whether acknowledgements to it may carry a reason string (MQTT 5.0 §3.1.2.11.7).
    pub(super) takes_reasons: bool,
    /// Whether its Will shows it to be a mosquitto bridge.
    pub(super) is_bridge: bool,
    /// See [`Connect::keeps_session`].
    pub(super) keeps_session: bool,
    /// Shows whether two logins have the same password; none for the enhanced authentication of MQTT 5.0.
    pub(super) password_hash: Option<u32>,
}

impl Client {
    /// Reads a CONNECT.
    pub(super) fn new(version: Version, connect: &Connect<'_>) -> Self {
        let password_hash = match connect.credentials {
            Credentials::Password(password) => {
                let mut hasher = DefaultHasher::new();
                hasher.write(password);
                Some(hasher.finish() as u32)
            }
            Credentials::Method => None,
        };

        Self {
            password_hash,
            version,
            maximum_packet_size: connect.maximum_packet_size.unwrap_or(u32::MAX),
            own_limit: connect
                .maximum_packet_size
                .map(|size| Box::new(Limit::new(ByteSize(size.into()), OWN_MAXIMUM))),
            is_bridge: mosquitto::is_bridge(connect),
            keeps_session: connect.keeps_session,
            takes_reasons: version == Version::V5 && connect.request_problem_information,
        }
    }

    /// A client with a CONNECT that cannot be read.
    pub(super) fn unread(version: Version) -> Self {
        Self {
            keeps_session: false,
            version,
            maximum_packet_size: u32::MAX,
            own_limit: None,
            is_bridge: false,
            password_hash: None,
            takes_reasons: false,
        }
    }

    /// Whether it uses MQTT 5.0, the only version with reason codes and a DISCONNECT from the broker.
    pub(super) fn is_v5(&self) -> bool {
        self.version == Version::V5
    }

    /// Whether the acknowledgement of a refused PUBLISH can contain an error. A bridge of mosquitto 2.0 does not return
    /// its send quota after a PUBREC with an error.
    pub(super) fn takes_error(&self, qos: QoS) -> bool {
        self.is_v5() && !(self.is_bridge && matches!(qos, QoS::ExactlyOnce(_)))
    }

    /// Whether it accepts a packet of this many bytes.
    pub(super) fn takes(&self, packet_len: usize) -> bool {
        u64::from(self.maximum_packet_size) >= packet_len as u64
    }

    /// Appends a packet with its reason string, or without it if the client would not accept it. Returns whether
    /// one of the two fits.
    pub(super) fn write_fitting(
        &self,
        out: &mut Vec<u8>,
        text: Option<&str>,
        write: impl Fn(&mut Vec<u8>, Option<&str>),
    ) -> bool {
        let start = out.len();
        for text in [text, None] {
            write(out, text);
            if self.takes(out.len() - start) {
                return true;
            }
            out.truncate(start);
        }
        false
    }

    /// Appends the last packet, if its version has one and it fits.
    pub(super) fn write_close(&self, stage: Stage, code: u8, text: &str, out: &mut Vec<u8>) {
        let write = match stage {
            Stage::AwaitingConnect | Stage::Connecting => connack,
            Stage::Connected { .. } => disconnect,
            Stage::Disconnected => return,
        };
        if self.is_v5() {
            self.write_fitting(out, Some(text), |out, text| write(out, code, text));
        } else if code == NOT_AUTHORIZED {
            // A CONNACK with return code 5 (MQTT 3.1.1 §3.2.2.3).
            out.extend([0x20, 2, 0, 5]);
        }
    }

    /// Checks a packet from the broker against the client's own maximum, which applies to whole packets
    /// (MQTT 5.0 §3.1.2.11.4).
    pub(super) fn own_verdict(&self, limits: &Limits, packet_len: usize) -> Verdict<'_> {
        match &self.own_limit {
            Some(limit) => limits.weigh(limit, packet_len as u64),
            None => Verdict::Allowed,
        }
    }

    /// Whether a message from the broker can be dropped without closing the connection.
    pub(super) fn can_lose_messages(&self, guard: &Guard) -> bool {
        let rejects = guard.on_oversize() == OnOversize::Reject;
        self.own_limit.is_some() && guard.verdict_on_excess() == VerdictKind::Denied
            || rejects && guard.refuses(Side::Broker)
    }
}

/// Passes the names in a CONNECT to the guard.
pub(super) fn log_in(guard: &mut Guard, connect: &Connect<'_>) -> Result<(), Breach> {
    if !connect.client_id.is_empty() {
        guard.names_mut().set_client(connect.client_id);
    }

    let password = match connect.credentials {
        Credentials::Password(password) => Some(password),
        Credentials::Method => None,
    };
    let Some(name) = connect.user_name.map(String::from_utf8_lossy) else {
        return guard.log_in(&Login::anonymous().with_password(password.unwrap_or_default()));
    };

    let login = match name.rsplit_once(':') {
        None => Login::named(&name, None),
        Some((vhost, user)) if guard.settings().mqtt.vhost == VhostSource::UserName => {
            guard.names_mut().set_vhost(vhost);
            Login::named(user, Some(&name))
        }
        // RabbitMQ uses the part before the colon as the vhost, whatever is configured here.
        Some((vhost, user)) => {
            guard.names_mut().set_known_as(vhost, user);
            Login::named(&name, Some(user))
        }
    };

    // A broker may replace the user name by the name in the certificate, without a sign to the client.
    let login = match (password, guard.presented_subject()) {
        (Some(_), None) => login,
        _ => login.unverified(),
    };
    let password = password.unwrap_or_default();
    let result = guard.log_in(&login.with_password(password));
    if password.is_empty() {
        guard.names_mut().mask_bare_user();
    }
    result
}

/// The name of the client's own limit in the log.
pub(super) const OWN_MAXIMUM: &str = "the client's Maximum Packet Size";

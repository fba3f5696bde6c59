//! CONNECT: the identity of the client, its Will, and its limits.

use nom::number::complete::{be_u8, be_u16};
use nom::{Err, Parser};

use super::fault::Fault;
use super::fields::{Field, binary, block};
use super::fixed_header::{FixedHeader, PacketType, fixed_header};
use super::properties::{
    MAXIMUM_PACKET_SIZE, Properties, REQUEST_PROBLEM_INFORMATION, TOPIC_ALIAS_MAXIMUM,
};
use super::publish::publish_properties;
use crate::Parsed;

/// A version of MQTT; versions with the same packet format are one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Version {
    /// MQTT 3.1 and 3.1.1.
    V3,
    /// MQTT 5.0.
    V5,
}

/// A CONNECT (MQTT 5.0 §3.1) without the password. Strings are not checked for valid UTF-8.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Connect<'a> {
    /// The client identifier; empty if the broker is to choose one.
    pub client_id: &'a [u8],
    /// The user name, if there is one.
    pub user_name: Option<&'a [u8]>,
    /// What proves that name.
    pub credentials: Credentials<'a>,
    /// The Keep Alive in seconds (MQTT 5.0 §3.1.2.10).
    pub keep_alive: u16,
    /// Whether the broker keeps the client's unacknowledged deliveries for its next connection.
    pub keeps_session: bool,
    /// The message that the broker publishes if the connection breaks.
    pub will: Option<Will<'a>>,
    /// The largest packet that the client accepts, in bytes; `None` means no limit.
    pub maximum_packet_size: Option<u32>,
    /// Whether acknowledgements to the client may carry a reason string.
    pub request_problem_information: bool,
    /// The number of topic aliases that the broker may use when it sends to the client.
    pub topic_alias_maximum: u16,
}

/// A Will (MQTT 5.0 §3.1.3.2 to §3.1.3.4).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Will<'a> {
    /// The topic name.
    pub topic: &'a [u8],
    /// The remaining length of the PUBLISH that the broker creates from the Will: the topic, the packet
    /// identifier for QoS 1 and 2, the properties with their length field in MQTT 5.0, and the payload.
    pub remaining_length: usize,
    /// The length of the payload in bytes, at most 65,535.
    pub payload_len: usize,
}

/// The first fields of a CONNECT, which are enough to choose the format of the answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ConnectStart {
    /// The fixed header.
    pub header: FixedHeader,
    /// The protocol version; `None` if it is unknown.
    pub version: Option<Version>,
}

/// Reads the start of a CONNECT. Returns `None` as soon as a byte differs from the start of a
/// CONNECT.
///
/// ```text
/// +------+------------------+---------------------------+-------+
/// | 0x1_ | remaining length | 00 04 "MQTT"              | level |   level 4, 5
/// |      | 1 to 4           | 00 06 "MQIsdp"            |       |   level 3
/// +------+------------------+---------------------------+-------+
/// ```
///
/// Waits for at most 14 bytes. MQTT 3.1 does not define the lower four bits of the first byte, so any
/// value is accepted. mosquitto bridges set the top bit of the level, and EMQX reads only its lower four
/// bits, as this function does.
pub fn connect_start(input: &[u8]) -> Parsed<Option<ConnectStart>> {
    let is_connect = |&first: &u8| first >> 4 == PacketType::Connect as u8;
    if !input.first().is_none_or(is_connect) {
        return Parsed::Value(None);
    }
    let header = match fixed_header(input) {
        Ok(Parsed::Value(header)) => header,
        Ok(Parsed::NeedMore(more)) => return Parsed::NeedMore(more),
        Err(_) => return Parsed::Value(None),
    };

    let rest = input.get(header.len..).unwrap_or_default();
    let Some(name) = NAMES.into_iter().find(|name| {
        rest.iter()
            .zip(*name)
            .all(|(byte, expected)| byte == expected)
    }) else {
        return Parsed::Value(None);
    };
    let Some(&level) = rest.get(name.len()) else {
        return Parsed::NeedMore(header.len + name.len() + 1);
    };

    let version = match level & 0x0F {
        3 | 4 => Some(Version::V3),
        5 => Some(Version::V5),
        _ => None,
    };
    Parsed::Value(Some(ConnectStart { header, version }))
}

/// Reads a complete CONNECT. `packet` is the whole packet, with its fixed header.
///
/// Check the length of the packet against a ceiling before waiting for all of it.
pub fn connect<'a>(
    header: &FixedHeader,
    version: Version,
    packet: &'a [u8],
) -> Result<Connect<'a>, Fault> {
    let body = packet.get(header.len..).unwrap_or_default();
    match fields(version, body) {
        Ok((_, connect)) => Ok(connect),
        Err(error) => {
            let left = match error {
                Err::Error(error) | Err::Failure(error) => error.input.len(),
                Err::Incomplete(_) => 0,
            };
            let packet_len = packet.len();
            let at = packet_len - left;
            Err(Fault::FieldBeyondPacket { at, packet_len })
        }
    }
}

/// Checks that the fields of a complete CONNECT end where the packet does, and that its properties can be read.
pub fn check_connect(header: &FixedHeader, version: Version, packet: &[u8]) -> Result<(), Fault> {
    let packet_len = packet.len();
    let beyond = |rest: &[u8]| Fault::FieldBeyondPacket {
        at: packet_len - rest.len(),
        packet_len,
    };
    let skip_binary = |input| binary(input).map(|(rest, _)| rest).or(Err(beyond(input)));
    let skip_properties = |input| {
        let (rest, block) = properties(version, input).or(Err(beyond(input)))?;
        match publish_properties(block).len == block.len() {
            true => Ok(rest),
            false => Err(Fault::UnreadableProperty),
        }
    };

    let body = packet.get(header.len..).unwrap_or_default();
    let &[_level, flags, _, _, ref rest @ ..] = skip_binary(body)? else {
        return Err(beyond(body));
    };
    let mut rest = skip_binary(skip_properties(rest)?)?;
    if flags & WILL != 0 {
        rest = skip_binary(skip_binary(skip_properties(rest)?)?)?;
    }

    // In MQTT 3.1, the Remaining Length takes precedence over these two flags (MQTT 3.1 §3.1).
    let may_omit = body.starts_with(NAME_OF_3_1);
    for flag in [USER_NAME, PASSWORD] {
        if flags & flag != 0 && !(may_omit && rest.is_empty()) {
            rest = skip_binary(rest)?;
        }
    }

    match rest.len() {
        0 => Ok(()),
        surplus => Err(Fault::SurplusBytes {
            at: packet_len - surplus,
            packet_len,
        }),
    }
}

/// How a CONNECT proves its user name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Credentials<'a> {
    /// The field after the user name; empty if there is none.
    Password(&'a [u8]),
    /// An authentication method, whose data names the user (MQTT 5.0 §4.12).
    Method,
}

/// The variable header and the payload (MQTT 5.0 §3.1.2, §3.1.3).
fn fields(version: Version, body: &[u8]) -> Field<'_, Connect<'_>> {
    let (rest, (_name, _level, flags, keep_alive)) = (binary, be_u8, be_u8, be_u16).parse(body)?;
    let (rest, properties) = properties(version, rest)?;
    let (rest, client_id) = binary(rest)?;
    let (rest, will) = if flags & WILL != 0 {
        let (rest, will) = will_fields(version, flags, rest)?;
        (rest, Some(will))
    } else {
        (rest, None)
    };

    // mosquitto accepts an MQTT 3.1 client that sets the user name flag but sends no user name.
    let user_name = (flags & USER_NAME != 0)
        .then(|| binary(rest).ok())
        .flatten();

    // MQTT 5.0 allows a password without a user name.
    let password = binary(user_name.map_or(rest, |(behind, _)| behind));
    let password = password.map(|(_, password)| password);

    let mut connect = Connect {
        credentials: Credentials::Password(password.unwrap_or_default()),
        keep_alive,
        keeps_session: version == Version::V3 && flags & CLEAN_SESSION == 0,
        client_id,
        user_name: user_name.map(|(_, name)| name),
        will,
        maximum_packet_size: None,
        request_problem_information: true,
        topic_alias_maximum: 0,
    };
    for property in (Properties { rest: properties }) {
        let number = property.number();
        match property.identifier {
            MAXIMUM_PACKET_SIZE => connect.maximum_packet_size = Some(number),
            REQUEST_PROBLEM_INFORMATION => connect.request_problem_information = number != 0,
            SESSION_EXPIRY => connect.keeps_session = number >= MIN_KEPT,
            AUTHENTICATION_METHOD => connect.credentials = Credentials::Method,
            TOPIC_ALIAS_MAXIMUM => connect.topic_alias_maximum = number as u16,
            _ => {}
        }
    }

    Ok((rest, connect))
}

fn will_fields(version: Version, flags: u8, input: &[u8]) -> Field<'_, Will<'_>> {
    let (behind, _) = properties(version, input)?;
    let properties_len = input.len() - behind.len();
    let (rest, (topic, payload)) = (binary, binary).parse(behind)?;
    let id_len = if flags & WILL_QOS == 0 { 0 } else { 2 };
    let will = Will {
        topic,
        remaining_length: 2 + topic.len() + id_len + properties_len + payload.len(),
        payload_len: payload.len(),
    };
    Ok((rest, will))
}

/// Reads the properties at the front; only MQTT 5.0 has them.
fn properties(version: Version, input: &[u8]) -> Field<'_, &[u8]> {
    match version {
        Version::V3 => Ok((input, &[])),
        Version::V5 => block(input),
    }
}

const NAME_OF_3_1: &[u8] = b"\0\x06MQIsdp";
const NAMES: [&[u8]; 2] = [b"\0\x04MQTT", NAME_OF_3_1];

/// The seconds of a session that outlasts a reconnect.
const MIN_KEPT: u32 = 60;

const SESSION_EXPIRY: usize = 0x11;
const AUTHENTICATION_METHOD: usize = 0x15;
const USER_NAME: u8 = 0x80;
const PASSWORD: u8 = 0x40;
const WILL: u8 = 0x04;
const CLEAN_SESSION: u8 = 0x02;
const WILL_QOS: u8 = 0x18;

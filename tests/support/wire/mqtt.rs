//! MQTT packets as bytes, written from the specifications and without the product's own encoders.

/// A version of MQTT.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Version {
    /// MQTT 3.1.
    V31,
    /// MQTT 3.1.1.
    V311,
    /// MQTT 5.0.
    V5,
}

impl Version {
    /// All versions.
    pub const ALL: [Self; 3] = [Self::V31, Self::V311, Self::V5];

    /// A CONNACK that accepts a new session.
    pub fn connack(self) -> &'static [u8] {
        match self {
            Self::V5 => &[0x20, 3, 0, 0, 0],
            _ => &[0x20, 2, 0, 0],
        }
    }

    /// An empty list of properties, where the version has one.
    fn properties(self) -> &'static [u8] {
        if self == Self::V5 { &[0] } else { &[] }
    }
}

/// CONNECT with Clean Session and without keep alive.
#[derive(Clone, Debug)]
pub struct Connect<'a> {
    /// Selects the protocol name, the level, and whether there are properties.
    pub version: Version,
    /// The client id.
    pub client: &'a str,
    /// Topic and payload of the will.
    pub will: Option<(&'a str, &'a [u8])>,
    /// The user name.
    pub user: Option<&'a str>,
    /// The password.
    pub password: Option<&'a str>,
}

impl<'a> Connect<'a> {
    /// The CONNECT of a client without credentials and will.
    pub fn new(version: Version, client: &'a str) -> Self {
        Self {
            version,
            client,
            will: None,
            user: None,
            password: None,
        }
    }

    /// The packet.
    pub fn encode(&self) -> Vec<u8> {
        self.with_keep_alive(0)
    }

    /// The packet, but with a Keep Alive.
    pub fn with_keep_alive(&self, seconds: u16) -> Vec<u8> {
        let (name, level) = match self.version {
            Version::V31 => ("MQIsdp", 3),
            Version::V311 => ("MQTT", 4),
            Version::V5 => ("MQTT", 5),
        };
        let mut flags = 0x02;
        let mut payload = text(self.client);
        if let Some((topic, message)) = self.will {
            flags |= 0x04;
            payload.extend(self.version.properties());
            payload.extend([text(topic), binary(message)].concat());
        }
        for (flag, value) in [(0x80, self.user), (0x40, self.password)] {
            if let Some(value) = value {
                flags |= flag;
                payload.extend(text(value));
            }
        }
        let head = [&text(name)[..], &[level, flags], &seconds.to_be_bytes()].concat();
        packet(0x10, &[&head, self.version.properties(), &payload].concat())
    }
}

/// PUBLISH. The identifier is left out with QoS 0.
pub fn publish(version: Version, qos: u8, id: u16, topic: &str, payload: &[u8]) -> Vec<u8> {
    let id = id.to_be_bytes();
    let id = if qos > 0 { &id[..] } else { &[] };
    let rest = [&text(topic), id, version.properties(), payload].concat();
    packet(0x30 | qos << 1, &rest)
}

/// A PUBLISH with identifier 7 that is `len` bytes long in total.
pub fn sized_publish(version: Version, qos: u8, topic: &str, len: usize) -> Vec<u8> {
    let head = publish(version, qos, 7, topic, &[]).len();
    // A longer packet may need a longer Remaining Length.
    let mut packets = (0..4).map(|more| {
        let payload = pattern(len.saturating_sub(head + more));
        publish(version, qos, 7, topic, &payload)
    });
    let found = packets.find(|packet| packet.len() == len);
    found.unwrap_or_else(|| panic!("no PUBLISH is {len} bytes long"))
}

/// PUBACK, PUBREC, PUBREL or PUBCOMP in the form that all versions share.
pub fn ack(first: u8, id: u16) -> Vec<u8> {
    packet(first, &id.to_be_bytes())
}

/// SUBSCRIBE to one filter with QoS 2.
pub fn subscribe(version: Version, filter: &str) -> Vec<u8> {
    packet(
        0x82,
        &[&[0, 1], version.properties(), &text(filter), &[2]].concat(),
    )
}

/// A packet with this first byte.
pub fn packet(first: u8, rest: &[u8]) -> Vec<u8> {
    [&[first], &*sized(rest)].concat()
}

/// A variable byte integer with the length of `body`, and then `body` (MQTT 5.0 §1.5.5).
pub fn sized(body: &[u8]) -> Vec<u8> {
    let mut bytes = Vec::new();
    let mut left = body.len();
    while left > 127 {
        bytes.push((left % 128) as u8 | 0x80);
        left /= 128;
    }
    bytes.push(left as u8);
    bytes.extend_from_slice(body);
    bytes
}

/// Bytes that differ from one position to the next.
pub fn pattern(len: usize) -> Vec<u8> {
    (0..len).map(|at| (at % 251) as u8).collect()
}

/// A string with its length.
pub fn text(text: &str) -> Vec<u8> {
    binary(text.as_bytes())
}

fn binary(bytes: &[u8]) -> Vec<u8> {
    [&(bytes.len() as u16).to_be_bytes(), bytes].concat()
}

/// First bytes of packets.
pub const PUBACK: u8 = 0x40;
/// See [`PUBACK`].
pub const PUBREC: u8 = 0x50;
/// See [`PUBACK`].
pub const PUBREL: u8 = 0x62;
/// PINGREQ.
pub const PINGREQ: [u8; 2] = [0xC0, 0];
/// PINGRESP.
pub const PINGRESP: [u8; 2] = [0xD0, 0];
/// DISCONNECT.
pub const DISCONNECT: [u8; 2] = [0xE0, 0];

//! Splits a stream into protocol headers and frames, and reads the outcomes of deliveries.

use parsers::Parsed;
use parsers::amqp10::{
    AmqpError, DeliveryState, Descriptor, FrameHeader, FrameType, Outcome, Performative,
    ProtocolHeader, delivery_state, encode, frame_header, performative, protocol_header,
    whole_delivery,
};

/// A protocol header or a frame.
pub enum Unit<'a> {
    Header(ProtocolHeader),
    Empty,
    Frame(Performative<'a>),
}

/// The length of the first unit of `input`, if the unit is complete.
pub fn unit_len(input: &[u8]) -> Option<usize> {
    let len = if input.starts_with(b"AMQP") {
        ProtocolHeader::LEN
    } else {
        match frame_header(input).expect("a frame header") {
            Parsed::Value(header) => header.frame_len(),
            Parsed::NeedMore(_) => return None,
        }
    };
    (input.len() >= len).then_some(len)
}

/// Reads a complete unit.
pub fn unit(octets: &[u8]) -> Unit<'_> {
    if let Parsed::Value(Some(header)) = protocol_header(octets) {
        return Unit::Header(header);
    }
    let header = match frame_header(octets) {
        Ok(Parsed::Value(header)) => header,
        other => panic!("{other:?} is no frame header"),
    };
    if header.is_empty() {
        return Unit::Empty;
    }
    match performative(&header, octets, octets.len()) {
        Ok(Parsed::Value(frame)) => Unit::Frame(frame),
        other => panic!("{other:?} is no frame"),
    }
}

/// The units of a stream without an incomplete one.
pub fn units(mut stream: &[u8]) -> Vec<&[u8]> {
    let mut all = Vec::new();
    while !stream.is_empty() {
        let len = unit_len(stream).expect("a complete unit");
        let (first, rest) = stream.split_at(len);
        all.push(first);
        stream = rest;
    }
    all
}

/// This stream with null fields at the end of each transfer, so that no frame has the form of the
/// fast path.
pub fn spelt_out(stream: &[u8]) -> Vec<u8> {
    units(stream).into_iter().flat_map(spell_out).collect()
}

fn spell_out(octets: &[u8]) -> Vec<u8> {
    let mut out = octets.to_vec();
    let Some(delivery) = whole_delivery(octets).filter(|it| it.frame_len + 3 <= 512) else {
        return out;
    };
    // A short list: its size and its count (AMQP 1.0 §1.6.22).
    assert_eq!(octets[11], 0xC0);
    let added = 7 - octets[13];
    out[12] += added;
    out[13] += added;
    let fields_end = delivery.frame_len - delivery.payload_len;
    out.splice(fields_end..fields_end, (0..added).map(|_| 0x40));
    let size = (out.len() as u32).to_be_bytes();
    out.splice(..4, size);
    assert_eq!(whole_delivery(&out), None);
    out
}

/// Reads a frame that is neither empty nor a protocol header.
pub fn frame(octets: &[u8]) -> Performative<'_> {
    match unit(octets) {
        Unit::Frame(frame) => frame,
        _ => panic!("not a performative: {octets:02X?}"),
    }
}

/// A unit as text.
pub fn line(octets: &[u8]) -> String {
    let frame = match unit(octets) {
        Unit::Header(header) => return format!("{header:?}"),
        Unit::Empty => return "empty frame".to_owned(),
        Unit::Frame(frame) => frame,
    };
    let fields = match frame.descriptor {
        Descriptor::Open => format!("{:?}", frame.open()),
        Descriptor::Begin => format!("{:?}", frame.begin()),
        Descriptor::Attach => format!("{:?}", frame.attach()),
        Descriptor::Flow => format!("{:?}", frame.flow()),
        Descriptor::Transfer => format!("{:?}, {}", frame.transfer(), frame.payload_len()),
        Descriptor::Disposition => format!("{:?}", frame.disposition()),
        Descriptor::Detach => format!("{:?}", frame.detach()),
        Descriptor::Close => format!("{:?}", frame.close()),
        other => format!("{other:?}"),
    };
    format!("[{}] {fields}", frame.header.channel)
}

/// The state of a delivery in a disposition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Fate {
    Accepted,
    Released,
    Modified,
    Rejected {
        condition: String,
        description: String,
    },
    /// Not an outcome.
    Received,
    Transactional {
        txn_id: Vec<u8>,
        outcome: Option<Box<Self>>,
    },
    /// Settled without a state.
    Forgotten,
}

impl Fate {
    pub fn rejected(condition: &str, description: &str) -> Self {
        Self::Rejected {
            condition: condition.to_owned(),
            description: description.to_owned(),
        }
    }

    /// Reads an encoded state.
    pub fn read(state: Option<&[u8]>) -> Self {
        let Some(state) = state else {
            return Self::Forgotten;
        };
        match delivery_state(state) {
            DeliveryState::Accepted => Self::Accepted,
            DeliveryState::Released => Self::Released,
            DeliveryState::Modified => Self::Modified,
            DeliveryState::Received => Self::Received,
            DeliveryState::Rejected => rejection(state),
            DeliveryState::Transactional { txn_id, outcome } => Self::Transactional {
                txn_id: txn_id.to_vec(),
                outcome: outcome.map(|outcome| Box::new(Self::read(Some(outcome)))),
            },
            other => panic!("{other:?} is no outcome"),
        }
    }

    /// The encoded state.
    pub fn octets(&self) -> Option<Vec<u8>> {
        let (txn_id, outcome) = match self {
            Self::Transactional {
                txn_id,
                outcome: Some(outcome),
            } => (Some(&txn_id[..]), &**outcome),
            other => (None, other),
        };
        let mut out = Vec::new();
        match outcome {
            Self::Accepted => encode::state(&mut out, &Outcome::Accepted, txn_id),
            Self::Rejected {
                condition,
                description,
            } => {
                let error = AmqpError {
                    condition,
                    description: Some(description),
                    info: &[],
                };
                encode::state(&mut out, &Outcome::Rejected(error), txn_id);
            }
            Self::Released => out.extend([0x00, 0x53, 0x26, 0x45]),
            Self::Modified => out.extend([0x00, 0x53, 0x27, 0x45]),
            Self::Received => out.extend([0x00, 0x53, 0x23, 0xC0, 3, 2, 0x43, 0x44]),
            Self::Transactional { txn_id, .. } => {
                out.extend([0x00, 0x53, 0x34, 0xC0, txn_id.len() as u8 + 3, 1]);
                encode::binary(&mut out, txn_id);
            }
            Self::Forgotten => return None,
        }
        Some(out)
    }
}

/// Reads the error of an encoded rejected. Its list has the same form as that of an end.
fn rejection(state: &[u8]) -> Fate {
    let [0x00, 0x53, 0x25, list @ ..] = state else {
        panic!("{state:02X?} is rejected in an unusual form");
    };
    let header = FrameHeader {
        size: state.len() as u32 + 8,
        doff: 2,
        frame_type: FrameType::Amqp,
        channel: Default::default(),
    };
    let octets = [&header.octets()[..], &[0x00, 0x53, 0x17], list].concat();
    let end = frame(&octets).end().expect("an error");
    let error = end.error.unwrap_or_default();
    Fate::rejected(error.condition, error.description.unwrap_or_default())
}

//! AMQP 1.0: the frames of a stream, their performatives, and the sections of a message.

use std::ops::ControlFlow;

use parsers::Parsed;
use parsers::amqp10::{
    AddressField, Annotations, Channel, Close, Destination, Detach, Edit, End, Fault, FrameHeader,
    FrameType, Malformed, Mechanism, Performative, Reading, SectionWalk, TransactionRequest,
    Transfer, WholeDelivery, annotations, common_transfer, delivery_state, first_destination,
    frame_header, identity, message_size, performative, protocol_header, transaction_request,
    whole_delivery,
};

use super::super::encode::amqp10 as encode;

use super::{cuts_do_not_matter, fast, stream, value};

/// Checks the laws of a stream or of a message: the first byte chooses which.
pub fn amqp10(input: &[u8]) {
    let [choice, input @ ..] = input else {
        return;
    };
    delivery_state(input);
    for name in ["PLAIN", "SCRAM-SHA-256", "EXTERNAL", "ANONYMOUS", "X"] {
        identity(Mechanism::named(name), input);
    }
    let ceiling = [1 << 20, 100][usize::from(choice >> 1 & 1)];
    match choice & 1 {
        0 => stream(input, |rest| frame(ceiling, rest)),
        _ => message(input),
    }
}

/// Checks the protocol header or frame at the front and returns its length.
fn frame(ceiling: usize, input: &[u8]) -> Option<usize> {
    let protocol = cuts_do_not_matter(input, 8, |input| Ok::<_, ()>(protocol_header(input)));
    if let Some(Some(protocol)) = protocol {
        assert!(input.starts_with(&protocol.octets()));
        return Some(8);
    }
    let header = cuts_do_not_matter(input, FrameHeader::LEN, frame_header)?;
    if let FrameType::Amqp | FrameType::Sasl = header.frame_type {
        assert!(input.starts_with(&header.octets()));
    }
    // An empty frame has no performative.
    if header.is_empty() {
        return Some(header.frame_len());
    }
    let most = header.frame_len().min(ceiling.max(1_100));
    let read = |input| performative(&header, input, ceiling);
    cuts_do_not_matter(input, most, |input| {
        read(input).map(|answer| match answer {
            Parsed::Value(read) => Parsed::Value((faults(&read), format!("{read:?}"))),
            Parsed::NeedMore(more) => Parsed::NeedMore(more),
        })
    });
    let common = cuts_do_not_matter(input, usize::MAX, |it| fast(common_transfer(&header, it)));
    let whole = cuts_do_not_matter(input, usize::MAX, |it| fast(whole_delivery(it)));
    assert_eq!(whole, whole.and(common).map(|it| general(&header, &it)));
    let Ok(Parsed::Value(body)) = read(input) else {
        assert!(common.is_none() || ceiling <= input.len());
        return Some(header.frame_len());
    };
    for fault in faults(&body) {
        assert!(fault.at <= body.payload_at, "{fault}");
    }
    if let Some(common) = common {
        assert_eq!(body.transfer(), Ok(common), "fast path and general parser");
    }
    rewritten(&body, b"payload");
    is_patched(&body, input);
    if let Some(payload) = input.get(body.payload_at..header.frame_len()) {
        message(payload);
    }
    Some(header.frame_len())
}

/// Reads the fields as those of each performative, and returns the errors.
pub fn faults(read: &Performative<'_>) -> Vec<Malformed> {
    let faults = [
        read.open().err(),
        read.begin().err(),
        read.attach().err(),
        read.flow().err(),
        read.transfer().err(),
        read.disposition().err(),
        read.detach().err(),
        read.end().err(),
        read.close().err(),
        read.sasl_init().err(),
        read.sasl_challenge().err(),
        read.sasl_response().err(),
        read.sasl_outcome().err(),
        read.sasl_mechanisms().map(Iterator::count).err(),
    ];
    faults.into_iter().flatten().collect()
}

/// Converts a transfer from the general parser to the result of the fast path.
fn general(header: &FrameHeader, transfer: &Transfer<'_>) -> WholeDelivery {
    assert!(!transfer.more && !transfer.aborted && transfer.delivery_id.is_some());
    WholeDelivery {
        channel: header.channel,
        handle: transfer.handle,
        frame_len: header.frame_len(),
        payload_len: header.frame_len() - transfer.payload_at,
    }
}

/// Writes a performative again, and checks that it is read as before. Errors are omitted.
pub fn rewritten(body: &Performative<'_>, payload: &[u8]) -> Vec<u8> {
    let mut out = Vec::new();
    macro_rules! rewrite {
        ($name:ident, |$it:ident| $write:expr) => {
            if let Ok($it) = body.$name() {
                $write;
                assert_eq!(whole(&out).$name(), Ok($it));
            }
        };
    }
    let on = body.header.channel;
    rewrite!(open, |it| encode::open(&mut out, &it));
    rewrite!(begin, |it| encode::begin(&mut out, on, &it));
    rewrite!(flow, |it| encode::flow(&mut out, on, &it));
    rewrite!(disposition, |it| encode::disposition(&mut out, on, &it));
    rewrite!(sasl_challenge, |it| encode::sasl_challenge(&mut out, it));
    rewrite!(sasl_response, |it| encode::sasl_response(&mut out, it));
    rewrite!(sasl_outcome, |it| encode::sasl_outcome(&mut out, it.code));
    let error = None;
    if let Ok(transfer) = body.transfer() {
        encode::transfer(&mut out, on, &transfer, payload);
        let payload_at = out.len() - payload.len();
        let expected = Transfer {
            payload_at,
            ..transfer
        };
        assert_eq!(whole(&out).transfer(), Ok(expected));
    } else if let Ok(attach) = body.attach() {
        // The encoder does not write unsettled deliveries.
        encode::attach(&mut out, on, &attach);
    } else if let Ok(detach) = body.detach() {
        encode::detach(&mut out, on, &Detach { error, ..detach });
    } else if body.end().is_ok() {
        encode::end(&mut out, on, &End { error });
    } else if body.close().is_ok() {
        encode::close(&mut out, &Close { error });
    }
    out
}

/// Reads the performative of an input that is exactly one frame.
fn whole(input: &[u8]) -> Performative<'_> {
    let header = value(frame_header(input), input);
    assert_eq!(header.frame_len(), input.len());
    value(performative(&header, input, usize::MAX), input)
}

/// Checks that a patch changes the given field and no other one.
fn is_patched(body: &Performative<'_>, input: &[u8]) {
    let mut same = Vec::new();
    if body
        .patch(body.header.channel, body.payload_len(), &[], &mut same)
        .is_some()
    {
        assert_eq!(same, input[..body.payload_at]);
    }
    let channel = Channel(7);
    for index in [0, 1, 6] {
        let mut changed = Vec::new();
        let value: &[u8] = &[0x70, 1, 2, 3, 4];
        if body
            .patch(channel, 0, &[(index, value)], &mut changed)
            .is_some()
        {
            let again = whole(&changed);
            assert_eq!(again.header.channel, channel);
            assert_eq!(again.field(index), Some(value));
            for other in (0..20).filter(|&other| other != index) {
                let null = (other < index).then_some(&[0x40][..]);
                assert_eq!(again.field(other), body.field(other).or(null));
            }
        }
    }
}

/// Checks the size, the address and the annotations of a message.
fn message(payload: &[u8]) {
    if let Some(TransactionRequest::Discharge {
        txn_id,
        to_rollback: Some(edit),
    }) = transaction_request(payload)
    {
        let mut changed = payload.to_vec();
        changed.splice(edit.at, edit.octets);
        let Some(TransactionRequest::Discharge {
            txn_id: same,
            to_rollback: None,
        }) = transaction_request(&changed)
        else {
            panic!("the changed commit is no rollback");
        };
        assert_eq!(same, txn_id);
    }
    cuts_do_not_matter(payload, usize::MAX, |part| Ok::<_, ()>(message_size(part)));
    for field in [AddressField::To, AddressField::Subject] {
        cuts_do_not_matter(payload, usize::MAX, |part| {
            Ok::<_, ()>(first_destination(part, field))
        });
        destinations_agree(payload, field);
    }
    let read = |part| {
        annotations(part).map(|answer| match answer {
            Parsed::Value(found) => Parsed::Value((found.value(KEY), found.with_true(KEY))),
            Parsed::NeedMore(more) => Parsed::NeedMore(more),
        })
    };
    if cuts_do_not_matter(payload, usize::MAX, read).is_none() {
        return;
    }
    let found = value::<_, Fault>(annotations(payload), payload);
    if found.value(KEY).is_none() {
        assert_eq!(found.without(KEY), None);
        if let Some(edit) = found.with_true(KEY) {
            is_marked(&found, payload, &edit);
        }
    } else if let Some(edit) = found.without(KEY) {
        edited(payload, &edit);
    }
}

/// Checks that the walk over all sections finds the same destinations however the payload is cut, and begins with the one
/// in its head.
fn destinations_agree(payload: &[u8], field: AddressField) {
    let owned = |destination: Destination<'_>| match destination {
        Destination::Named(name) => Some(name.to_owned()),
        Destination::Unread => None,
    };
    let [whole, bytes] = [payload.len().max(1), 1].map(|piece| {
        let (mut walk, mut found) = (SectionWalk::new(field, Reading::Strict), Vec::new());
        for part in payload.chunks(piece) {
            let _: ControlFlow<()> = walk.read(part, |destination| {
                found.push(owned(destination));
                ControlFlow::Continue(())
            });
        }
        found
    });
    assert_eq!(whole, bytes);

    if let (Parsed::Value((first @ Destination::Named(_), _)), [found @ Some(_), ..]) =
        (first_destination(payload, field), &whole[..])
    {
        assert_eq!(owned(first), *found);
    }
}

/// Checks that an added annotation is found and can be removed again.
fn is_marked(before: &Annotations<'_>, payload: &[u8], edit: &Edit) {
    let with = edited(payload, edit);
    let found = value(annotations(&with), &with);
    assert_eq!(found.value(KEY), Some(&[0x41][..]));
    assert_eq!(found.value("a"), before.value("a"));
    let edit = found.without(KEY).expect("the annotation that was added");
    let without = edited(&with, &edit);
    // A section that was empty before is removed as well.
    if without.len() >= payload.len() {
        let found = value(annotations(&without), &without);
        assert_eq!(found.value(KEY), None);
        assert_eq!(found.value("a"), before.value("a"));
    }
}

fn edited(payload: &[u8], edit: &Edit) -> Vec<u8> {
    let (before, after) = (&payload[..edit.at.start], &payload[edit.at.end..]);
    let changed = [before, &edit.octets, after].concat();
    let growth = changed.len() as isize - payload.len() as isize;
    assert_eq!(growth, edit.growth());
    changed
}

const KEY: &str = "x-opt-k";

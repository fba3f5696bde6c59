//! The limit of a message: by the address of the message and the names of the client. Also its
//! advertisement.

use policy::{ByteSize, Limit, Policy, PolicySpec, limit_spec};

use super::*;
use crate::protocols::Advertise;

/// A gate that allows 300 bytes for management addresses.
fn with_room_for_management(spec: &PolicySpec) -> Harness {
    let mut spec = spec.clone();
    spec.options.management = Some(Limit::new(ByteSize(300), "--max-control-size"));
    Terms::USUAL.open_with(Policy::compile(&spec), None, None)
}

/// A gate with a limit of 100 bytes in each direction, and these rules for messages to the broker.
///
/// The client has named the server `sni.example`, and its certificate is for `CN=alice,O=Acme`.
pub(super) fn under(rules: &[&str]) -> Harness {
    let limit = |rule: &str| Limit::new(ByteSize(100), rule);
    let mut spec = PolicySpec::new(limit("--max-message-size"), limit("--max-receive-size"));
    let rules = rules.iter().map(|rule| limit_spec("--limit", rule));
    spec.send_rules = rules.collect::<Result<_, _>>().expect("rules");
    spec.receive_rules = vec![limit_spec("--receive-limit", "address:big=200").expect("a rule")];
    let policy = Policy::compile(&spec);
    Terms::USUAL.open_with(policy, Some("sni.example"), Some(SUBJECT))
}

const SUBJECT: &str = "CN=alice,O=Acme";

/// A link on which the client sends to this target.
fn to(target: Terminus<'_>) -> Attach<'_> {
    Attach {
        target,
        ..link("link", OUT, Role::Sender)
    }
}

#[test]
fn the_address_of_a_link_selects_the_limit_of_its_messages() {
    for (target, limit) in [
        (node(Some("big")), 200),
        (node(Some("small")), 100),
        // A client can create a queue with the name of a broker's management node.
        (node(Some("$management")), 100),
        (node(Some("$cbs")), 100),
        (Terminus::Coordinator, usize::MAX),
    ] {
        let mut raw = Raw::begun(under(&["address:big=200"]), Start::USUAL, None);
        raw.attach(&to(target));
        raw.passes(Side::Client, &message(0, limit.min(400)));
        if limit < 400 {
            raw.is_kept(Side::Client, &message(1, limit + 1));
        }
    }
    let mut raw = Raw::begun(under(&[]), Start::USUAL, None);
    raw.attach(&Attach {
        target: node(Some("small")),
        ..link("big", IN, Role::Receiver)
    });
    raw.passes(Side::Broker, &brings(first(0), &data(200)));
    raw.is_kept(Side::Broker, &brings(first(1), &data(201)));
}

#[test]
fn the_address_of_a_message_selects_its_limit_on_an_anonymous_link() {
    // Qpid's routers and Artemis take an empty address for none.
    [None, Some("")]
        .into_iter()
        .for_each(send_on_an_anonymous_link);
}

fn send_on_an_anonymous_link(target: Option<&'static str>) {
    let mut raw = Raw::begun(under(&["address:big=200"]), Start::USUAL, None);
    raw.attach(&to(node(target)));
    let message = |id, to, size| carries(first(id), &with_properties(Some(to), None, size));
    raw.passes(Side::Client, &message(0, "big", 200));
    raw.passes(Side::Client, &message(1, "small", 100));
    raw.is_kept(Side::Client, &message(2, "small", 101));
    raw.is_kept(Side::Client, &message(3, "big", 201));
    let reports = raw.gate.log.reports.iter();
    let refusals = reports.map(|report| match report {
        Report::Refused(refusal) => (refusal.address.as_deref(), &*refusal.rule),
        other => panic!("{other:?}"),
    });
    let big = (Some("big"), "--limit address:big=200");
    let small = (Some("small"), "--max-message-size");
    assert_eq!(refusals.collect::<Vec<_>>(), [small, big]);
}

#[test]
fn the_subject_is_the_routing_key_on_a_link_to_an_exchange() {
    let rules = ["address:events/tight=50", "address:events/=70"];
    let mut raw = Raw::begun(under(&rules), Start::USUAL, None);
    raw.attach(&to(node(Some("/exchange/events"))));
    let message =
        |id, subject, size| carries(first(id), &with_properties(None, Some(subject), size));
    raw.passes(Side::Client, &message(0, "wide", 100));
    raw.passes(Side::Client, &message(1, "tight", 50));
    raw.is_kept(Side::Client, &message(2, "tight", 51));
    raw.is_kept(Side::Client, &message(3, "", 71));
}

/// Whether a message is within its limit on a link to `target`, after the broker has sent these bytes.
fn is_allowed(broker: &[u8], target: Option<&str>, payload: &[u8]) -> bool {
    let rules = [
        "address:/big=200",
        "address:/tight=50",
        "address:/a/b=200",
        "address:x/=200",
        "address:x/tight=50",
        "address:/exchange/y/=50",
        "address:y/big=200",
    ];
    let mut raw = Raw {
        gate: under(&rules),
    };
    raw.passes(
        Side::Client,
        &[hello(None, None), begin(CLIENT, None, 100)].concat(),
    );
    raw.passes(Side::Client, &attach(CLIENT, &to(node(target))));
    raw.passes(Side::Broker, broker);
    raw.sends(Side::Client, &carries(first(0), payload));
    raw.refused().is_empty()
}

#[test]
fn a_message_gets_the_limit_of_the_address_that_its_broker_uses() {
    let (rabbitmq, other, unknown) = (&rabbitmq_hello()[..], &hello(None, None)[..], &[][..]);
    for (broker, target, to, subject, limit) in [
        (rabbitmq, Some(""), "/queues/big", Some("small"), 100),
        (rabbitmq, Some(""), "/queues/big", None, 100),
        (rabbitmq, Some(""), "small", Some("big"), 200),
        (rabbitmq, Some(""), "", Some("tight"), 50),
        (rabbitmq, Some("/queue"), "", Some("tight"), 50),
        (rabbitmq, Some("/queue"), "", Some("a/b"), 200),
        (rabbitmq, Some("/queue"), "", Some("a%2Fb"), 100),
        (rabbitmq, Some("/queue"), "", Some("queues/big"), 100),
        (rabbitmq, Some("/exchange/x/"), "", Some("tight"), 50),
        (rabbitmq, Some("/exchange/x/"), "", Some("other"), 100),
        (rabbitmq, Some("/exchange/x/"), "", None, 200),
        (rabbitmq, Some("/exchange/y/"), "", Some("other"), 50),
        (rabbitmq, Some("/exchange/y/"), "", Some("big"), 200),
        (rabbitmq, Some("/exchange/y"), "", Some("other"), 100),
        (rabbitmq, Some("/exchanges/x"), "", Some("tight"), 200),
        (rabbitmq, Some("/reply-queue/tight"), "", Some("big"), 50),
        (rabbitmq, None, "/queues/big", Some("tight"), 200),
        (other, Some(""), "small", Some("big"), 100),
        (other, Some(""), "big", Some("tight"), 200),
        (other, Some("/queue"), "big", Some("big"), 100),
        (unknown, Some(""), "small", Some("big"), 50),
        (unknown, Some(""), "tight", None, 50),
        (unknown, Some(""), "big", Some("tight"), 50),
    ] {
        let found = [limit, limit + 1]
            .map(|size| is_allowed(broker, target, &with_properties(Some(to), subject, size)));
        assert_eq!(found, [true, false], "{target:?} {to} {subject:?}");
    }
}

#[test]
fn a_binary_subject_is_a_routing_key_and_an_unreadable_one_has_the_smallest_limit() {
    let subject_at = 9;
    for (constructor, limit) in [(0xA0, 200), (0xC0, 50)] {
        let found = [limit, limit + 1].map(|size| {
            let mut payload = with_properties(None, Some("big"), size);
            payload[subject_at] = constructor;
            is_allowed(&rabbitmq_hello(), Some("/exchange/y"), &payload)
        });
        assert_eq!(found, [true, false], "{constructor:X}");
    }
}

#[test]
fn the_hostname_of_the_open_replaces_the_server_name_of_tls() {
    assert_eq!(under(&[]).gate.identity().vhost, Some("sni.example"));
    for (hostname, vhost) in [
        (None, "sni.example"),
        (Some(""), "sni.example"),
        (Some("open.example"), "open.example"),
        (Some("vhost:prod"), "prod"),
    ] {
        let rule = format!("vhost:{vhost}=200");
        let mut raw = Raw::begun(under(&[&rule]), Start::USUAL, hostname);
        assert_eq!(raw.gate.gate.identity().vhost, Some(vhost));
        assert_eq!(raw.gate.gate.identity().client, Some("c"));
        raw.attach(&link("out", OUT, Role::Sender));
        raw.passes(Side::Client, &message(0, 200));
    }
}

/// The protocol header and the open of RabbitMQ.
fn rabbitmq_hello() -> Vec<u8> {
    hello_with("product", &text("RabbitMQ"))
}

#[test]
fn rabbitmq_reads_a_vhost_only_in_its_own_form() {
    let open = rabbitmq_hello();
    for (hostname, vhost) in [
        (None, "/"),
        (Some("wide"), "/"),
        (Some("vhost:wide"), "wide"),
    ] {
        let mut raw = Raw {
            gate: under(&["vhost:wide=200"]),
        };
        raw.passes(Side::Client, &hello(hostname, None));
        raw.passes(Side::Client, &begin(CLIENT, None, 100));
        let out = link("out", OUT, Role::Sender);
        raw.passes(Side::Client, &attach(CLIENT, &out));
        // The link exists already when the broker names its product.
        raw.passes(Side::Broker, &open);
        raw.passes(Side::Broker, &begin(BROKER, Some(CLIENT), 100));
        assert_eq!(raw.gate.gate.identity().vhost, Some(vhost), "{hostname:?}");
        raw.sends(Side::Client, &message(0, 200));
        let is_refused = raw.received(Side::Broker).is_empty();
        assert_eq!(is_refused, vhost == "/", "{hostname:?}");
    }
}

#[test]
fn the_user_of_sasl_replaces_the_subject_of_the_certificate() {
    for (mechanism, response, user) in [
        ("EXTERNAL", None, SUBJECT),
        ("EXTERNAL", Some(&b""[..]), SUBJECT),
        // The certificate does not prove this name.
        ("EXTERNAL", Some(b"root"), SUBJECT),
        ("ANONYMOUS", Some(b"trace"), SUBJECT),
        ("PLAIN", Some(b"zid\0carol\0secret"), "carol"),
        ("SCRAM-SHA-256", Some(b"n,,n=carol,r=x"), "carol"),
    ] {
        let mut raw = Raw { gate: under(&[]) };
        assert_eq!(raw.gate.gate.identity().user, Some(SUBJECT));
        raw.passes(Side::Client, &ProtocolHeader::SASL.octets());
        let init = written(|out| encode::sasl_init(out, mechanism, response, None));
        raw.passes(Side::Client, &init);
        assert_eq!(raw.gate.gate.identity().user, Some(user), "{mechanism}");
    }
}

#[test]
fn clients_receive_the_smaller_limit_as_max_message_size() {
    let advertising = |limit| Terms {
        limit,
        advertise: Advertise::Largest,
        ..Terms::USUAL
    };
    let dry_run = Terms {
        advertise: Advertise::Largest,
        ..Terms::DRY_RUN
    };
    for (terms, role, size, expected) in [
        (advertising(100), Role::Sender, None, Some(100)),
        (advertising(100), Role::Sender, Some(0), Some(100)),
        (advertising(100), Role::Sender, Some(50), Some(50)),
        (advertising(100), Role::Sender, Some(101), Some(100)),
        (advertising(0), Role::Sender, None, None),
        (advertising(0), Role::Sender, Some(0), Some(0)),
        (advertising(0), Role::Sender, Some(50), Some(50)),
        // The broker sends on this link.
        (advertising(100), Role::Receiver, Some(500), Some(500)),
        (dry_run, Role::Sender, Some(500), Some(500)),
        (Terms::USUAL, Role::Sender, None, None),
    ] {
        let mut raw = Raw::begun(terms.open(), Start::USUAL, None);
        let with_size = |max_message_size| Attach {
            max_message_size,
            ..link("new", OUT, role)
        };
        raw.passes(Side::Client, &attach(CLIENT, &with_size(Some(5_000))));
        let [sent, received] = [size, expected].map(|it| attach(BROKER, &answer(&with_size(it))));
        raw.becomes(Side::Broker, &sent, &received);
    }
}

#[test]
fn management_addresses_get_the_control_size_unless_a_rule_names_them() {
    for (address, rule, limit) in [
        ("/management", "user:x=16", 300),
        ("$cbs", "peer:127.0.0.1=16", 300),
        ("$management", "address:*=16", 300),
        ("activemq.management", "user:x=16", 300),
        (
            "amqps://a.example/topic/Subscriptions/s-1/$management",
            "user:x=16",
            300,
        ),
        ("/management", "peer:127.0.0.1=400", 400),
        ("/management", "address:/management=50", 50),
        ("$cbs", "address:$cbs=50", 50),
        ("/queues/management", "user:x=16", 100),
        ("/exchanges/amq.fanout/$management", "user:x=16", 100),
        ("orders,x/$management", "user:x=16", 100),
    ] {
        let default = Limit::new(ByteSize(100), "");
        let rules = vec![limit_spec("--limit", rule).unwrap()];
        let gate = with_room_for_management(&PolicySpec {
            send_rules: rules.clone(),
            receive_rules: rules,
            ..PolicySpec::new(default.clone(), default)
        });
        let mut raw = Raw::begun(gate, Start::USUAL, None);
        for (name, handle, role) in [("out", OUT, Role::Sender), ("in", IN, Role::Receiver)] {
            raw.attach(&Attach {
                source: node(Some(address)),
                target: node(Some(address)),
                ..link(name, handle, role)
            });
        }
        for (id, size) in [(0, limit), (1, limit + 1)] {
            raw.sends(Side::Client, &message(id, size));
            raw.sends(
                Side::Broker,
                &brings(on(IN_AT_BROKER, first(id)), &data(size)),
            );
        }
        assert_eq!(raw.refused(), [limit as u64 + 1; 2], "{address} {rule}");
    }
}

#[test]
fn only_its_own_management_address_is_exempt_in_front_of_rabbitmq() {
    let addresses = [
        "/management",
        "$cbs",
        "$management",
        "activemq.management",
        "orders/$management",
    ];
    // Before the broker's open, the broker may prove to be RabbitMQ.
    for broker in [rabbitmq_hello(), Vec::new()] {
        for address in addresses {
            let limit = Limit::new(ByteSize(100), "");
            let gate = with_room_for_management(&PolicySpec::new(limit.clone(), limit));
            let mut raw = Raw { gate };
            raw.passes(
                Side::Client,
                &[hello(None, None), begin(CLIENT, None, 100)].concat(),
            );
            raw.passes(Side::Client, &attach(CLIENT, &to(node(Some(address)))));
            raw.passes(Side::Broker, &broker);
            raw.sends(Side::Client, &message(0, 200));
            assert_eq!(
                raw.refused().is_empty(),
                address == "/management",
                "{address}"
            );
        }
    }
}

#[test]
fn a_receive_limit_ignores_a_kibibyte_before_the_body_and_the_head_of_its_data() {
    let envelope = |len: usize| {
        let header = b"\0\x53\x70\xC0\x02\x01\x41";
        let size = (len - header.len() - 8) as u32;
        let mut sections = [&header[..], b"\0\x53\x74\xD1", &size.to_be_bytes()].concat();
        sections.resize(len, 0x40);
        sections
    };
    let limit = Terms::USUAL.limit_from(Side::Broker) as usize;
    for (len, body, passes) in [
        (53, limit, true),
        (53, limit + 1, false),
        // The first frame ends within the head of the data section.
        (396, limit, true),
        (396, limit + 1, false),
        (1_024, limit, true),
        (1_025, limit, false),
    ] {
        let message = [envelope(len), data(8 + body)].concat();
        let parts = Vec::from_iter(message.chunks(400));
        let frames = parts.iter().enumerate().map(|(at, part)| {
            let head = if at == 0 { first(0) } else { next() };
            brings(
                if at + 1 < parts.len() {
                    more(head)
                } else {
                    head
                },
                part,
            )
        });
        let frame = Vec::from_iter(frames).concat();
        for piece in [1, frame.len()] {
            let mut raw = Raw::start(Terms::USUAL);
            frame
                .chunks(piece)
                .for_each(|it| raw.sends(Side::Broker, it));
            assert_eq!(raw.received(Side::Client) == frame, passes, "{len}, {body}");
        }
    }

    let mut raw = Raw::start(Terms::USUAL);
    let message = [envelope(53), data(LIMIT as usize)].concat();
    raw.is_kept(Side::Client, &carries(first(0), &message));
}

//! The principles of sizegate, each tested on every protocol with the vocabulary in `words`.
//!
//! | module | principle |
//! | --- | --- |
//! | `transparency` | Within the limits, no peer can tell that sizegate is there. |
//! | `liveness`, `logins` | The broker keeps what it knew: signs of life, and which clients are local. |
//! | `answers`, `refused_ahead` | A refusal makes no peer hang and harms no other message. |
//! | `judging` | Nothing passes that could be part of an uncounted message. |
//! | `observing` | A dry run, or a gate without limits, harms no client. |
//! | `traces`, `losses`, `observed` | No message vanishes without a trace. |
//! | `rules` | A rule does what it looks like. |
//! | `memory` | No peer chooses how much memory is used. |

mod hints;
mod logins;
mod losses;
mod notices;
mod observed;
mod rare;
mod refused_ahead;
pub(super) mod support;
mod verified_names;
mod words;

use policy::{Mode, OnOversize};

use self::words::*;
use super::Advertise;
use crate::contract::ControlExcess;
use crate::contract::{Ending, Phase, Reason, Side};
use crate::protocols::tests::support::Report;
use crate::protocols::tests::support::Terms;

const OBSERVING: [Terms; 2] = [
    Terms::DEFAULT.limits([0, 0]),
    Terms::DEFAULT.mode(Mode::DryRun),
];
const ACTIONS: [OnOversize; 3] = [OnOversize::Reject, OnOversize::Detach, OnOversize::Close];

mod transparency {
    use super::*;

    #[test]
    fn messages_within_the_limit_are_unchanged_however_they_are_cut() {
        for (protocol, from) in cases() {
            let input = [0, 1]
                .map(|number| message(protocol, from, number, 50))
                .concat();
            for len in 1..=input.len() {
                let mut gate = ready(Terms::DEFAULT, protocol, from);
                input.chunks(len).for_each(|piece| gate.feed(from, piece));
                gate.sends(from.other(), &input);
                gate.sends_nothing();
                assert_eq!(gate.meter.messages[from as usize], [2, 0, 0]);
            }
        }
    }

    #[test]
    fn a_client_still_receives_after_a_half_close() {
        for protocol in ALL {
            let mut gate = ready(Terms::DEFAULT, protocol, Side::Broker);
            gate.gate.client_left();
            gate.forwards(Side::Broker, message(protocol, Side::Broker, 0, 50));
        }
    }
}

mod liveness {
    use super::*;

    #[test]
    fn the_broker_gets_signs_of_life_while_a_dropped_frame_arrives() {
        let signs: [&[u8]; 3] = [b"\xC0\0", b"\x08\0\0\0\0\0\0\xCE", b"\0\0\0\x08\x02\0\0\0"];
        for (protocol, sign) in ALL.into_iter().zip(signs) {
            let mut gate = ready(Terms::DEFAULT, protocol, Side::Client);
            for piece in message(protocol, Side::Client, 0, 2_000)
                .chunks(500)
                .take(4)
            {
                gate.drops(Side::Client, piece);
                assert!(
                    gate.next_tick().is_some_and(|wait| wait.as_secs() <= 6),
                    "{protocol}"
                );
                gate.tick();
                gate.sends(Side::Broker, sign);
                assert!(!gate.tick(), "a silent client is not kept alive");
            }
        }
    }
}

mod answers {
    use super::*;

    #[test]
    fn a_refused_message_is_answered_and_the_next_one_arrives() {
        for (protocol, from) in cases() {
            let mut gate = ready(Terms::DEFAULT, protocol, from);
            gate.feed(from, &message(protocol, from, 0, 2_000));
            assert!(is_answered(&mut gate, protocol, from));
            gate.feed(from, &message(protocol, from, 1, 50));
            assert_eq!(payload_sent(&mut gate, from.other()), 50);
            assert_eq!(gate.endings(), [None, None]);
        }
    }

    #[test]
    fn detach_and_close_leave_a_delivery_with_the_broker() {
        for protocol in ALL {
            for action in [OnOversize::Detach, OnOversize::Close] {
                let mut gate = ready(Terms::DEFAULT.on_oversize(action), protocol, Side::Broker);
                gate.feed(Side::Broker, &message(protocol, Side::Broker, 0, 2_000));
                assert_eq!(gate.refused().len(), 1);
                assert!(
                    !is_answered(&mut gate, protocol, Side::Broker),
                    "{protocol} {action:?}"
                );
            }
        }
    }
}

mod judging {
    use super::*;

    #[test]
    fn messages_pass_up_to_a_malformed_frame_and_not_after_it() {
        for (protocol, from) in cases() {
            let mut gate = ready(Terms::DEFAULT, protocol, from);
            let [before, after] = [0, 1].map(|number| message(protocol, from, number, 50));
            gate.feed(from, &[&before, malformed(protocol), &after].concat());
            assert_eq!(payload_sent(&mut gate, from.other()), 50);
            let ending = gate.gate.ending().or(gate.ending(from));
            assert_eq!(ending, Some(Ending::by(from, Reason::Malformed)));
        }
    }

    #[test]
    fn a_connection_that_cannot_be_read_ends_when_limits_are_enforced() {
        for (protocol, from) in cases() {
            let dry_run = Terms::DEFAULT.mode(Mode::DryRun).may_change(true);
            let mut gate = ready(dry_run, protocol, from);
            gate.forwards(from, malformed(protocol));
            gate.replace_settings(dry_run.limits([200, 200]));
            gate.forwards(from, b"unread");
            gate.replace_settings(Terms::DEFAULT.may_change(true));
            gate.drops(from, b"unread");
            gate.has_ended(Ending::ours(Reason::Malformed));
        }
    }
}

mod observing {
    use super::*;

    #[test]
    fn observing_ends_no_connection() {
        for terms in OBSERVING {
            for protocol in ALL {
                let mut gate = accepted(terms, protocol, "alice");
                gate.forwards(Side::Client, long_control(protocol));
                assert_eq!(gate.log.reports.len(), 1, "{protocol}");
                for input in [&login(protocol, &"a".repeat(2_000)), malformed(protocol)] {
                    let mut gate = greeted(terms, protocol);
                    gate.forwards(Side::Client, input);
                    assert_ne!(
                        gate.gate.info().phase,
                        Phase::Unidentified,
                        "the handshake of {protocol} times out"
                    );
                }
            }
            greeted(terms, "amqp10").forwards(Side::Client, sasl("amqp10", "GSSAPI", b""));
        }
    }

    #[test]
    fn a_dry_run_forwards_a_message_and_reports_what_would_happen() {
        for (protocol, from) in cases() {
            for action in ACTIONS {
                let (terms, input) = (
                    Terms::DEFAULT.on_oversize(action),
                    message(protocol, from, 0, 2_000),
                );
                let mut enforcing = ready(terms, protocol, from);
                enforcing.feed(from, &input);
                let mut gate = ready(terms.mode(Mode::DryRun), protocol, from);
                gate.forwards(from, &input);
                gate.sends_nothing();
                assert_eq!(gate.meter.messages[from as usize], [0, 0, 1]);
                assert_eq!(gate.refused(), enforcing.refused());
            }
        }
    }

    #[test]
    fn bytes_after_a_close_reach_the_broker() {
        for terms in OBSERVING {
            for protocol in ALL {
                let mut gate = ready(terms, protocol, Side::Client);
                gate.forwards(Side::Client, close(protocol));
                gate.forwards(Side::Client, message(protocol, Side::Client, 0, 50));
            }
        }
    }
}

mod traces {
    use super::*;

    #[test]
    fn a_refused_message_is_reported_once_even_if_it_is_never_finished() {
        for (protocol, from) in cases() {
            for action in ACTIONS {
                let mut gate = ready(Terms::DEFAULT.on_oversize(action), protocol, from);
                gate.feed(from, &message(protocol, from, 0, 2_000)[..1_500]);
                let [Report::Refused(refusal)] = &gate.log.reports[..] else {
                    panic!("{:?}", gate.log.reports);
                };
                assert!((2_000..2_010).contains(&refusal.size));
                assert!(refusal.address.as_ref().is_some_and(|it| it.ends_with('t')));
                assert_eq!(
                    &*refusal.rule,
                    ["--max-message-size", "--max-receive-size"][from as usize]
                );
                assert_eq!(gate.meter.messages[from as usize], [0, 1, 0]);
                assert_eq!(gate.gate.identity().user, Some("alice"));
            }
        }
    }
}

mod rules {
    use super::*;

    #[test]
    fn a_new_rule_applies_to_its_user_from_the_next_message_on() {
        for (protocol, from) in cases() {
            let terms = Terms::DEFAULT.limits([0, 0]).may_change(true);
            let mut gate = ready(terms, protocol, from);
            for (number, rules, sent) in [(0, &["user:bob=16"], 50), (1, &["user:alice=16"], 0)] {
                gate.replace_settings(terms.rules(rules).receive_rules(rules));
                gate.feed(from, &message(protocol, from, number, 50));
                assert_eq!(payload_sent(&mut gate, from.other()), sent);
            }
        }
    }

    #[test]
    fn the_first_matching_rule_chooses_the_action_of_a_connected_client() {
        use OnOversize::{Close, Detach, Reject};
        for (protocol, from) in cases() {
            for (default, rules, expected) in [
                (Reject, &[("user:alice", Close)][..], Close),
                (Close, &[("user:bob", Reject)], Close),
                (Close, &[("user:*", Detach)], Detach),
                (Close, &[("user:*", Detach), ("user:alice", Reject)], Reject),
                (
                    Reject,
                    &[("user:alice", Reject), ("peer:10.8.0.0/16", Close)],
                    Close,
                ),
            ] {
                let terms = Terms::DEFAULT.may_change(true);
                let mut gate = ready(terms, protocol, from);
                gate.replace_settings(terms.on_oversize(default).actions(rules.to_vec().leak()));
                let mut plain = ready(terms.on_oversize(expected), protocol, from);
                let [seen, expected] = [&mut gate, &mut plain].map(|gate| {
                    gate.feed(from, &message(protocol, from, 0, 2_000));
                    (
                        gate.refused(),
                        gate.sent_to(from),
                        gate.sent_to(from.other()),
                    )
                });
                assert_eq!(seen, expected, "{rules:?}");
            }
        }
    }

    #[test]
    fn no_limit_is_advertised_to_the_selected_clients() {
        for (selectors, is_selected) in [
            (&["user:al*"], true),
            (&["user:alice,peer:10.9.0.0/16"], false),
        ] {
            let terms = Terms::DEFAULT
                .advertise(Advertise::Largest)
                .unadvertised(selectors);
            assert_eq!(prepare(terms, "amqp10", Side::Client).1, is_selected);
            let mut gate = terms.open("mqtt");
            gate.forwards(
                Side::Client,
                packet(0x10, b"\0\x04MQTT\x05\x82\0\0\0\0\0\0\x05alice"),
            );
            gate.feed(Side::Broker, &packet(0x20, &[0; 3]));
            assert_eq!(gate.gate.info().advertised.is_none(), is_selected);
        }
    }
}

mod memory {
    use super::*;

    #[test]
    fn no_payload_is_kept() {
        for (protocol, from) in cases() {
            for (limit, sent) in [(100, 0), (20_000, 1_000)] {
                let mut gate = ready(Terms::DEFAULT.limits([limit; 2]), protocol, from);
                let input = message(protocol, from, 0, 10_000);
                gate.feed(from, &input[..2_000]);
                gate.sent_to(from.other());
                gate.feed(from, &input[2_000..3_000]);
                assert_eq!(gate.undecided(from), 0);
                assert_eq!(payload_sent(&mut gate, from.other()), sent);
            }
        }
    }

    #[test]
    fn a_subscribe_may_have_one_mebibyte_or_the_size_of_a_message() {
        let subscribe = |filters| {
            let filter = [wire::mqtt::text(&"t".repeat(1_021)), vec![0]].concat();
            packet(0x82, &[vec![0, 1], filter.repeat(filters)].concat())
        };
        for (limit, filters, refused_by) in [
            (100, 1_023, None),
            (100, 1_024, Some(1 << 20)),
            (2 << 20, 2_047, None),
            (2 << 20, 2_048, Some(2 << 20)),
        ] {
            let terms = Terms::DEFAULT.limits([limit, 100]).is_control_auto(true);
            let mut gate = ready(terms, "mqtt", Side::Client);
            gate.feed(Side::Client, &subscribe(filters));
            assert_eq!(gate.sent_to(Side::Broker).is_empty(), refused_by.is_some());
            let limits = gate.log.reports.iter().map(|report| match report {
                Report::ControlOversize(ControlExcess { limit, .. }) => *limit,
                other => panic!("{other:?}"),
            });
            assert_eq!(Vec::from_iter(limits), Vec::from_iter(refused_by));
        }
    }

    #[test]
    fn streamed_control_data_may_be_as_large_as_a_message_unless_the_size_is_given() {
        for (protocol, input) in streamed_controls() {
            let len = input.len() as u64;
            for (limit, is_auto, refused_by) in [
                (len, true, None),
                (0, true, None),
                (100, true, None),
                (len, false, Some(1_000)),
            ] {
                let terms = Terms::DEFAULT.limits([limit, 100]).is_control_auto(is_auto);
                let mut gate = ready(terms, protocol, Side::Client);
                input.chunks(9).for_each(|it| gate.feed(Side::Client, it));
                assert_eq!(gate.sent_to(Side::Broker) == input, refused_by.is_none());
                let limits = gate.log.reports.iter().map(|report| match report {
                    Report::ControlOversize(ControlExcess { limit, .. }) => *limit,
                    other => panic!("{other:?}"),
                });
                assert_eq!(Vec::from_iter(limits), Vec::from_iter(refused_by));
            }
        }
        // The SUBACK grows with the SUBSCRIBE.
        ready(LARGE_MESSAGES, "mqtt", Side::Client)
            .forwards(Side::Broker, packet(0x90, &[0; 2_000]));
    }

    #[test]
    fn control_data_that_has_to_be_read_keeps_its_ceiling() {
        for protocol in AMQP {
            let mut gate = ready(LARGE_MESSAGES, protocol, Side::Client);
            gate.feed(Side::Client, &long_control(protocol));
            let ending = Ending::by(Side::Client, Reason::Oversize);
            assert_eq!(gate.gate.ending(), Some(ending));
        }
    }

    const LARGE_MESSAGES: Terms = Terms::DEFAULT.limits([9_000; 2]).is_control_auto(true);

    #[test]
    fn a_login_over_the_ceiling_ends_the_connection() {
        for protocol in ALL {
            let mut gate = greeted(LARGE_MESSAGES, protocol);
            gate.drops(Side::Client, login(protocol, &"a".repeat(2_000)));
            gate.has_ended(Ending::by(Side::Client, Reason::Oversize));
        }
    }
}

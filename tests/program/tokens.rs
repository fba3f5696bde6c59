//! The subject of a token under rates and connection limits.

use crate::support::mqtt::{Connect, PINGREQ, Version};
use crate::support::{Conversation, message};

/// Two tokens with `sub=sensor`.
const ONE: &str = "eyJhbGciOiJIUzI1NiJ9.eyJzdWIiOiJzZW5zb3IifQ.one";
const TWO: &str = "eyJhbGciOiJIUzI1NiJ9.eyJzdWIiOiJzZW5zb3IifQ.two";

#[test]
fn a_subject_has_one_allowance_and_an_unverified_token_does_not_use_it() {
    for (first, second, is_shared) in [
        ((Some("a"), ONE), (Some("b"), TWO), true),
        ((Some("a"), ONE), (None, TWO), true),
        ((Some(""), ONE), (Some("/:"), TWO), true),
        ((Some(""), ONE), (Some("sensor"), TWO), true),
        ((Some("sensor"), ONE), (Some("a"), ONE), true),
        ((Some("a"), ONE), (Some("sensor"), "password"), false),
        ((Some(""), ONE), (Some("sensor"), "password"), false),
        ((Some("a"), ONE), (Some("sensor"), TWO), false),
        ((Some("a"), ONE), (Some(""), TWO), false),
    ] {
        let [first, second] = [("1", first), ("2", second)].map(|(id, (user, password))| Connect {
            user,
            password: Some(password),
            ..Connect::new(Version::V5, id)
        });
        let conversation =
            Conversation::start(&["--group=*/all=sensor", "--rate=group:*/all=1msg/1h"]);
        let publish = message("mqtt", 0, 100);
        for (connect, waits) in [(&first, false), (&second, is_shared)] {
            let (mut client, mut broker) = conversation.client_with(connect);
            client.send([&publish[..], &PINGREQ].concat());
            broker.expect(
                if waits { &PINGREQ } else { &publish[..] },
                "the first packet",
            );
        }

        let conversation = Conversation::start(&["--connections=user:sensor=1"]);
        let _first = conversation.client_with(&first);
        if is_shared {
            let mut client = conversation.connect();
            client.send(second.encode());
            conversation.sidecar.nth_line("client held", 1);
        } else {
            conversation.client_with(&second);
        }
    }
}

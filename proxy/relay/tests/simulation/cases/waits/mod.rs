//! The laws for all waits of a login. Each wait is crossed with each protocol, each kind of client, and each outcome.
//!
//! `dialog` has what the peers say, `site` begins and ends the wait, `play` runs one case, and `laws` judges it.
//! The waits for a file descriptor, for memory and for a turn at TLS come before the relay, so they are not played here.

mod dialog;
mod laws;
mod play;
mod site;

use self::dialog::Protocol;
use self::play::play;
use self::site::{Outcome, Wait};
use super::one_socket::TRANSPORTS;
use crate::relay::tests::simulation::world::scene::Transport;

#[derive(Clone, Copy, Debug)]
struct Case {
    wait: Wait,
    protocol: Protocol,
    transport: Transport,
    pace: Pace,
    meanwhile: Meanwhile,
    outcome: Outcome,
}

/// When the client sends the frames behind its login.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Pace {
    AwaitsAnswers,
    Pipelines,
}

/// What happens to the client in the middle of the wait.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Meanwhile {
    Stays,
    /// It sends a ping, and closes its socket.
    GivesUp,
    Resets,
    /// It closes the connection by its protocol, and then its socket.
    SaysGoodbye,
    IsDenied,
}

#[test]
fn a_login_that_waits_for_a_denial_keeps_the_laws() {
    check(&[Wait::Denial, Wait::DenialOfVhost]);
}

#[test]
fn a_login_that_waits_for_a_place_keeps_the_laws() {
    check(&[
        Wait::Place,
        Wait::PlaceInVhost,
        Wait::Claim,
        Wait::LostPlace,
    ]);
}

#[test]
fn a_login_that_waits_for_a_debt_or_a_buffer_keeps_the_laws() {
    check(&[Wait::Debt, Wait::LargeBuffer]);
}

#[test]
fn a_login_that_waits_for_its_broker_keeps_the_laws() {
    check(&[Wait::Takeover, Wait::Dial, Wait::Answer]);
}

fn check(waits: &[Wait]) {
    let mut faults = Vec::new();
    for case in waits.iter().copied().flat_map(cases) {
        let played = play(case);
        for (law, check) in laws::ALL {
            if let Err(fault) = check(&played) {
                faults.push(format!("{law}: {fault}\n    {case:?}"));
            }
        }
    }
    assert!(faults.is_empty(), "{}", faults.join("\n"));
}

fn cases(wait: Wait) -> Vec<Case> {
    use Meanwhile::{GivesUp, IsDenied, Resets, SaysGoodbye, Stays};
    let mut cases = Vec::new();
    for protocol in Protocol::ALL.into_iter().filter(|it| wait.applies_to(*it)) {
        for outcome in wait.outcomes(protocol) {
            for pace in [Pace::AwaitsAnswers, Pace::Pipelines] {
                for meanwhile in [Stays, GivesUp, Resets, SaysGoodbye, IsDenied] {
                    // The transports take turns, so that each kind of client meets all of them in each wait.
                    let transport = TRANSPORTS[cases.len() % TRANSPORTS.len()];
                    cases.push(Case {
                        wait,
                        protocol,
                        transport,
                        pace,
                        meanwhile,
                        outcome,
                    });
                }
            }
        }
    }
    cases
}

impl Case {
    fn client_leaves(self) -> bool {
        !matches!(self.meanwhile, Meanwhile::Stays | Meanwhile::IsDenied)
    }

    /// Whether nothing keeps the client from its broker in the end.
    fn ends_well(self) -> bool {
        self.outcome == Outcome::EndsWell && self.meanwhile != Meanwhile::IsDenied
    }
}

//! What each event does to [`Closing`], without sockets and time.

use gate::Side::{Broker, Client};
use gate::{Ending, Phase, Reason};

use crate::relay::closing::ClosingEvent::{self, *};
use crate::relay::closing::{Closing, StreamState};
use crate::relay::tests::FixedGate;

const MQTT: FixedGate = FixedGate::MQTT;
const AMQP: FixedGate = FixedGate {
    closes_for_client: true,
    ..MQTT
};
const OVERSIZE: Ending = Ending {
    side: Some(Client),
    reason: Reason::Oversize,
};

pub(in crate::relay::tests) fn after(mut gate: FixedGate, events: &[ClosingEvent]) -> Closing {
    let mut closing = Closing::default();
    for event in events {
        closing.handle(*event, &mut gate);
    }
    closing
}

fn streams(closing: &Closing) -> [StreamState; 2] {
    [Client, Broker].map(|from| closing.stream(from))
}

#[test]
fn a_half_close_of_the_client_is_passed_on_and_does_not_start_the_linger() {
    let closing = after(MQTT, &[Exhausted(Client, Reason::Closed), Flushed(Client)]);
    assert!(closing.shuts(Client) && !closing.is_lingering());
    assert_eq!(streams(&closing), [StreamState::Sent, StreamState::Open]);
}

#[test]
fn a_connection_is_over_when_both_peers_have_closed_and_all_output_is_sent() {
    let [client, broker] = [Client, Broker].map(|side| Exhausted(side, Reason::Closed));
    let events = [broker, client, Flushed(Client), Flushed(Broker)];
    assert!(!after(MQTT, &events[..3]).is_over());
    let closing = after(MQTT, &events);
    assert!(closing.is_over());
    assert_eq!(closing.ending(), Ending::by(Broker, Reason::Closed));
}

#[test]
fn the_gate_closes_for_a_client_that_has_left_unless_its_last_frame_is_cut_off() {
    let left = Exhausted(Client, Reason::Closed);
    let closing = after(AMQP, &[left]);
    assert!(closing.is_lingering());
    assert_eq!(closing.stream(Client), StreamState::Parting);
    for events in [
        &[CutOff(Client, Reason::Closed)][..],
        // No answer to the gate's close can come.
        &[left, Exhausted(Broker, Reason::Closed)],
    ] {
        assert_eq!(after(AMQP, events).stream(Client), StreamState::Flushing);
    }
}

#[test]
fn a_stream_ends_when_its_receiver_is_unreachable() {
    use StreamState::{Flushing, Open};
    let closing = after(MQTT, &[PeerDisconnected(Broker, Reason::Reset)]);
    assert!(closing.is_lingering() && closing.is_unreachable(Broker));
    assert_eq!(streams(&closing), [Flushing, Open]);
    // The gate may need the broker's answers for as long as the client's last bytes are read.
    let events = [
        PeerDisconnected(Client, Reason::Reset),
        Exhausted(Client, Reason::Reset),
    ];
    assert_eq!(streams(&after(MQTT, &events[..1])), [Open, Open]);
    assert_eq!(streams(&after(MQTT, &events)), [Flushing, Flushing]);
}

#[test]
fn an_end_by_the_gate_lingers_until_the_time_is_over() {
    for (event, stream) in [
        (GateEnds(OVERSIZE), StreamState::Open),
        (StreamEnded(Client, OVERSIZE), StreamState::Flushing),
    ] {
        let closing = after(MQTT, &[event]);
        assert!(closing.is_lingering() && !closing.is_over());
        assert_eq!(
            (closing.ending(), closing.stream(Client)),
            (OVERSIZE, stream)
        );
        assert!(after(MQTT, &[event, LingerExpired]).is_over());
    }
}

#[test]
fn the_reason_of_the_gate_comes_before_that_of_a_peer() {
    let gate = FixedGate {
        ending: Some(OVERSIZE),
        ..MQTT
    };
    assert_eq!(
        after(gate, &[PeerDisconnected(Broker, Reason::Reset)]).ending(),
        OVERSIZE
    );
}

#[test]
fn only_the_discarded_bytes_of_the_client_have_a_ceiling() {
    for (side, len, is_over) in [
        (Client, 64 << 20, false),
        (Client, (64 << 20) + 1, true),
        (Broker, 128 << 20, false),
    ] {
        let closing = after(MQTT, &[StreamEnded(side, OVERSIZE), Discarded(side, len)]);
        assert_eq!(
            [closing.is_over(), closing.exceeded().is_some()],
            [is_over; 2]
        );
    }
}

#[test]
fn a_connection_without_a_broker_is_over_when_its_client_has_closed() {
    let unreachable = Ending::by(Broker, Reason::UpstreamUnreachable);
    let events = [
        Abandoned(unreachable),
        Flushed(Broker),
        Exhausted(Client, Reason::Closed),
    ];
    let closing = after(MQTT, &events[..2]);
    assert!(closing.shuts(Broker) && !closing.is_over());
    let closing = after(MQTT, &events);
    assert!(closing.is_over());
    assert_eq!(closing.ending(), unreachable);
}

#[test]
fn a_refusal_of_tls_replaces_the_reset_as_the_reason() {
    let closing = after(MQTT, &[PeerDisconnected(Broker, Reason::Reset), TlsRefused]);
    assert_eq!(
        closing.ending(),
        Ending::by(Broker, Reason::UpstreamUnreachable)
    );
}

#[test]
fn a_failed_handshake_a_cut_and_a_drain_without_names_do_not_linger() {
    let unidentified = FixedGate {
        phase: Phase::Unidentified,
        ..MQTT
    };
    let timeout = Ending::by(Client, Reason::HandshakeTimeout);
    for (gate, event, reason) in [
        (unidentified, HandshakeFailed(timeout), timeout.reason),
        (unidentified, DrainBegan, Reason::Drain),
        (MQTT, DrainTimedOut, Reason::Drain),
    ] {
        let closing = after(gate, &[event]);
        assert!(closing.is_over(), "{event:?}");
        assert_eq!(closing.ending().reason, reason);
        assert_eq!(closing.is_draining(), reason == Reason::Drain);
    }
}

#[test]
fn a_shutdown_lingers_only_after_the_frames_in_flight() {
    let (mut closing, mut gate) = (Closing::default(), MQTT);
    closing.handle(DrainBegan, &mut gate);
    assert!(closing.is_draining() && !closing.is_finishing_frames() && !gate.is_draining);
    closing.handle(DrainReached, &mut gate);
    closing.handle(GateEnds(Ending::ours(Reason::Drain)), &mut gate);
    assert!(closing.is_finishing_frames() && gate.is_draining);
    closing.handle(NothingInFlight, &mut gate);
    assert!(closing.is_lingering() && !closing.is_over());
}

#[test]
fn an_evicted_connection_is_over_when_that_has_been_logged() {
    assert!(after(MQTT, &[Evicted]).is_evicted());
    let closing = after(MQTT, &[Evicted, EvictionReported]);
    assert!(closing.is_over());
    assert_eq!(closing.ending(), Ending::ours(Reason::TooManyConnections));
}

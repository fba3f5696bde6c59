//! Laws for the end of a connection: how soon each peer learns of it, and what is left afterwards.

use super::super::super::LINGER;
use super::SLACK;
use crate::relay::tests::simulation::world::network::TCP_TIMEOUT;
use crate::relay::tests::simulation::world::play::Played;
use crate::relay::tests::simulation::world::scene::SceneEnd;

/// The times are those in the manual.
pub(in super::super) fn the_end_of_one_peer_soon_reaches_the_other(played: &Played<'_>) {
    let (scene, over) = (played.scene, played.over.expect("the relay has ended"));
    let [client, broker] = played
        .sockets
        .each_ref()
        .map(|it| it.with(|it| (it.fin, it.reset, it.last_read)));
    let is_alarm = scene.end == SceneEnd::Alarm;
    // A blocked broker sees no FIN, and sees the reset after it only with its next heartbeat.
    let heartbeat = scene.keep_alive * u32::from(is_alarm && client.0.is_some()) / 2;
    let signs = [
        client.0.filter(|_| !is_alarm),
        client.1.map(|it| it + heartbeat),
        broker.0,
        broker.1,
    ];
    let silence = (client.2)
        .filter(|_| !scene.keep_alive.is_zero() && !is_alarm && !scene.delays())
        .map(|it| it + scene.broker_patience() + scene.keep_alive);
    let shutdown = played
        .director
        .end
        .filter(|_| scene.end == SceneEnd::Shutdown)
        .map(|begin| begin + scene.drain_timeout);
    let known = signs.into_iter().chain([silence, shutdown]).flatten().min();
    if let Some(known) = known {
        assert!(
            over <= known + LINGER + 2 * SLACK,
            "the relay ends {:?} late",
            over - known
        );
        played
            .cases
            .note(&format!("an end is passed on: {:?}", scene.end));
    }
    // A delayed client may be silent because it waits for an answer, so it stays until its backlog has passed.
    if let (SceneEnd::ClientVanishes | SceneEnd::ClientTimesOut, Some(end), false) =
        (scene.end, played.director.end, scene.delays())
    {
        assert!(
            over <= end + TCP_TIMEOUT + LINGER + SLACK,
            "a vanished client stays"
        );
    }
    if let (SceneEnd::BrokerVanishes | SceneEnd::BrokerReboots, Some(end)) =
        (scene.end, played.director.end)
    {
        let closed = played.actors[0]
            .closed
            .expect("the client never learns of the end");
        // A segment of the client or a keepalive probe has to go unanswered first.
        assert!(
            closed <= end + TCP_TIMEOUT + 2 * SLACK,
            "the client learns of it after {:?}",
            closed - end
        );
    }
    // A rate does not keep a client alive that has left.
    if let (Some(left), Some(closed), false) =
        (client.0.or(client.1), played.actors[1].closed, is_alarm)
    {
        assert!(
            closed <= left + 2 * SLACK,
            "the broker learns of it {:?} late",
            closed - left
        );
    }
    // Nor one that has asked to leave, if its request fits into the read-ahead.
    if let (SceneEnd::ClientCloses, Some(end), 1_000_000..) =
        (scene.end, played.director.end, scene.budget)
    {
        let closed = played.actors[1].closed.unwrap_or(end);
        assert!(
            closed <= end + scene.hold() + 2 * SLACK,
            "a close takes {:?}",
            closed - end
        );
    }
    assert!(
        played.actors[1].closed.is_some() || !played.port.is_connected(),
        "the broker never learns of the end"
    );
}

pub(in super::super) fn a_silent_client_stays_until_its_broker_gives_it_up(played: &Played<'_>) {
    let (scene, broker) = (played.scene, &played.actors[1]);
    if scene.end == SceneEnd::ClientHangs && !scene.closes() && !broker.speaker.is_greeting() {
        let silence =
            played.over.expect("the relay has ended") - played.director.end.expect("an end");
        // The client's last heartbeat was up to one period before it hung.
        assert!(
            silence + scene.keep_alive >= scene.broker_patience(),
            "cut after {silence:?}"
        );
        played.cases.note("a silent client is given up");
    }
}

pub(in super::super) fn everything_is_free(played: &Played<'_>) {
    assert_eq!(played.shared.memory().budget().used(), 0);
    assert!(played.shared.services.quotas.has_no_places());
    assert!(played.shared.services.pending_clients.logins.is_empty());
    assert!(played.sockets.iter().all(|it| it.with(|it| it.is_closed)));
    assert_eq!(
        played
            .figures
            .sum("sizegate_connections_closed_total", &["panic"]),
        0
    );
    assert_eq!(played.figures.sum("sizegate_connections_active", &[]), 0);
}

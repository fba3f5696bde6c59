//! Laws for messages that do not arrive although they are permitted: each leaves a trace of its size.

use super::SLACK;
use super::fates::Fates;
use crate::relay::tests::simulation::world::play::Played;
use crate::relay::tests::simulation::world::scene::SceneEnd::*;
use crate::relay::tests::simulation::world::scene::Transport;

/// A peer that stays and reads gets every permitted message that has reached sizegate whole.
pub(in super::super) fn no_message_is_lost_in_silence(played: &Played<'_>) {
    let (scene, director) = (played.scene, &played.director);
    let arrived = |from: usize| played.sockets[from].with(|it| it.arrived);
    let (from, arrived, must_arrive) = match scene.end {
        _ if scene.closes() => return,
        ClientCloses | ClientExits | ClientResets | ClientVanishes | ClientTimesOut
        | ClientHangs => (0, arrived(0), true),
        Shutdown => (0, director.arrived_before_end, director.was_behind),
        Alarm => (0, arrived(0), false),
        BrokerExits | BrokerVanishes | BrokerReboots => (1, arrived(1), true),
        Calm | BrokerDrops => return,
    };
    let received = played.actors[1 - from].speaker.received().len();
    let due = due_within(played, from, arrived);
    let missing = due.get(received..).unwrap_or_default();
    if must_arrive {
        assert!(
            missing.is_empty(),
            "{missing:?} from side {from} are missing"
        );
        played.cases.note_if(
            !due.is_empty(),
            &format!("the last messages arrive: {:?}", scene.end),
        );
    } else if !missing.is_empty() {
        let lost = played.figures.lost_bytes(from);
        // The relay cannot count what it has not read. Some loss must still be reported.
        let read = played.sockets[from].with(|it| it.arrived - it.unread.len() as u64);
        let taken = due_within(played, from, read.saturating_sub(held_by(scene.transport)));
        let taken = &missing[..missing.len().min(taken.len().saturating_sub(received))];
        let size = least_size(played, from, taken);
        assert!(
            lost >= size.max(1),
            "{lost} lost bytes for {size} in {taken:?} of {missing:?}"
        );
        played.cases.note_if(
            taken.len() > 1,
            "lost bytes account for several missing messages",
        );
    }
}

/// Whatever ends the connection. TLS and WebSocket read bytes before the relay takes them.
pub(in super::super) fn a_message_that_was_read_is_counted_or_reported(played: &Played<'_>) {
    if played.scene.transport != Transport::Tcp {
        return;
    }
    for from in [0, 1] {
        let read = played.sockets[from].with(|it| it.arrived - it.unread.len() as u64);
        let (due, lost) = (
            due_within(played, from, read),
            played.figures.lost_bytes(from),
        );
        let uncounted = due.get(played.figures.passed(from)..).unwrap_or_default();
        let size = least_size(played, from, uncounted);
        assert!(
            lost >= size,
            "{lost} lost bytes for {size} in {uncounted:?} from side {from}"
        );
        played.cases.note_if(
            uncounted.len() > 1,
            "lost bytes account for several uncounted messages",
        );

        let whole = played.actors[from].sent_within(read);
        let refused = Fates::of(played.scene, &played.actors, from).refused;
        let refused = refused.iter().filter(|it| (**it as usize) < whole).count();
        let denied = played.figures.messages(from, "denied");
        assert!(
            refused <= denied || lost > size,
            "{denied} of {refused} refusals from side {from} are counted"
        );
    }
}

/// The answer to sizegate's own close is no loss.
pub(in super::super) fn an_idle_connection_loses_nothing_in_a_shutdown(played: &Played<'_>) {
    let scene = played.scene;
    let is_idle = scene.keep_alive.is_zero() && scene.messages.iter().all(Vec::is_empty);
    if is_idle && scene.end == Shutdown && scene.end_at > scene.rival + SLACK / 10 {
        assert_eq!(
            [0, 1].map(|from| played.figures.lost_bytes(from)),
            [0; 2],
            "a false loss"
        );
        played.cases.note("an idle connection is shut down");
    }
}

/// The messages of a side that have to arrive, and lie whole within its first bytes.
fn due_within(played: &Played<'_>, from: usize, bytes: u64) -> Vec<u32> {
    let whole = played.actors[from].sent_within(bytes);
    let mut due = Fates::of(played.scene, &played.actors, from).due;
    due.retain(|number| (*number as usize) < whole);
    due
}

/// The fewest bytes that are lost with these messages. All but the last byte of the first may have been forwarded.
fn least_size(played: &Played<'_>, from: usize, missing: &[u32]) -> usize {
    let size = |number: &u32| played.scene.messages[from][*number as usize];
    missing
        .split_first()
        .map_or(0, |(_, later)| 1 + later.iter().map(size).sum::<usize>())
}

/// The most bytes that a transport holds where the relay cannot count them: TLS holds up to a record.
fn held_by(transport: Transport) -> u64 {
    match transport {
        Transport::Tcp | Transport::WebSocket => 0,
        Transport::Tls => 16 << 10,
    }
}

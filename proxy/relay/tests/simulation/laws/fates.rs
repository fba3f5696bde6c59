//! What has to become of each message that an actor has sent, if the connection lasts.

use crate::relay::tests::simulation::world::actor::Actor;
use crate::relay::tests::simulation::world::scene::Scene;

/// The fates of the messages of one side, by their numbers.
#[derive(Debug, Default)]
pub(in crate::relay::tests) struct Fates {
    /// The messages that have to arrive.
    pub(in crate::relay::tests) due: Vec<u32>,
    /// The messages that have to be refused. Any that is in neither list follows a refused one on its channel or
    /// link, and is dropped with that.
    pub(in crate::relay::tests) refused: Vec<u32>,
    /// How many channels or links the refusals close.
    pub(in crate::relay::tests) detaches: usize,
}

impl Fates {
    /// For the client (0) or the broker (1).
    pub(in crate::relay::tests) fn of(scene: &Scene, actors: &[Actor; 2], from: usize) -> Self {
        let (sender, mut fates, mut detached) = (&actors[from], Self::default(), None);
        // An AMQP 0-9-1 client is sent its close only after the broker's close-ok, and all deliveries before that.
        let drops_the_rest = (scene.protocol, from) != ("amqp091", 1);
        for (number, &size) in (0..sender.sent).zip(&scene.messages[from]) {
            let carrier = Some(sender.speaker.carrier(number));
            if carrier == detached && drops_the_rest {
                continue;
            }
            if !scene.is_refused(size) {
                fates.due.push(number);
                continue;
            }
            fates.refused.push(number);
            if scene.detaches() && carrier != detached {
                detached = carrier;
                fates.detaches += 1;
            }
        }
        fates
    }
}

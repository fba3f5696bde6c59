//! The delays and refusals of a client's messages under `--rate`. `admission` finds the rates, once the broker has accepted the client.
//!
//! | file | decides |
//! | --- | --- |
//! | `pacer` | what the gate is shown, and what each step is charged |
//! | `rates` | whether the next message may pass, and when |
//! | `rate` | how one rate divides a charge between the shared allowance and the client's own debt |
//! | `read_ahead` | how much is read behind a waiting message, and which frames overtake it |
//! | `events` | which delays are logged |
//! | `refusing` | which messages are refused under `--on-excess refuse`; such a client has no pacer |
//!
//! ```text
//! With --rate user:alice=10msg/s, alice sends 12 messages at once:
//!     10 pass; the others are delayed by 100 and 200 ms
//! ```

mod events;
mod pacer;
mod rate;
mod rates;
pub(super) mod read_ahead;
mod refusing;

pub(super) use self::pacer::Pacer;
pub(super) use self::rate::Rate;
pub(super) use self::refusing::RefusingRates;

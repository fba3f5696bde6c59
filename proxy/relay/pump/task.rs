//! The task of a connection.
//!
//! tokio allocates tasks in steps of 128 bytes, and the first step has room for one pointer and its tag. An
//! `async` block would not fit.

use std::future::poll_fn;
use std::pin::Pin;
use std::task::{Context, Poll};

use super::{Pump, PumpEvent};
use crate::services::telemetry::contain_turn;
use crate::transport::Socket;

/// The state of a task.
///
/// ```text
/// Starting --the broker answers--> Established
/// ```
enum TaskState<F, S: Socket> {
    Starting(Pin<Box<F>>),
    Established(Box<Pump<S>>),
}

/// Starts the connection of a client and relays until it ends. A panic ends only this connection.
pub(in crate::relay) fn run_relay<S: Socket>(
    starting: impl Future<Output = Option<Box<Pump<S>>>>,
) -> impl Future<Output = ()> {
    let mut state = Some(TaskState::Starting(Box::pin(starting)));
    poll_fn(move |cx| {
        // The turn owns the state, so that a panic drops it while the panic can be logged.
        state = contain_turn(|| turn(state.take()?, cx));
        match state {
            Some(_) => Poll::Pending,
            None => Poll::Ready(()),
        }
    })
}

/// The state after a turn; none if the connection has ended.
fn turn<F, S: Socket>(state: TaskState<F, S>, cx: &mut Context<'_>) -> Option<TaskState<F, S>>
where
    F: Future<Output = Option<Box<Pump<S>>>>,
{
    let mut pump = match state {
        TaskState::Established(pump) => pump,
        TaskState::Starting(mut starting) => {
            return match starting.as_mut().poll(cx) {
                // The start ends with a whole turn of the pump, which has arranged its next wake-up.
                Poll::Ready(pump) => pump.map(TaskState::Established),
                Poll::Pending => Some(TaskState::Starting(starting)),
            };
        }
    };
    match pump.poll(cx) {
        Poll::Pending => return Some(TaskState::Established(pump)),
        Poll::Ready(PumpEvent::Over) => pump.close(),
        Poll::Ready(_) => unreachable!("the broker has answered"),
    }
    None
}

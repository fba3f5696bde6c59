//! A larger receive buffer for the first message of a distant client in a large fleet.
//!
//! Linux acknowledges unread bytes only while its window does not shrink, and in 64 KiB that ends after two segments.
//! The rest of a first message would then wait for sizegate's read, and the client's next connection could overtake it.
//!
//! A client that uses its head start keeps it while it is connected. A quiet client returns it.

use super::USUAL_RECEIVE_SIZE;
use super::borrowed::BorrowedSize;
use crate::memory::Memory;
use crate::memory::budget::{Budget, Loan, Priority};
use crate::transport::{Socket, SocketOption};

/// The head start of one client. The default is none.
#[derive(Debug, Default)]
pub(super) struct HeadStart {
    /// 0 or [`SIZE`].
    loan: Loan,
    /// It is set only while the head start may still be taken back.
    at_login: Option<LoginWindow>,
}

/// The memory for a head start that has not been given yet.
#[derive(Debug)]
pub(super) struct Reservation(Loan);

#[derive(Clone, Copy, Debug)]
struct LoginWindow {
    /// The window has not opened as long as the socket still reports this bound.
    bound: u32,
    /// The kernel's ceiling for the window of the first buffer.
    clamp: u32,
}

impl HeadStart {
    /// None if this client needs no head start, or if other clients have taken them all.
    pub(super) fn reserve(client: &impl Socket, memory: &Memory) -> Option<Reservation> {
        if memory.first_buffers().from_client >= USUAL_RECEIVE_SIZE {
            return None;
        }
        // A large fleet does not widen, so that budget is free. It bounds all head starts, which the sizing rule omits.
        let mut loan = Loan::default();
        loan.raise(memory.width_budget(), SIZE, Priority::Spare);
        (loan.bytes() == SIZE && client.distance().is_some()).then_some(Reservation(loan))
    }

    /// Enlarges a buffer that has not grown yet, if the budget has memory to spare.
    pub(super) fn give(
        &mut self,
        Reservation(loan): Reservation,
        buffer: &mut BorrowedSize,
        client: &impl Socket,
        budget: &Budget,
    ) {
        if buffer.size() == buffer.first()
            && let Some(clamp) = client.window_clamp()
            && buffer.enlarge(budget, buffer.size() + SIZE, Priority::Spare)
        {
            client.set(SocketOption::ReceiveSize(buffer.size()));
            client.set(SocketOption::WindowClamp(MAX_WINDOW.max(clamp)));
            let bound = client.status().window_bound;
            self.at_login = Some(LoginWindow { bound, clamp });
            self.loan = loan;
        }
    }

    pub(super) fn bytes(&self) -> usize {
        self.loan.bytes()
    }

    /// Records that the client uses its buffer.
    pub(super) fn keep(&mut self) {
        self.at_login = None;
    }

    /// Restores the first buffer, unless the window has opened. Even a few more KiB would overflow that buffer.
    pub(super) fn take_back(&mut self, buffer: &mut BorrowedSize, client: &impl Socket) {
        if let Some(at_login) = self.at_login.take()
            && at_login.bound == client.status().window_bound
        {
            self.loan.lower(0);
            buffer.shrink(buffer.first());
            client.set(SocketOption::ReceiveSize(buffer.size()));
            // A wider window would leave too little room for the overhead of small segments.
            client.set(SocketOption::WindowClamp(at_login.clamp));
        }
    }
}

/// Raises the first buffer of a large fleet to Linux's default.
const SIZE: usize = 64 << 10;
/// Linux would offer half of that buffer, but it charges over twice their size for segments of about 1,100 bytes. This
/// window leaves as much room for them as that of the first buffer does. Newer kernels replace it when they have
/// measured the overhead of full segments.
const MAX_WINDOW: u32 = 56 << 10;

//! Enlarges a thread's queue of tasks before it is needed.
//!
//! All connections are woken at once in an emergency. If the queue had to grow then, the kernel would kill the process.
//! tokio has no setting for its size, and never shrinks it, so it is filled once with tasks that do nothing.

use std::sync::Arc;

use tokio::runtime::Handle;

/// The queue of the current thread.
#[derive(Debug, Default)]
pub(crate) struct RunQueue {
    /// The tasks for which it has room.
    prepared: usize,
    /// Each filler holds a clone until it has run.
    fillers: Arc<()>,
}

impl RunQueue {
    /// Call this before a task is added.
    pub(crate) fn prepare(&mut self) {
        // Fillers that have not run yet count as alive. Without subtracting them, each growth would cause the next one.
        let alive = Handle::current().metrics().num_alive_tasks();
        let tasks = (alive + 1).saturating_sub(Arc::strong_count(&self.fillers));
        if tasks < self.prepared {
            return;
        }
        // The queue doubles its size, as any `VecDeque` does. The fillers end at their first turn, and leave the room behind.
        self.prepared = (tasks + 1).next_power_of_two();
        for _ in 0..self.prepared {
            let filler = Arc::clone(&self.fillers);
            tokio::spawn(async move { drop(filler) });
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn the_queue_grows_with_the_clients_and_not_with_its_own_fillers() {
        let mut queue = RunQueue::default();
        for _ in 0..100 {
            queue.prepare();
            tokio::spawn(std::future::pending::<()>());
        }
        assert_eq!(queue.prepared, 128);
    }
}

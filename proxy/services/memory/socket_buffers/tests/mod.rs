//! One direction without sockets. Its clock stands still unless a test advances it.

mod laws;
mod speed;
mod width;

use super::*;
use crate::services::memory::Memory;

struct TestDirection<'a> {
    sizes: BufferSizes,
    memory: &'a Memory,
    /// The receive buffer that the source's socket would have.
    receive_size: usize,
    sink: SinkFacts,
    /// The time that the receiver takes for each read.
    read_time: Duration,
    now: Instant,
}

impl<'a> TestDirection<'a> {
    fn new(receiver: ReceiverKind, distance: Option<Duration>, memory: &'a Memory) -> Self {
        let receive_size = match receiver {
            ReceiverKind::Broker => USUAL_RECEIVE_SIZE,
            ReceiverKind::LocalClient | ReceiverKind::RemoteClient => 8 << 10,
        };
        let mut direction = Self {
            sizes: BufferSizes::towards(receiver),
            memory,
            receive_size,
            sink: SinkFacts::default(),
            read_time: Duration::ZERO,
            now: Instant::now(),
        };

        let source = SourceFacts {
            receive_size: Some(receive_size),
            distance,
        };
        direction.handle(|sizes, now| sizes.fix(source, now));
        direction
    }

    /// Applies the result of an event, and checks that the promised window still fits.
    fn handle(&mut self, event: impl FnOnce(&mut BufferSizes, Instant) -> Resize) {
        let resize = event(&mut self.sizes, self.now);
        if let Some(size) = resize.receive {
            assert!(size > self.receive_size, "a window is taken back");
            self.receive_size = size;
        }
        assert!(resize.unsent.is_none_or(|bytes| bytes >= MIN_BATCH));
    }

    /// Reads the rest of a batch, and begins the next one before this rest of a payload. Returns the bytes read.
    fn next_batch(&mut self, rest: usize) -> usize {
        let budget = self.memory.budget();
        let read = self.sizes.left();
        self.sizes.count(read);
        self.handle(|sizes, now| sizes.batch_taken(budget, now));
        self.sizes.prepare_for(rest, budget);
        read
    }

    /// Moves a message as a source does, and returns the number of reads.
    fn message(&mut self, size: usize) -> usize {
        let Self { memory, sink, .. } = *self;
        self.handle(|sizes, _| sizes.widen(sink, memory.width_budget()));

        let mut rest = size;
        let mut reads = 0;
        while rest > 0 {
            if self.sizes.left() == 0 {
                self.next_batch(rest);
            }
            let read = rest.min(self.sizes.left());
            self.sizes.count(read);
            rest -= read;
            reads += 1;
            self.now += self.read_time;
        }

        self.sizes.message_forwarded(size, self.now);
        reads
    }

    fn pause(&mut self, time: Duration) {
        let sink = self.sink.status;
        self.now += time;
        self.handle(|sizes, now| sizes.repay(sink, now));
    }
}

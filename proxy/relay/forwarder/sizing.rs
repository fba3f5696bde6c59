//! Joins the [`BufferSizes`] of a direction to its sockets: it fetches the facts of each event, and applies the result.
//!
//! Each fact costs a system call, so it is fetched only if the event can change a size.

use tokio::time::Instant;

use crate::services::memory::{Budget, BufferSizes, Memory, Resize, SinkFacts, SourceFacts};
use crate::transport::{Socket, SocketOption};

/// The sizes of one direction, with the sockets of its sender and its receiver.
pub(in crate::relay) struct Sizing<'a, S> {
    pub(super) sizes: &'a mut BufferSizes,
    pub(super) source: &'a S,
    pub(super) sink: &'a S,
}

impl<S: Socket> Sizing<'_, S> {
    /// Fixes the sizes of both sockets at the first call, so that the kernel no longer enlarges them.
    pub(super) fn fix(&mut self) {
        if self.sizes.are_fixed() {
            return;
        }

        let source = SourceFacts {
            receive_size: self.source.fix_receive_size(),
            distance: self.source.distance(),
        };
        let resize = self.sizes.fix(source, Instant::now());
        self.apply(resize);

        // With Reno, the end of an upload would wait for the broker.
        if !self.sizes.is_to_broker() {
            self.sink.set(SocketOption::ResendSteadily);
        }
    }

    /// Widens or narrows the direction. Call this before each read.
    #[inline]
    pub(super) fn adjust_width(&mut self, memory: &Memory) {
        let resize = match (self.sizes.wants_width(), self.sizes.width()) {
            (false, 0) => return,
            _ if !memory.allows_widening(self.sizes) => self.sizes.narrow(),
            (true, _) => {
                let sink = SinkFacts {
                    status: self.sink.status(),
                    busy_time: self.sink.busy_time(),
                };
                self.sizes.widen(sink, memory.width_budget())
            }
            (false, _) => return,
        };
        self.apply(resize);
    }

    /// See [`BufferSizes::batch_taken`].
    pub(super) fn batch_taken(&mut self, budget: &Budget) {
        let resize = self.sizes.batch_taken(budget, Instant::now());
        self.apply(resize);
    }

    /// See [`BufferSizes::stalled`].
    pub(in crate::relay) fn stalled(&mut self, budget: &Budget) {
        if self.sizes.are_fixed() {
            let resize = self.sizes.stalled(self.source.status(), budget);
            self.apply(resize);
            if resize.receive.is_some() {
                self.source.set(SocketOption::AnnounceWindow);
            }
        }
    }

    /// See [`BufferSizes::repay`].
    pub(in crate::relay) fn repay(&mut self) {
        if self.sizes.are_fixed() {
            let resize = self.sizes.repay(self.sink.status(), Instant::now());
            self.apply(resize);
        }
    }

    fn apply(&self, resize: Resize) {
        if let Some(size) = resize.receive {
            self.source.set(SocketOption::ReceiveSize(size));
        }
        if let Some(bytes) = resize.unsent {
            self.sink.set(SocketOption::MaxUnsent(bytes));
        }
    }
}

#[cfg(test)]
#[cfg(all(target_os = "linux", not(portable)))]
mod tests {
    use std::sync::atomic::Ordering::Relaxed;

    use socket2::SockRef;
    use tokio::net::{TcpListener, TcpStream};

    use super::*;
    use crate::services::memory::tests::{TestGauge, percent};
    use crate::services::memory::{ChargedBuffers, ClientCost, ReceiverKind};
    use crate::transport::SocketStream;

    #[tokio::test]
    async fn a_segment_that_a_local_receiver_drops_is_resent_without_a_growing_pause() {
        let (_listener, socket, _) = fixed(ReceiverKind::LocalClient).await;
        let options = SockRef::from(socket.socket());
        assert!(options.tcp_thin_linear_timeouts().unwrap());
        assert!(!options.tcp_congestion().unwrap().starts_with(b"bbr"));
    }

    #[tokio::test]
    async fn the_socket_to_a_broker_keeps_the_congestion_control_of_the_system() {
        let (listener, socket, _) = fixed(ReceiverKind::Broker).await;
        let options = SockRef::from(socket.socket());
        let usual = SockRef::from(&listener).tcp_congestion();
        assert_eq!(options.tcp_congestion().unwrap(), usual.unwrap());
        assert!(!options.tcp_thin_linear_timeouts().unwrap());
    }

    #[tokio::test(start_paused = true)]
    async fn a_direction_is_wide_only_within_the_sizing_rule_and_without_a_shortage() {
        let plain = ClientCost::default();
        let tls = ClientCost {
            has_client_tls: true,
            ..plain
        };
        let (_listener, socket, mut sizes) = fixed(ReceiverKind::RemoteClient).await;
        let (memory, gauge) = TestGauge::memory();

        for (cost, clients, used, is_wide) in [
            (plain, 936, 0, false),
            (plain, 935, 0, true),
            (tls, 624, 0, false),
            (tls, 623, 0, true),
            (plain, 1, 70, false),
        ] {
            memory.set_sizing_rule(cost, ChargedBuffers::Chosen);
            memory.clients().store(clients, Relaxed);
            gauge.set_and_wait(percent(used)).await;
            assert_eq!(memory.used(), percent(used));

            for _ in 0..4 {
                sizes.message_forwarded(30_000, Instant::now());
            }
            sizing(&mut sizes, &socket).adjust_width(&memory);
            assert_eq!(sizes.width() > 0, is_wide, "{cost:?}, {clients}, {used} %");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn an_upload_stays_wide_only_if_the_sizing_rule_leaves_a_quarter_over() {
        let (_listener, socket, mut sizes) = fixed(ReceiverKind::Broker).await;
        let (memory, _gauge) = TestGauge::memory();
        for _ in 0..4 {
            sizes.message_forwarded(100_000, Instant::now());
        }

        for (clients, is_wide) in [(680, true), (700, false)] {
            memory.clients().store(clients, Relaxed);
            sizing(&mut sizes, &socket).adjust_width(&memory);
            assert_eq!(sizes.width() > 0, is_wide, "{clients}");
        }
    }

    async fn fixed(receiver: ReceiverKind) -> (TcpListener, SocketStream, BufferSizes) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let socket = TcpStream::connect(listener.local_addr().unwrap()).await;
        let socket = SocketStream::Plain(socket.unwrap());
        let mut sizes = BufferSizes::towards(receiver);
        sizing(&mut sizes, &socket).fix();
        (listener, socket, sizes)
    }

    /// One socket stands for both.
    fn sizing<'a, S>(sizes: &'a mut BufferSizes, socket: &'a S) -> Sizing<'a, S> {
        Sizing {
            sizes,
            source: socket,
            sink: socket,
        }
    }
}

//! Streams that fail at a moment that the simulation's sockets never choose.

use std::sync::atomic::AtomicBool;

use tokio::io::{ReadBuf, join, sink, split};

use super::*;

#[tokio::test(start_paused = true)]
async fn a_broker_that_resets_instead_of_a_greeting_is_unreachable() {
    let setting = Setting {
        on_unknown: OnUnknown::Forward,
        ..Setting::default()
    };
    let (shared, (mut client, near_client)) = (setting.shared(), duplex(64));
    let broker = TestStream::new(join(ResetReader, sink()));
    let relay = spawn_relay(&shared, TestStream::new(near_client), dial_once(broker));
    assert_eq!(rest(&mut client).await, NOTHING);
    relay.await.unwrap();
    assert!(has_closed(
        &shared,
        "unknown",
        "broker",
        "upstream-unreachable"
    ));
}

#[tokio::test(start_paused = true)]
async fn a_failed_flush_ends_the_connection_although_nothing_was_written() {
    let shared = Setting::default().shared();
    let ((mut client, near_client), (broker, near_broker)) = (duplex(64), duplex(64));
    let ((reader, writer), fails) = (split(near_client), Arc::<AtomicBool>::default());
    let near_client = TestStream::new(join(reader, FailingFlush(writer, Arc::clone(&fails))));
    let relay = spawn_relay(
        &shared,
        near_client,
        dial_once(TestStream::new(near_broker)),
    );
    let mut broker = log_in(&mut client, async { broker }, CONNECT_V311, CONNACK_V311).await;
    fails.store(true, Relaxed);
    client.write_all(SMALL).await.unwrap();
    let received = tokio::time::timeout(2 * LINGER, rest(&mut broker)).await;
    assert_eq!(received.expect("the end"), SMALL);
    relay.await.unwrap();
    assert!(has_closed(&shared, "mqtt", "client", "reset"));
}

struct ResetReader;

impl AsyncRead for ResetReader {
    fn poll_read(
        self: Pin<&mut Self>,
        _: &mut Context<'_>,
        _: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Poll::Ready(Err(io::ErrorKind::ConnectionReset.into()))
    }
}

/// Fails once its switch is set, as TLS does when it cannot send a record of its own.
struct FailingFlush<W>(W, Arc<AtomicBool>);

impl<W: AsyncWrite + Unpin> AsyncWrite for FailingFlush<W> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.0).poll_write(cx, bytes)
    }

    fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(match self.1.load(Relaxed) {
            true => Err(io::ErrorKind::BrokenPipe.into()),
            false => Ok(()),
        })
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_shutdown(cx)
    }
}

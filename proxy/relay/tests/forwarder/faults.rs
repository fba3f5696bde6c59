//! Streams that fail at a moment that the simulation's sockets never choose.

use tokio::io::{ReadBuf, join, sink};

use crate::relay::tests::*;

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
async fn a_failed_answer_of_the_transport_ends_the_connection() {
    let shared = Setting::default().shared();
    let ((mut client, near_client), (broker, stream)) = (duplex(64), duplex(64));
    let near_broker = TestStream::new(FailingAnswer {
        stream,
        owes_answer: false,
    });
    let relay = spawn_relay(
        &shared,
        TestStream::new(near_client),
        dial_once(near_broker),
    );
    let mut broker = log_in(&mut client, async { broker }, CONNECT_V311, CONNACK_V311).await;
    broker.write_all(REQUEST).await.unwrap();
    let received = tokio::time::timeout(2 * LINGER, rest(&mut client)).await;
    assert_eq!(received.expect("the end"), NOTHING);
    relay.await.unwrap();
    assert!(has_closed(&shared, "mqtt", "broker", "reset"));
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

/// A transport that handles [`REQUEST`] itself, as TLS does a key update, and then cannot send its answer.
struct FailingAnswer {
    stream: DuplexStream,
    owes_answer: bool,
}

const REQUEST: &[u8] = b"request";

impl AsyncRead for FailingAnswer {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let result = Pin::new(&mut self.stream).poll_read(cx, buffer);
        if buffer.filled() != REQUEST {
            return result;
        }
        buffer.clear();
        self.owes_answer = true;
        self.poll_read(cx, buffer)
    }
}

impl AsyncWrite for FailingAnswer {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write(cx, bytes)
    }

    fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(match self.owes_answer {
            true => Err(io::ErrorKind::BrokenPipe.into()),
            false => Ok(()),
        })
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}

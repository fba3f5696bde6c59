//! The body of a large answer, which is never in memory as a whole.

use std::pin::Pin;
use std::task::{Context, Poll, ready};

use hyper::body::{Body, Bytes, Frame};

use crate::services::blocking::{BlockingError, Turns};

/// Waits for the next piece; none after the last one.
pub(crate) struct Pieces(Option<Pin<Box<dyn Future<Output = NextPiece> + Send>>>);

type Source = Box<dyn Iterator<Item = String> + Send>;
type NextPiece = Result<Option<(String, Source)>, BlockingError>;

impl Pieces {
    pub(super) fn new(mut source: Source) -> Self {
        // All readers together take one thread, and none that serves clients.
        static PIECES: Turns = Turns::new();
        Self(Some(Box::pin(
            PIECES.run(move || Some((source.next()?, source))),
        )))
    }
}

impl Body for Pieces {
    type Data = Bytes;
    type Error = BlockingError;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, BlockingError>>> {
        let Some(awaited) = &mut self.0 else {
            return Poll::Ready(None);
        };
        let next = ready!(awaited.as_mut().poll(cx));
        self.0 = None;
        Poll::Ready(next.transpose().map(|next| {
            let (piece, source) = next?;
            *self = Self::new(source);
            Ok(Frame::data(piece.into()))
        }))
    }
}

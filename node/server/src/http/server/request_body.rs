//! Keeps a connection usable after a handler has responded without reading the request's body.
//!
//! hyper closes such a connection without announcing it, which fails the client's next request.

use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use axum::body::{Body, Bytes, to_bytes};
use hyper::Request;
use hyper::body::{Body as _, Frame, Incoming, SizeHint};
use tokio::sync::oneshot;

/// How much of an unread body is discarded, and for how long, to keep its connection open.
const DISCARD_BYTES_MAX: usize = 64 * 1024;
const DISCARD_TIMEOUT: Duration = Duration::from_secs(1);

/// Receives the part of a body that its handler has not read.
pub(super) struct Remainder(Option<oneshot::Receiver<Incoming>>);

pub(super) fn track(request: Request<Incoming>) -> (Request<Body>, Remainder) {
    if request.body().is_end_stream() {
        return (request.map(|_| Body::empty()), Remainder(None));
    }
    let (sender, receiver) = oneshot::channel();
    let request = request.map(|body| Body::new(Tracked(Some((body, sender)))));
    (request, Remainder(Some(receiver)))
}

impl Remainder {
    /// Discards the rest of the body. Returns whether the connection can take another request.
    pub(super) async fn discard(self) -> bool {
        let Some(Ok(body)) = self.0.map(|mut receiver| receiver.try_recv()) else {
            return true;
        };
        // Reading would ask a client that sent `Expect: 100-continue` for all of it.
        if body.size_hint().lower() > DISCARD_BYTES_MAX as u64 {
            return false;
        }
        let read = to_bytes(Body::new(body), DISCARD_BYTES_MAX);
        let read = Box::pin(tokio::time::timeout(DISCARD_TIMEOUT, read));
        matches!(read.await, Ok(Ok(_)))
    }
}

/// A body that goes to its `Remainder` if it is dropped before its end. It is `None` after its end.
struct Tracked(Option<(Incoming, oneshot::Sender<Incoming>)>);

impl hyper::body::Body for Tracked {
    type Data = Bytes;
    type Error = hyper::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, hyper::Error>>> {
        let Some((body, _)) = &mut self.0 else {
            return Poll::Ready(None);
        };
        let frame = ready!(Pin::new(body).poll_frame(context));
        if frame.is_none() {
            self.0 = None;
        }
        Poll::Ready(frame)
    }

    fn is_end_stream(&self) -> bool {
        self.0.as_ref().is_none_or(|(body, _)| body.is_end_stream())
    }

    fn size_hint(&self) -> SizeHint {
        match &self.0 {
            Some((body, _)) => body.size_hint(),
            None => SizeHint::with_exact(0),
        }
    }
}

impl Drop for Tracked {
    fn drop(&mut self) {
        if let Some((body, sender)) = self.0.take() {
            // Without a receiver, the response has already started or the client has left.
            let _ = sender.send(body);
        }
    }
}

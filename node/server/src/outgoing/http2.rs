//! Detects the failures of HTTP/2 that hyper does not report as such: refused streams, short bodies and dead connections.

use std::error::Error;
use std::io;
use std::panic::AssertUnwindSafe;

use futures::channel::mpsc;
use futures::future::BoxFuture;
use futures::{FutureExt, StreamExt};
use http_body_util::BodyExt;
use hyper::Request;
use hyper::body::{Body, Incoming};
use hyper_util::client::legacy::connect::{CaptureConnection, capture_connection};

use super::decoding::Parts;

/// Returns whether the server guarantees that it has not processed the request (RFC 9113, section 8.7).
pub(super) fn is_refused(error: &(dyn Error + 'static)) -> bool {
    // `h2` passes a server's GOAWAY only to the streams above its last id.
    std::iter::successors(Some(error), |error| (*error).source())
        .filter_map(|error| error.downcast_ref::<h2::Error>())
        .any(|error| {
            error.is_remote()
                && (error.is_go_away() || error.reason() == Some(h2::Reason::REFUSED_STREAM))
        })
}

/// Runs all tasks of a pool in one task of the runtime.
///
/// hyper opens a stream and then checks its connection. If another thread could send the request and receive a GOAWAY
/// in between, a request that the server has accepted would get the error of a refused one.
#[derive(Clone)]
pub(super) struct SerialExecutor(mpsc::UnboundedSender<BoxFuture<'static, ()>>);

impl SerialExecutor {
    pub(super) fn start() -> SerialExecutor {
        let (sender, tasks) = mpsc::unbounded();
        tokio::spawn(tasks.for_each_concurrent(None, std::convert::identity));
        SerialExecutor(sender)
    }
}

impl<F: Future<Output = ()> + Send + 'static> hyper::rt::Executor<F> for SerialExecutor {
    fn execute(&self, task: F) {
        let task = AssertUnwindSafe(task).catch_unwind().map(drop);
        // The receiver ends only with the runtime.
        let _ = self.0.unbounded_send(task.boxed());
    }
}

/// Keeps new requests off the connection of one that has ended without a response, because it may be dead. The other
/// requests on that connection continue.
pub(super) struct ConnectionGuard(Option<CaptureConnection>);

impl ConnectionGuard {
    pub(super) fn of<B>(request: &mut Request<B>) -> ConnectionGuard {
        ConnectionGuard(Some(capture_connection(request)))
    }

    pub(super) fn keep_connection(mut self) {
        self.0 = None;
    }
}

impl Drop for ConnectionGuard {
    fn drop(&mut self) {
        if let Some(captured) = &self.0
            && let Some(connection) = &*captured.connection_metadata()
        {
            connection.poison();
        }
    }
}

#[derive(Debug, thiserror::Error)]
#[error("the server reset the stream before the end of the body")]
pub(super) struct ShortBody;

/// Returns the parts of a body, and an error if it is incomplete. hyper takes a reset with `NO_ERROR` for its end.
pub(super) fn checked_body(body: Incoming) -> Parts {
    let next = |mut body: Incoming| async move {
        while let Some(frame) = body.frame().await {
            if let Ok(data) = frame.map_err(io::Error::other)?.into_data() {
                return Ok(Some((data, body)));
            }
        }
        // `h2` checks the length of a stream that ends properly, except after HEAD, 204 and 304.
        if body.is_end_stream() || body.size_hint().exact() == Some(0) {
            Ok(None)
        } else {
            Err(io::Error::other(ShortBody))
        }
    };
    futures::stream::try_unfold(body, next).boxed()
}

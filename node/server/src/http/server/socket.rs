//! Wraps a connection's socket to close it gracefully, and to give up on clients that do not read.
//!
//! Closing a socket with unread input resets the connection, which discards the unsent end of the response. After a
//! request with a body, the socket therefore reads until the client closes its side (RFC 9112, section 9.6).

use std::io::{self, IoSlice};
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::time::{Sleep, sleep};

use super::slots::Slot;
use crate::http::sse::budget::BUDGET;

/// How long a closing socket discards input.
const LINGER: Duration = Duration::from_secs(5);
/// How long a client may read nothing while others need the memory of its response.
const STALL: Duration = Duration::from_secs(5);

pub(super) struct Socket<S> {
    stream: S,
    slot: Arc<Slot>,
    /// Set while a write is blocked.
    stall: Option<Pin<Box<Sleep>>>,
    /// Set once the sending side is closed.
    linger: Option<Pin<Box<Sleep>>>,
}

impl<S> Socket<S> {
    pub(super) fn new(stream: S, slot: Arc<Slot>) -> Socket<S> {
        Socket {
            stream,
            slot,
            stall: None,
            linger: None,
        }
    }

    /// Passes on the result of a write, or fails if the write has been blocked for too long.
    fn watch<T>(
        &mut self,
        context: &mut Context<'_>,
        written: Poll<io::Result<T>>,
    ) -> Poll<io::Result<T>> {
        if written.is_ready() || !self.slot.is_charged.load(Ordering::Relaxed) {
            self.stall = None;
            return written;
        }
        loop {
            let stall = self.stall.get_or_insert_with(|| Box::pin(sleep(STALL)));
            ready!(stall.as_mut().poll(context));
            if BUDGET.is_short() {
                let reason = "the client does not read its response, and others need the memory";
                return Poll::Ready(Err(io::Error::new(io::ErrorKind::TimedOut, reason)));
            }
            self.stall = None;
        }
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for Socket<S> {
    fn poll_read(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.get_mut().stream).poll_read(context, buffer)
    }
}

impl<S: AsyncRead + AsyncWrite + Unpin> AsyncWrite for Socket<S> {
    fn poll_write(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &[u8],
    ) -> Poll<io::Result<usize>> {
        let socket = self.get_mut();
        let written = Pin::new(&mut socket.stream).poll_write(context, buffer);
        socket.watch(context, written)
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffers: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let socket = self.get_mut();
        let written = Pin::new(&mut socket.stream).poll_write_vectored(context, buffers);
        socket.watch(context, written)
    }

    // Without vectored writes, hyper would copy responses into a buffer that the budget does not count.
    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        let socket = self.get_mut();
        let flushed = Pin::new(&mut socket.stream).poll_flush(context);
        socket.watch(context, flushed)
    }

    fn poll_shutdown(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        let socket = self.get_mut();
        if socket.linger.is_none() {
            ready!(Pin::new(&mut socket.stream).poll_shutdown(context))?;
        }
        let linger = socket.linger.get_or_insert_with(|| Box::pin(sleep(LINGER)));
        let mut discarded = [0; 4096];
        while socket.slot.has_body.load(Ordering::Relaxed)
            && linger.as_mut().poll(context).is_pending()
        {
            let mut buffer = ReadBuf::new(&mut discarded);
            let read = ready!(Pin::new(&mut socket.stream).poll_read(context, &mut buffer));
            if read.is_err() || buffer.filled().is_empty() {
                break;
            }
        }
        Poll::Ready(Ok(()))
    }
}

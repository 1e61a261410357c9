//! An open connection, in the form that the connection pool needs.

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll};

use hyper::http::Extensions;
use hyper::rt::{Read, ReadBufCursor, Write};
use hyper_util::client::legacy::connect::{self, Connected};
use hyper_util::rt::TokioIo;
use tokio::io::{AsyncRead, AsyncWrite};

pub(super) trait Duplex: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> Duplex for T {}

/// A TCP stream under any number of TLS layers.
pub(super) type Stream = Box<dyn Duplex>;

/// Records whether a connection has delivered a response. The pool attaches it to responses and errors.
#[derive(Clone, Default)]
pub(super) struct Usage(Arc<AtomicBool>);

impl Usage {
    pub(super) fn record(response: &Extensions) {
        if let Some(Usage(is_used)) = response.get() {
            is_used.store(true, Ordering::Relaxed);
        }
    }

    pub(super) fn is_reused(connection: &Connected) -> bool {
        let mut extras = Extensions::new();
        connection.get_extras(&mut extras);
        let usage = extras.get();
        usage.is_some_and(|Usage(is_used)| is_used.load(Ordering::Relaxed))
    }
}

pub(super) struct Connection {
    stream: TokioIo<Stream>,
    /// Whether the peer is a proxy that forwards requests, and therefore needs their absolute URLs.
    is_forwarded: bool,
    is_http2: bool,
    usage: Usage,
}

impl Connection {
    pub(super) fn new(stream: Stream, is_forwarded: bool) -> Connection {
        Connection {
            stream: TokioIo::new(stream),
            is_forwarded,
            is_http2: false,
            usage: Usage::default(),
        }
    }

    /// Wraps a connection to the server itself, with which the handshake may have agreed on HTTP/2.
    pub(super) fn direct((stream, is_http2): (Stream, bool)) -> Connection {
        Connection {
            is_http2,
            ..Connection::new(stream, false)
        }
    }
}

impl connect::Connection for Connection {
    fn connected(&self) -> Connected {
        let connected = Connected::new().proxy(self.is_forwarded);
        let connected = connected.extra(self.usage.clone());
        if self.is_http2 {
            connected.negotiated_h2()
        } else {
            connected
        }
    }
}

impl Read for Connection {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: ReadBufCursor<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_read(context, buffer)
    }
}

impl Write for Connection {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write(context, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(context)
    }
}

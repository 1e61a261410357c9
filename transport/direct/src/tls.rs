//! Optional mutual TLS between nodes.
//!
//! With TLS, no data is exchanged with a peer that lacks a certificate from the configured authority. The client also
//! verifies the server's certificate against the host of its address.

mod files;
mod provider;

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use futures::FutureExt;
use futures::future::{BoxFuture, MaybeDone, maybe_done};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;
use tokio::sync::watch;
use tokio_rustls::rustls::pki_types::ServerName;

use crate::connection::Halves;
use crate::handshake::{self, Token};
use crate::lane::LaneKind;
use crate::socket;
use files::Certificates;
pub use files::TlsFiles;
pub use provider::crypto_provider;

#[derive(Clone, Default)]
pub(crate) enum Tls {
    #[default]
    None,
    Mutual(Arc<Certificates>),
}

impl Tls {
    /// Loads the certificate files.
    pub(crate) fn read(files: &TlsFiles) -> Result<Tls, String> {
        Ok(Tls::Mutual(Arc::new(Certificates::open(files)?)))
    }

    /// Reloads the files whenever they change. Runs until it is dropped.
    pub(crate) async fn watch(self) {
        if let Tls::Mutual(certificates) = self {
            certificates.watch().await;
        }
    }

    /// Connects to a node and performs the handshake.
    pub(crate) async fn connect(
        &self,
        address: &str,
        token: &Token,
        lane: LaneKind,
    ) -> io::Result<Halves> {
        let mut stream = socket::connect(address).await?;
        match self {
            Tls::None => {
                handshake::greet(&mut stream, token, lane).await?;
                Ok(plain(stream))
            }
            Tls::Mutual(certificates) => {
                let current = certificates.current();
                let host = address.rsplit_once(':').map_or(address, |(host, _)| host);
                let host = host.trim_start_matches('[').trim_end_matches(']');
                let name = ServerName::try_from(host.to_owned()).map_err(io::Error::other)?;
                let mut stream = current.connector.connect(name, stream).await?;
                handshake::greet(&mut stream, token, lane).await?;
                Ok(encrypted(stream, current.is_revoked.subscribe()))
            }
        }
    }

    /// Performs the server side of TLS and the handshake.
    pub(crate) async fn accept(
        &self,
        mut stream: TcpStream,
        token: &Token,
    ) -> io::Result<(LaneKind, Halves)> {
        socket::prepare(&stream)?;
        match self {
            Tls::None => {
                let lane = handshake::admit(&mut stream, token).await?;
                Ok((lane, plain(stream)))
            }
            Tls::Mutual(certificates) => {
                let current = certificates.current();
                let mut stream = current.acceptor.accept(stream).await?;
                let lane = handshake::admit(&mut stream, token).await?;
                Ok((lane, encrypted(stream, current.is_revoked.subscribe())))
            }
        }
    }
}

/// A reader that fails once an authority that was trusted during the handshake has been removed. The nodes then
/// reconnect and verify each other against the remaining authorities.
struct Revocable<R> {
    reader: R,
    revoked: MaybeDone<BoxFuture<'static, ()>>,
}

impl<R: AsyncRead + Unpin> AsyncRead for Revocable<R> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        if self.revoked.poll_unpin(context).is_ready() {
            return Poll::Ready(Err(io::Error::other("a certificate authority was removed")));
        }
        Pin::new(&mut self.reader).poll_read(context, buffer)
    }
}

fn encrypted(
    stream: impl AsyncRead + AsyncWrite + Send + 'static,
    mut is_revoked: watch::Receiver<bool>,
) -> Halves {
    let (reader, writer) = tokio::io::split(stream);
    let revoked = async move { drop(is_revoked.wait_for(|is_revoked| *is_revoked).await) };
    let revoked = maybe_done(revoked.boxed());
    halves(Revocable { reader, revoked }, writer)
}

fn plain(stream: TcpStream) -> Halves {
    let (reader, writer) = stream.into_split();
    halves(reader, writer)
}

fn halves(
    reader: impl AsyncRead + Send + Unpin + 'static,
    writer: impl AsyncWrite + Send + Unpin + 'static,
) -> Halves {
    Halves {
        reader: Box::new(reader),
        writer: Box::new(writer),
    }
}

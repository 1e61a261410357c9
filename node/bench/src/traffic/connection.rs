//! A minimal keep-alive HTTP/1.1 connection with one request in flight.

use std::net::SocketAddr;
use std::time::Duration;

use bytes::Bytes;
use http_body_util::{BodyExt, Full};
use hyper::client::conn::http1::{SendRequest, handshake};
use hyper::header::{AUTHORIZATION, RETRY_AFTER};
use hyper::{Method, Request, StatusCode};
use hyper_util::rt::TokioIo;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio_rustls::rustls::pki_types::ServerName;

use super::secured::secured;

/// The reason why a request got no response.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ConnectionError {
    /// The node cannot be reached.
    #[error("cannot connect: {0}")]
    Connect(#[from] std::io::Error),
    /// The connection was lost. The request may have been applied.
    #[error("connection lost: {0}")]
    Lost(#[from] hyper::Error),
    /// The request is malformed.
    #[error("invalid request: {0}")]
    Request(#[from] hyper::http::Error),
    /// The request timed out. It may have been applied.
    #[error("no response within {} ms", .0.as_millis())]
    Deadline(Duration),
}

#[derive(Clone, Debug)]
pub(crate) struct Response {
    pub status: StatusCode,
    /// The `Retry-After` header, in seconds.
    pub retry_after_s: Option<u64>,
    pub body: Bytes,
}

pub(crate) struct Connection {
    sender: SendRequest<Full<Bytes>>,
    host: String,
}

/// Performs the HTTP handshake and spawns the connection's task.
async fn start_http<S: AsyncRead + AsyncWrite + Unpin + Send + 'static>(
    stream: S,
) -> Result<SendRequest<Full<Bytes>>, ConnectionError> {
    let (sender, connection) = handshake(TokioIo::new(stream)).await?;
    tokio::spawn(async move {
        // Ignore connection errors here, because the pending request fails with them too.
        let _ = connection.await;
    });
    Ok(sender)
}

impl Connection {
    pub(crate) async fn open(address: SocketAddr) -> Result<Connection, ConnectionError> {
        let stream = TcpStream::connect(address).await?;
        stream.set_nodelay(true)?;
        let tls = secured().and_then(|secured| secured.tls.as_ref());
        let sender = match tls {
            Some(tls) => {
                let name = ServerName::from(address.ip());
                start_http(tls.connect(name, stream).await?).await?
            }
            None => start_http(stream).await?,
        };
        Ok(Connection {
            sender,
            host: address.to_string(),
        })
    }

    /// Sends a request and reads the whole response. After an error, the connection must be discarded.
    pub(crate) async fn call(
        &mut self,
        method: Method,
        path: &str,
        idempotency_key: Option<&str>,
        body: Bytes,
        deadline: Duration,
    ) -> Result<Response, ConnectionError> {
        let mut request = Request::builder()
            .method(method)
            .uri(path)
            .header("host", &self.host)
            .header("content-type", "application/json");
        if let Some(secured) = secured() {
            request = request.header(AUTHORIZATION, &secured.bearer);
        }
        if let Some(key) = idempotency_key {
            request = request.header("idempotency-key", key);
        }
        let request = request.body(Full::new(body))?;
        let exchange = async {
            let response = self.sender.send_request(request).await?;
            let retry_after = response.headers().get(RETRY_AFTER);
            Ok(Response {
                status: response.status(),
                retry_after_s: retry_after
                    .and_then(|value| value.to_str().ok())
                    .and_then(|value| value.parse().ok()),
                body: response.into_body().collect().await?.to_bytes(),
            })
        };
        match tokio::time::timeout(deadline, exchange).await {
            Ok(answer) => answer,
            Err(_) => Err(ConnectionError::Deadline(deadline)),
        }
    }
}

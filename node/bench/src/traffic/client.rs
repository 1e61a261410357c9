//! An HTTP client that retries on the next node, with the same idempotency key, if a node fails or is overloaded.

use std::net::SocketAddr;
use std::time::{Duration, Instant};

use anyhow::{Context, ensure};
use bytes::Bytes;
use hyper::{Method, StatusCode};

use super::{Connection, ConnectionError, Response};

/// The default timeout of the first attempt.
const ATTEMPT_DEADLINE: Duration = Duration::from_secs(3);
/// The time after which no more attempts are made.
const TOTAL_TIMEOUT: Duration = Duration::from_secs(30);
/// The delay after a failed attempt.
const PAUSE: Duration = Duration::from_millis(20);

/// A response, with the retries and time that it took.
#[derive(Debug)]
pub struct Reply {
    /// The HTTP status.
    pub status: StatusCode,
    /// The body.
    pub body: Bytes,
    /// The number of failed attempts.
    pub retries: u32,
    /// The time from the first attempt to the response.
    pub took: Duration,
}

impl Reply {
    pub(crate) fn read<T: serde::de::DeserializeOwned>(&self) -> anyhow::Result<T> {
        let body = || String::from_utf8_lossy(&self.body);
        ensure!(self.status.is_success(), "{}: {}", self.status, body());
        Ok(serde_json::from_slice(&self.body)?)
    }
}

/// A retrying client with one connection at a time.
pub struct Client {
    nodes: Vec<SocketAddr>,
    current: usize,
    connection: Option<Connection>,
    attempt_deadline: Duration,
}

impl Client {
    /// Creates a client that tries the node at index `first` first.
    #[must_use]
    pub fn new(nodes: Vec<SocketAddr>, first: usize) -> Client {
        Client {
            current: first % nodes.len().max(1),
            nodes,
            connection: None,
            attempt_deadline: ATTEMPT_DEADLINE,
        }
    }

    /// Sets a long attempt timeout, for slow requests such as deploys.
    #[must_use]
    pub fn with_long_timeout(self) -> Client {
        self.with_timeout(TOTAL_TIMEOUT)
    }

    /// Sets the timeout of the first attempt. It doubles after each attempt that times out.
    #[must_use]
    pub fn with_timeout(mut self, deadline: Duration) -> Client {
        self.attempt_deadline = deadline;
        self
    }

    /// Sends a request, retrying after connection errors and retryable statuses.
    ///
    /// # Errors
    /// Fails if no attempt succeeds within 30 seconds.
    pub async fn call(
        &mut self,
        method: Method,
        path: &str,
        idempotency_key: Option<&str>,
        body: Bytes,
    ) -> anyhow::Result<Reply> {
        let start = Instant::now();
        let (mut retries, mut deadline) = (0, self.attempt_deadline);
        loop {
            let attempt = self
                .attempt(
                    deadline,
                    method.clone(),
                    path,
                    idempotency_key,
                    body.clone(),
                )
                .await;
            if let Err(ConnectionError::Deadline(_)) = attempt {
                // Double the timeout, or else every attempt could time out on a slow cluster.
                deadline *= 2;
            }
            let why = match attempt {
                Ok(response) if !is_retryable(response.status) => {
                    return Ok(Reply {
                        status: response.status,
                        body: response.body,
                        retries,
                        took: start.elapsed(),
                    });
                }
                Ok(response) => format!(
                    "{}: {}",
                    response.status,
                    String::from_utf8_lossy(&response.body)
                ),
                Err(error) => error.to_string(),
            };
            if start.elapsed() > TOTAL_TIMEOUT {
                anyhow::bail!("{path}: no response within {TOTAL_TIMEOUT:?}; last error: {why}");
            }
            retries += 1;
            self.connection = None;
            self.current = (self.current + 1) % self.nodes.len();
            tokio::time::sleep(PAUSE).await;
        }
    }

    /// Sends a `POST` request with a JSON body.
    ///
    /// # Errors
    /// See [`Client::call`].
    pub async fn post(
        &mut self,
        path: &str,
        idempotency_key: Option<&str>,
        body: &serde_json::Value,
    ) -> anyhow::Result<Reply> {
        self.call(
            Method::POST,
            path,
            idempotency_key,
            Bytes::from(body.to_string()),
        )
        .await
    }

    /// Sends a `GET` request and parses the JSON response.
    ///
    /// # Errors
    /// Fails like [`Client::call`], or if the status is not a success.
    pub async fn get<T: serde::de::DeserializeOwned>(&mut self, path: &str) -> anyhow::Result<T> {
        let reply = self.call(Method::GET, path, None, Bytes::new()).await?;
        reply.read().with_context(|| format!("GET {path}"))
    }

    /// Sends a `POST` request with a JSON body and parses the JSON response.
    pub async fn post_json<T: serde::de::DeserializeOwned>(
        &mut self,
        path: &str,
        body: &impl serde::Serialize,
    ) -> anyhow::Result<T> {
        let body = Bytes::from(serde_json::to_vec(body)?);
        let reply = self.call(Method::POST, path, None, body).await?;
        reply.read().with_context(|| format!("POST {path}"))
    }

    async fn attempt(
        &mut self,
        deadline: Duration,
        method: Method,
        path: &str,
        idempotency_key: Option<&str>,
        body: Bytes,
    ) -> Result<Response, ConnectionError> {
        let connection = match &mut self.connection {
            Some(connection) => connection,
            // Connecting needs a timeout too, because it blocks once a hung node's listen backlog is full.
            empty => {
                let opening = Connection::open(self.nodes[self.current]);
                let opened = tokio::time::timeout(deadline, opening).await;
                let late = |_| ConnectionError::Deadline(deadline);
                empty.insert(opened.map_err(late)??)
            }
        };
        let response = connection
            .call(method, path, idempotency_key, body, deadline)
            .await;
        if response.is_err() {
            self.connection = None;
        }
        response
    }
}

fn is_retryable(status: StatusCode) -> bool {
    matches!(
        status,
        StatusCode::TOO_MANY_REQUESTS
            | StatusCode::BAD_GATEWAY
            | StatusCode::SERVICE_UNAVAILABLE
            | StatusCode::GATEWAY_TIMEOUT
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::{TcpListener, TcpSocket, TcpStream};

    /// Starts a server that returns an empty response to every request.
    async fn start_server() -> SocketAddr {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        tokio::spawn(async move {
            while let Ok((mut stream, _)) = listener.accept().await {
                let mut request = [0; 4096];
                let _ = stream.read(&mut request).await;
                let response = b"HTTP/1.1 200 OK\r\ncontent-length: 0\r\n\r\n";
                let _ = stream.write_all(response).await;
            }
        });
        address
    }

    #[tokio::test]
    async fn connect_timeout_fails_over_to_the_next_node() {
        let socket = TcpSocket::new_v4().unwrap();
        socket.bind("127.0.0.1:0".parse().unwrap()).unwrap();
        let hangs = socket.listen(1).unwrap();
        let hanging = hangs.local_addr().unwrap();
        // The backlog is full once a connection attempt blocks.
        let mut queue = Vec::new();
        let timeout = Duration::from_millis(200);
        while let Ok(stream) = tokio::time::timeout(timeout, TcpStream::connect(hanging)).await {
            queue.push(stream.unwrap());
        }
        let nodes = vec![hanging, start_server().await];
        let mut client = Client::new(nodes, 0).with_timeout(Duration::from_millis(50));
        let reply = client.call(Method::GET, "/", None, Bytes::new()).await;
        let reply = reply.unwrap();
        assert!(reply.status.is_success() && reply.retries > 0, "{reply:?}");
    }
}

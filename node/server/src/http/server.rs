//! Accepts and serves HTTP connections until shutdown.
//!
//! A connection that sends no complete request header for a minute is closed. `slots` limits the number of
//! connections.

mod keep_alive;
mod request_body;
mod responses;
mod slots;
mod socket;
mod unread_responses;

use std::convert::Infallible;
use std::net::SocketAddr;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use axum::extract::Request;
use axum::response::Response;
use axum::{Extension, Router};
use hyper::body::Body as _;
use hyper::header::{CONNECTION, HeaderName, HeaderValue};
use hyper::server::conn::http1;
use hyper::service::{Service as _, service_fn};
use hyper_util::rt::{TokioIo, TokioTimer};
use hyper_util::service::TowerToHyperService;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio::task::{JoinHandle, JoinSet};

use super::forwarding::{Forwarded, Trust};
use super::origin::{self, Hosts};
use super::preferences::preference;
use super::tls::{self, Encryption};
pub use responses::ResponseCounts;
use slots::{Slot, Slots};
use socket::Socket;

/// The timeout for receiving a complete request header.
const IDLE: Duration = Duration::from_secs(60);
/// The grace period for in-flight requests at shutdown. A limit is needed because event streams never finish.
const STOP: Duration = Duration::from_secs(2);
/// The delay after a failed `accept`, for example when file descriptors run out.
const PAUSE: Duration = Duration::from_secs(1);

/// The request header whose value the response repeats, so that a client can check that both belong together.
static REQUEST_ID: HeaderName = HeaderName::from_static("troupe-request-id");
const REQUEST_ID_BYTES_MAX: usize = 128;

/// Counts a connection towards the limit. The handler of an upgrade keeps it while its socket is open.
#[derive(Clone)]
pub(super) struct ConnectionPermit {
    _slot: Arc<Slot>,
}

/// A running HTTP server.
pub struct Server {
    /// The bound address, with the actual port if 0 was requested.
    pub address: SocketAddr,
    stop: watch::Sender<bool>,
    task: JoinHandle<()>,
}

impl Server {
    /// Serves a router on a bound listener.
    pub(super) fn serve(listener: TcpListener, service: Service) -> std::io::Result<Server> {
        let address = listener.local_addr()?;
        let direct = service.trust.bind_direct_address(address)?;
        let listeners = Listeners {
            direct_address: direct.as_ref().map(TcpListener::local_addr).transpose()?,
            main: listener,
            direct,
        };
        let (stop, stopped) = watch::channel(false);
        let slots = Slots::new(slots::raise_descriptor_limit());
        let task = tokio::spawn(accept(listeners, service, slots, stopped));
        Ok(Server {
            address,
            stop,
            task,
        })
    }

    /// Stops after a short grace period for in-flight requests.
    pub async fn stop(self) {
        self.stop.send_replace(true);
        let mut task = self.task;
        if tokio::time::timeout(STOP, &mut task).await.is_err() {
            task.abort();
        }
    }

    /// Stops immediately, dropping in-flight requests.
    pub async fn abort(self) {
        self.task.abort();
        // The only possible error is the abort itself.
        let _ = self.task.await;
    }
}

/// Everything that is needed to serve a connection.
#[derive(Clone)]
pub(super) struct Service {
    pub router: Router,
    pub encryption: Option<Arc<Encryption>>,
    /// Requests for other hosts, or from other origins, never reach the router.
    pub hosts: Hosts,
    /// Nor do the forwarded requests that an unsecured node refuses.
    pub trust: Trust,
    pub responses: Arc<ResponseCounts>,
}

struct Listeners {
    main: TcpListener,
    /// Only an unsecured node has these.
    direct: Option<TcpListener>,
    direct_address: Option<SocketAddr>,
}

impl Listeners {
    async fn accept(&self) -> std::io::Result<(TcpStream, SocketAddr)> {
        let Some(direct) = &self.direct else {
            return self.main.accept().await;
        };
        tokio::select! {
            accepted = self.main.accept() => accepted,
            accepted = direct.accept() => accepted,
        }
    }
}

async fn accept(
    listeners: Listeners,
    service: Service,
    slots: Arc<Slots>,
    mut stopped: watch::Receiver<bool>,
) {
    let mut connections = JoinSet::new();
    loop {
        let next = async {
            let slot = slots.next().await;
            (slot, listeners.accept().await)
        };
        let (slot, accepted) = tokio::select! {
            next = next => next,
            () = stop_signal(&mut stopped) => break,
        };
        while connections.try_join_next().is_some() {}
        match accepted {
            Ok((stream, _)) => {
                slot.make_regular();
                let slot = Arc::new(slot);
                let served = Box::pin(serve(
                    stream,
                    listeners.direct_address,
                    Arc::clone(&slot),
                    service.clone(),
                    stopped.clone(),
                ));
                connections.spawn(async move {
                    tokio::select! {
                        biased;
                        () = served => {}
                        () = slot.evicted() => {}
                    }
                });
            }
            Err(error) => {
                tracing::warn!(%error, "cannot accept a connection; retrying");
                tokio::time::sleep(PAUSE).await;
            }
        }
    }
    drop(listeners);
    while connections.join_next().await.is_some() {}
}

async fn stop_signal(stopped: &mut watch::Receiver<bool>) {
    // An error means that the server was dropped, which stops it as well.
    let _ = stopped.wait_for(|stopped| *stopped).await;
}

async fn serve(
    stream: TcpStream,
    direct_address: Option<SocketAddr>,
    slot: Arc<Slot>,
    mut service: Service,
    mut stopped: watch::Receiver<bool>,
) {
    if let Err(error) = stream.set_nodelay(true) {
        tracing::debug!(%error, "cannot set TCP_NODELAY");
    }
    let forwarded = match direct_address {
        Some(direct_address) => tokio::select! {
            forwarded = Forwarded::of_connection(&stream, direct_address) => forwarded,
            () = tokio::time::sleep(IDLE) => return,
            () = stop_signal(&mut stopped) => return,
        },
        None => None,
    };
    let encryption = service.encryption.take();
    let acceptor = encryption
        .as_ref()
        .and_then(|encryption| encryption.acceptor());
    let Some((encryption, acceptor)) = encryption.zip(acceptor) else {
        return serve_requests(stream, forwarded, service, slot, stopped).await;
    };
    match tls::encrypt(&acceptor, stream).await {
        Ok(stream) => {
            if let Some(certified) = tls::client_certificate(encryption, &stream) {
                service.router = service.router.layer(Extension(certified));
            }
            serve_requests(stream, forwarded, service, slot, stopped).await;
        }
        Err(error) => tracing::debug!(%error, "TLS handshake failed"),
    }
}

async fn serve_requests<S: AsyncRead + AsyncWrite + Unpin + Send + 'static>(
    stream: S,
    forwarded: Option<Forwarded>,
    service: Service,
    slot: Arc<Slot>,
    mut stopped: watch::Receiver<bool>,
) {
    let (hosts, responses) = (&service.hosts, &*service.responses);
    let trust = &service.trust;
    let (socket, own) = (Socket::new(stream, Arc::clone(&slot)), &*slot);
    let router = TowerToHyperService::new(service.router);
    let counted = service_fn(|mut request: hyper::Request<hyper::body::Incoming>| {
        if request.headers().contains_key(hyper::header::UPGRADE) {
            request.extensions_mut().insert(ConnectionPermit {
                _slot: Arc::clone(&slot),
            });
        }
        if let Some(forwarded) = &forwarded {
            request.extensions_mut().insert(forwarded.clone());
        }
        own.has_body
            .store(!request.body().is_end_stream(), Ordering::Relaxed);
        let is_read = request.method() == hyper::Method::GET;
        let responses = (!ResponseCounts::is_probe(request.uri().path())).then_some(responses);
        let id = request.headers().get(&REQUEST_ID);
        let id = id.filter(|id| id.len() <= REQUEST_ID_BYTES_MAX).cloned();
        let rejection = if own.admit(&request) {
            origin::rejection(hosts, &request).or_else(|| trust.refusal(&request))
        } else {
            Some(unread_responses::busy("this node has too many connections"))
        };
        let (request, remainder) = request_body::track(request);
        let router = &router;
        async move {
            let response = respond(router, request, rejection).await?;
            let mut response = unread_responses::charge(response, is_read, own);
            if !own.is_regular() || !remainder.discard().await {
                response
                    .headers_mut()
                    .insert(CONNECTION, HeaderValue::from_static("close"));
            }
            if let Some(responses) = responses {
                responses.add(response.status());
            }
            if let Some(id) = id {
                response.headers_mut().insert(&REQUEST_ID, id);
            }
            Ok::<_, Infallible>(response)
        }
    });
    let connection = http1::Builder::new()
        .timer(TokioTimer::new())
        .header_read_timeout(IDLE)
        .serve_connection(TokioIo::new(socket), counted)
        .with_upgrades();
    let mut connection = pin!(connection);
    let served = tokio::select! {
        served = connection.as_mut() => served,
        () = stop_signal(&mut stopped) => {
            // Idle clients keep their side open, and must not delay the shutdown.
            own.has_body.store(false, Ordering::Relaxed);
            connection.as_mut().graceful_shutdown();
            connection.await
        }
    };
    if let Err(error) = served {
        tracing::debug!(%error, "connection closed with an error");
    }
}

/// Consumes the request also if it is rejected, which passes its body to its `request_body::Remainder`.
async fn respond(
    router: &TowerToHyperService<Router>,
    request: Request,
    rejection: Option<Response>,
) -> Result<Response, Infallible> {
    match rejection {
        Some(rejection) => Ok(rejection),
        None if preference(request.headers(), api::KEEP_ALIVE).is_some() => {
            Box::pin(keep_alive::respond(router.call(request))).await
        }
        None => router.call(request).await,
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt, AsyncWriteExt};

    use super::*;

    async fn connect(router: Router) -> (Server, TcpStream) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let service = Service {
            router,
            encryption: None,
            hosts: Hosts::new(&[], None, listener.local_addr().unwrap()),
            trust: Trust::Nobody,
            responses: Arc::default(),
        };
        let server = Server::serve(listener, service).unwrap();
        let client = TcpStream::connect(server.address).await.unwrap();
        (server, client)
    }

    #[tokio::test]
    async fn a_connection_survives_a_request_whose_body_was_not_read() {
        let (handled, mut requests) = tokio::sync::mpsc::unbounded_channel();
        let handler = move || async move { handled.send(()).unwrap() };
        let (_server, mut client) = connect(Router::new().fallback(handler)).await;
        let head = b"POST / HTTP/1.1\r\nHost: localhost\r\nContent-Length: 4\r\n\r\n";
        client.write_all(head).await.unwrap();
        requests.recv().await.unwrap();
        let rest = b"nullGET / HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n";
        client.write_all(rest).await.unwrap();
        let mut responses = String::new();
        client.read_to_string(&mut responses).await.unwrap();
        assert_eq!(responses.matches("200 OK").count(), 2, "{responses}");
    }

    #[tokio::test]
    async fn the_response_announces_the_close_if_a_large_body_was_not_read() {
        let (_server, mut client) = connect(Router::new()).await;
        let head = b"POST / HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1000000\r\n\r\n";
        client.write_all(head).await.unwrap();
        let mut response = String::new();
        client.read_to_string(&mut response).await.unwrap();
        assert!(response.contains("connection: close"), "{response}");
    }

    #[tokio::test]
    async fn a_large_response_arrives_although_the_request_body_was_not_read() {
        const BYTES: usize = 8 << 20;
        let router = Router::new().fallback(|| async { vec![b'#'; BYTES] });
        let (_server, mut client) = connect(router).await;
        let head = b"POST / HTTP/1.1\r\nHost: localhost\r\nContent-Length: 4\r\n\r\n";
        client.write_all(head).await.unwrap();
        // The body follows once the handler has finished.
        client.read_u8().await.unwrap();
        client.write_all(b"null").await.unwrap();
        let mut response = Vec::new();
        client.read_to_end(&mut response).await.unwrap();
        assert_eq!(memchr::memchr_iter(b'#', &response).count(), BYTES);
    }
}

//! Accepts and serves HTTP connections until shutdown.
//!
//! A connection that sends no complete request header for a minute is closed. Connections use at most half of the
//! process's file descriptors.

mod keep_alive;
mod responses;

use std::net::SocketAddr;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use axum::{Extension, Router};
use futures::TryFutureExt;
use futures::future::Either;
use hyper::header::HeaderName;
use hyper::server::conn::http1;
use hyper::service::{Service as _, service_fn};
use hyper_util::rt::{TokioIo, TokioTimer};
use hyper_util::service::TowerToHyperService;
use rustix::process::{Resource, getrlimit};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, watch};
use tokio::task::{JoinHandle, JoinSet};

use super::origin::{self, Hosts};
use super::preferences::preference;
use super::tls::{self, Encryption};
pub use responses::ResponseCounts;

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
    _permit: Arc<Option<OwnedSemaphorePermit>>,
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
        let (stop, stopped) = watch::channel(false);
        let task = tokio::spawn(accept(listener, service, stopped));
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
    pub responses: Arc<ResponseCounts>,
}

async fn accept(listener: TcpListener, service: Service, mut stopped: watch::Receiver<bool>) {
    let permits = Arc::new(Semaphore::new(connections_max()));
    let mut connections = JoinSet::new();
    loop {
        let next = async {
            let permit = Arc::clone(&permits).acquire_owned().await;
            (permit, listener.accept().await)
        };
        let (permit, accepted) = tokio::select! {
            next = next => next,
            () = stop_signal(&mut stopped) => break,
        };
        while connections.try_join_next().is_some() {}
        match accepted {
            Ok((stream, _)) => {
                connections.spawn(serve(stream, permit.ok(), service.clone(), stopped.clone()));
            }
            Err(error) => {
                tracing::warn!(%error, "cannot accept a connection; retrying");
                tokio::time::sleep(PAUSE).await;
            }
        }
    }
    drop(listener);
    while connections.join_next().await.is_some() {}
}

async fn stop_signal(stopped: &mut watch::Receiver<bool>) {
    // An error means that the server was dropped, which stops it as well.
    let _ = stopped.wait_for(|stopped| *stopped).await;
}

/// Returns half of the file descriptor limit. The log, stores and peer connections need the rest.
fn connections_max() -> usize {
    let files = getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX);
    usize::try_from(files / 2)
        .unwrap_or(usize::MAX)
        .clamp(1, Semaphore::MAX_PERMITS)
}

async fn serve(
    stream: TcpStream,
    permit: Option<OwnedSemaphorePermit>,
    mut service: Service,
    stopped: watch::Receiver<bool>,
) {
    if let Err(error) = stream.set_nodelay(true) {
        tracing::debug!(%error, "cannot set TCP_NODELAY");
    }
    let permit = ConnectionPermit {
        _permit: Arc::new(permit),
    };
    let encryption = service.encryption.take();
    let acceptor = encryption
        .as_ref()
        .and_then(|encryption| encryption.acceptor());
    let Some((encryption, acceptor)) = encryption.zip(acceptor) else {
        return serve_requests(stream, service, permit, stopped).await;
    };
    match tls::encrypt(&acceptor, stream).await {
        Ok(stream) => {
            if let Some(certified) = tls::client_certificate(encryption, &stream) {
                service.router = service.router.layer(Extension(certified));
            }
            serve_requests(stream, service, permit, stopped).await;
        }
        Err(error) => tracing::debug!(%error, "TLS handshake failed"),
    }
}

async fn serve_requests<S: AsyncRead + AsyncWrite + Unpin + Send + 'static>(
    stream: S,
    service: Service,
    permit: ConnectionPermit,
    mut stopped: watch::Receiver<bool>,
) {
    let (hosts, responses) = (&service.hosts, &*service.responses);
    let router = TowerToHyperService::new(service.router);
    let counted = service_fn(|mut request: hyper::Request<hyper::body::Incoming>| {
        if request.headers().contains_key(hyper::header::UPGRADE) {
            request.extensions_mut().insert(permit.clone());
        }
        let responses = Some(responses).filter(|_| ResponseCounts::includes(request.uri().path()));
        let id = request.headers().get(&REQUEST_ID);
        let id = id.filter(|id| id.len() <= REQUEST_ID_BYTES_MAX).cloned();
        let response = match origin::rejection(hosts, &request) {
            Some(rejection) => Either::Left(std::future::ready(Ok(rejection))),
            None if preference(request.headers(), api::KEEP_ALIVE).is_some() => Either::Right(
                Either::Left(Box::pin(keep_alive::respond(router.call(request)))),
            ),
            None => Either::Right(Either::Right(router.call(request))),
        };
        response.map_ok(move |mut response| {
            if let Some(responses) = responses {
                responses.add(response.status());
            }
            if let Some(id) = id {
                response.headers_mut().insert(&REQUEST_ID, id);
            }
            response
        })
    });
    let connection = http1::Builder::new()
        .timer(TokioTimer::new())
        .header_read_timeout(IDLE)
        .serve_connection(TokioIo::new(stream), counted)
        .with_upgrades();
    let mut connection = pin!(connection);
    let served = tokio::select! {
        served = connection.as_mut() => served,
        () = stop_signal(&mut stopped) => {
            connection.as_mut().graceful_shutdown();
            connection.await
        }
    };
    if let Err(error) = served {
        tracing::debug!(%error, "connection closed with an error");
    }
}

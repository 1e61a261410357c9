//! Takes connections and serves them, until it is told to stop. The system's listener comes before it, the router after
//! it. Guarantees: a client that sends nothing, or half of a request's head, is let go after a minute, and connections
//! never take the files that the node itself needs. Leaves to others: what a request means (`door`), slow bodies
//! (`request`).

use std::net::SocketAddr;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use axum::{Extension, Router};
use hyper::server::conn::http1;
use hyper_util::rt::{TokioIo, TokioTimer};
use hyper_util::service::TowerToHyperService;
use rustix::process::{Resource, getrlimit};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{Semaphore, watch};
use tokio::task::{JoinHandle, JoinSet};

use super::encryption::{self, Encryption};

/// How long a connection may be without a whole head of a request.
const IDLE: Duration = Duration::from_secs(60);
/// How long requests under way may take when the node stops; live streams never end by themselves.
const STOP: Duration = Duration::from_secs(2);
/// The pause after the system gave no connection, as when it has no files left.
const PAUSE: Duration = Duration::from_secs(1);

/// A listener that serves until it is told to stop.
pub struct Server {
    /// Where it listens; the port is real also where 0 was asked for.
    pub address: SocketAddr,
    stop: watch::Sender<bool>,
    task: JoinHandle<()>,
}

impl Server {
    /// Serves a router at a listener that is already bound.
    ///
    /// # Errors
    /// The listener has no address.
    pub(super) fn serve(
        listener: TcpListener,
        router: Router,
        encryption: Option<Arc<Encryption>>,
    ) -> std::io::Result<Server> {
        let address = listener.local_addr()?;
        let (stop, stopped) = watch::channel(false);
        let task = tokio::spawn(accept(listener, (router, encryption), stopped));
        Ok(Server {
            address,
            stop,
            task,
        })
    }

    /// Lets requests that are under way finish, for a moment, then stops.
    pub async fn stop(self) {
        self.stop.send_replace(true);
        let mut task = self.task;
        if tokio::time::timeout(STOP, &mut task).await.is_err() {
            task.abort();
        }
    }

    /// Stops at once; requests under way are not answered.
    pub async fn abort(self) {
        self.task.abort();
        // It was aborted, which is the error that it ends with.
        let _ = self.task.await;
    }
}

/// What a connection is served with.
type Service = (Router, Option<Arc<Encryption>>);

async fn accept(listener: TcpListener, service: Service, mut stopped: watch::Receiver<bool>) {
    let places = Arc::new(Semaphore::new(connections_max()));
    let mut connections = JoinSet::new();
    loop {
        let next = async {
            let place = Arc::clone(&places).acquire_owned().await;
            (place, listener.accept().await)
        };
        let (place, accepted) = tokio::select! {
            next = next => next,
            () = told(&mut stopped) => break,
        };
        while connections.try_join_next().is_some() {}
        match accepted {
            Ok((stream, _)) => {
                let served = serve(stream, service.clone(), stopped.clone());
                connections.spawn(async move {
                    served.await;
                    drop(place);
                });
            }
            Err(error) => {
                tracing::warn!(%error, "the system gives no connection; trying again");
                tokio::time::sleep(PAUSE).await;
            }
        }
    }
    drop(listener);
    while connections.join_next().await.is_some() {}
}

/// Waits until the server is told to stop.
async fn told(stopped: &mut watch::Receiver<bool>) {
    // An error means that the server was dropped, which stops it as well.
    let _ = stopped.wait_for(|stopped| *stopped).await;
}

/// Half of the files that the process may open: logs, stores and connections to other nodes need the rest.
fn connections_max() -> usize {
    let files = getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX);
    usize::try_from(files / 2)
        .unwrap_or(usize::MAX)
        .clamp(1, Semaphore::MAX_PERMITS)
}

async fn serve(stream: TcpStream, (router, encryption): Service, stopped: watch::Receiver<bool>) {
    if let Err(error) = stream.set_nodelay(true) {
        tracing::debug!(%error, "cannot send small answers at once");
    }
    let acceptor = encryption
        .as_ref()
        .and_then(|encryption| encryption.acceptor());
    let Some((encryption, acceptor)) = encryption.zip(acceptor) else {
        return answer(stream, router, stopped).await;
    };
    match encryption::encrypt(&acceptor, stream).await {
        Ok(stream) => {
            let router = match encryption::certified(encryption, &stream) {
                Some(certified) => router.layer(Extension(certified)),
                None => router,
            };
            answer(stream, router, stopped).await;
        }
        Err(error) => tracing::debug!(%error, "a connection was not encrypted"),
    }
}

/// Answers the requests of a connection.
async fn answer<S: AsyncRead + AsyncWrite + Unpin + Send + 'static>(
    stream: S,
    router: Router,
    mut stopped: watch::Receiver<bool>,
) {
    let connection = http1::Builder::new()
        .timer(TokioTimer::new())
        .header_read_timeout(IDLE)
        .serve_connection(TokioIo::new(stream), TowerToHyperService::new(router));
    let mut connection = pin!(connection);
    let served = tokio::select! {
        served = connection.as_mut() => served,
        () = told(&mut stopped) => {
            connection.as_mut().graceful_shutdown();
            connection.await
        }
    };
    if let Err(error) = served {
        tracing::debug!(%error, "a connection ended");
    }
}

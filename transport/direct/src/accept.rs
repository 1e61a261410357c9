//! Accepts connections from other nodes and delivers their requests to local subscriptions.
//!
//! A peer that does not complete the handshake in time is disconnected. The requests of a connection are delivered in
//! order, and replies return over the same connection.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use tokio::net::{TcpListener, TcpStream};
use tokio::sync::Semaphore;
use tokio::time::{sleep, timeout};
use transport::{BusMessage, Subject};

use crate::connection::Connection;
use crate::frame::{Content, Frame};
use crate::lane::Lane;
use crate::limits::{CONNECT_DEADLINE, HANDSHAKES_MAX};
use crate::shared::Shared;

/// First token of the reply subjects that address a connection: `_DIRECT.CONNECTION.NUMBER`.
const REPLY: &str = "_DIRECT";

/// The next connection number, unique within the process.
static CONNECTIONS: AtomicU64 = AtomicU64::new(1);

/// Accepts connections until the node stops.
pub(crate) async fn accept(shared: Arc<Shared>, listener: TcpListener) {
    let handshakes = Arc::new(Semaphore::new(HANDSHAKES_MAX));
    loop {
        let stream = match listener.accept().await {
            Ok((stream, _)) => stream,
            Err(error) => {
                // Usually too many open files, which can resolve itself.
                tracing::warn!(%error, "cannot accept a direct connection");
                sleep(Duration::from_millis(100)).await;
                continue;
            }
        };
        let Ok(permit) = Arc::clone(&handshakes).acquire_owned().await else {
            return;
        };
        let served = Arc::clone(&shared);
        shared.spawn(async move { serve(&served, stream, permit).await });
    }
}

async fn serve(shared: &Arc<Shared>, stream: TcpStream, permit: tokio::sync::OwnedSemaphorePermit) {
    let admitted = timeout(CONNECT_DEADLINE, shared.tls.accept(stream, &shared.token)).await;
    let (kind, halves) = match admitted {
        Ok(Ok(admitted)) => admitted,
        Ok(Err(error)) => {
            tracing::debug!(%error, "direct connection rejected");
            return;
        }
        Err(_) => return,
    };
    drop(permit);
    let lane = shared.lane(kind);
    let number = CONNECTIONS.fetch_add(1, Ordering::Relaxed);
    let (connection, queue) = Connection::new();
    lane.accepted().insert(number, Arc::clone(&connection));
    let take = |frame| handle_frame(lane, &connection, number, frame);
    // Ignore errors: reconnecting is up to the peer that opened the connection.
    let _ = connection.run(halves, queue, take).await;
    lane.accepted().remove(&number);
}

fn handle_frame(lane: &Lane, connection: &Arc<Connection>, number: u64, frame: Frame) {
    match frame {
        Frame::Request(request, content) => {
            let Ok(reply) = Subject::new(&format!("{REPLY}.{number}.{request}")) else {
                return;
            };
            let message = message(content, Some(reply));
            if !lane.routes.deliver(&message) {
                let connection = Arc::clone(connection);
                tokio::spawn(async move { connection.send(Frame::NoResponders(request)).await });
            }
        }
        Frame::Message(content) => {
            lane.routes.deliver(&message(content, None));
        }
        // `Connection::run` handles responses itself.
        Frame::Reply(..) | Frame::NoResponders(_) => {}
    }
}

fn message(content: Content, reply: Option<Subject>) -> BusMessage {
    BusMessage {
        subject: content.subject,
        reply,
        headers: content.headers,
        payload: content.payload,
    }
}

/// Parses a direct reply subject into its connection, if still open, and request number.
pub(crate) fn reply(lane: &Lane, subject: &Subject) -> Option<(Option<Arc<Connection>>, u64)> {
    let rest = subject.as_str().strip_prefix(REPLY)?.strip_prefix('.')?;
    let (connection, request) = rest.split_once('.')?;
    let connection: u64 = connection.parse().ok()?;
    let request = request.parse().ok()?;
    Some((lane.accepted().get(&connection).cloned(), request))
}

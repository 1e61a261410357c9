//! Sends a workload's operations from concurrent clients and records each outcome.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use bytes::Bytes;
use futures::{StreamExt, stream};
use hyper::StatusCode;
use parking_lot::Mutex;
use tokio::task::JoinSet;

use super::pace::{Load, Pace};
use super::servers::Servers;
use super::stats::{ClientStats, Request, locked};
use super::work::{Operation, Workload};
use crate::traffic::{Client, Connection};

/// The time after which an operation counts as failed.
const DEADLINE: Duration = Duration::from_secs(30);
/// The number of concurrent connection attempts. It stays below a node's listen backlog.
const CONNECTING: usize = 64;
/// The delay before a client reconnects.
const RECONNECT: Duration = Duration::from_millis(20);

/// A running workload. Operation numbers are unique across all rounds.
pub(super) struct Job<W> {
    pub work: W,
    next: AtomicU64,
}

impl<W: Workload> Job<W> {
    pub(super) fn new(work: W) -> Arc<Job<W>> {
        Arc::new(Job {
            work,
            next: AtomicU64::new(0),
        })
    }
}

/// Sends the load and waits for all responses. Clients connect first, so latencies exclude connection setup.
pub(super) async fn drive<W: Workload>(
    job: &Arc<Job<W>>,
    servers: &Servers,
    load: &Load,
    stats: &Arc<ClientStats>,
) -> anyhow::Result<()> {
    let callers = callers(&servers.addresses, load).await;
    drive_at(
        Pace::start(load),
        Arc::clone(job),
        callers,
        Arc::clone(stats),
    )
    .await
}

/// Creates the clients for `load`. Clients that do not retry use a single node, and connect to it right away.
pub(super) async fn callers(nodes: &[SocketAddr], load: &Load) -> Vec<Caller> {
    let each = (0..load.clients as usize).map(|number| async move {
        let node = nodes[number % nodes.len()];
        match load.attempt_timeout {
            Some(timeout) => {
                let client = Client::new(nodes.to_vec(), number);
                Caller::Retrying(client.with_timeout(timeout))
            }
            None => Caller::Plain {
                node,
                // If connecting fails, the client's first request tries again and reports the error.
                connection: Connection::open(node).await.ok(),
            },
        }
    });
    stream::iter(each).buffered(CONNECTING).collect().await
}

/// Sends operations from `callers` until `pace` ends. Another task can end the load early with `Pace::stop`.
pub(super) async fn drive_at<W: Workload>(
    pace: Arc<Pace>,
    job: Arc<Job<W>>,
    callers: Vec<Caller>,
    stats: Arc<ClientStats>,
) -> anyhow::Result<()> {
    let mut clients = JoinSet::new();
    for (number, caller) in callers.into_iter().enumerate() {
        clients.spawn(client(
            number,
            caller,
            Arc::clone(&job),
            Arc::clone(&pace),
            Arc::clone(&stats),
        ));
    }
    while let Some(ended) = clients.join_next().await {
        ended?;
    }
    stats.add_unsent(pace.unsent());
    Ok(())
}

async fn client<W: Workload>(
    client: usize,
    mut caller: Caller,
    job: Arc<Job<W>>,
    pace: Arc<Pace>,
    stats: Arc<ClientStats>,
) {
    let intended_delay = job.work.intended_delay();
    while let Some(due) = pace.next().await {
        let number = job.next.fetch_add(1, Ordering::Relaxed);
        let operation = job.work.operation(number);
        let request = Request {
            client,
            due,
            sent: Instant::now(),
            intended_delay,
        };
        match caller.call(operation, number).await {
            Outcome::Done(body) => match job.work.done(number, &body) {
                Ok(()) => stats.done(&request),
                Err(wrong) => stats.failed(|| wrong),
            },
            Outcome::Rejected(retry_after) => {
                stats.refused(&request, retry_after.is_some());
                if !pace.is_open() {
                    tokio::time::sleep(retry_after.unwrap_or(RECONNECT)).await;
                }
            }
            Outcome::Unknown(why) => {
                job.work.unknown(number);
                stats.failed(|| why);
            }
        }
    }
}

enum Outcome {
    Done(Bytes),
    /// The node was overloaded and did not apply the operation. Holds the `Retry-After` delay, if there was one.
    Rejected(Option<Duration>),
    /// The request failed with this error, and the operation may or may not have been applied.
    Unknown(String),
}

/// A client and its retry strategy.
pub(super) enum Caller {
    /// Sends each request once, to one node.
    Plain {
        node: SocketAddr,
        /// `None` after a connection failure.
        connection: Option<Connection>,
    },
    /// Retries on other nodes with an idempotency key.
    Retrying(Client),
    /// Sends each request once, to the node that is assigned to its operation.
    Routed(Arc<Router>),
}

/// Assigns operations to nodes. Its clients share their connections, or each would need one to every node.
pub(super) struct Router {
    /// The address of each node, and the idle connections to it.
    nodes: Vec<(SocketAddr, Mutex<Vec<Connection>>)>,
    targets: Vec<usize>,
}

impl Router {
    /// Creates clients that send operation `number` to the node at index `targets[number % targets.len()]`.
    pub(super) async fn callers(
        nodes: &[SocketAddr],
        targets: Vec<usize>,
        clients: u32,
    ) -> Vec<Caller> {
        let nodes = nodes.iter().map(|node| (*node, Mutex::default())).collect();
        let router = Arc::new(Router { nodes, targets });
        let mut callers = Vec::new();
        for number in 0..clients {
            let (node, idle) = router.target(number.into());
            // If connecting fails, a request tries again and reports the error.
            let connection = Connection::open(*node).await;
            locked(idle).extend(connection.ok());
            callers.push(Caller::Routed(Arc::clone(&router)));
        }
        callers
    }

    fn target(&self, number: u64) -> &(SocketAddr, Mutex<Vec<Connection>>) {
        &self.nodes[self.targets[(number % self.targets.len() as u64) as usize]]
    }
}

impl Caller {
    async fn call(&mut self, operation: Operation, number: u64) -> Outcome {
        match self {
            Caller::Plain { node, connection } => {
                let outcome = once(*node, connection, operation).await;
                if matches!(outcome, Outcome::Unknown(_)) && connection.is_none() {
                    tokio::time::sleep(RECONNECT).await;
                }
                outcome
            }
            Caller::Routed(router) => {
                let (node, idle) = router.target(number);
                let mut connection = locked(idle).pop();
                let outcome = once(*node, &mut connection, operation).await;
                match connection {
                    Some(connection) => locked(idle).push(connection),
                    None => tokio::time::sleep(RECONNECT).await,
                }
                outcome
            }
            Caller::Retrying(client) => {
                let key = format!("bench-{number}");
                let Operation { method, path, body } = operation;
                match client.call(method, &path, Some(&key), body).await {
                    Ok(reply) if reply.status.is_success() => Outcome::Done(reply.body),
                    Ok(reply) => Outcome::Unknown(failure(reply.status, &reply.body)),
                    Err(error) => Outcome::Unknown(error.to_string()),
                }
            }
        }
    }
}

async fn once(node: SocketAddr, slot: &mut Option<Connection>, operation: Operation) -> Outcome {
    let mut connection = match slot.take() {
        Some(connection) => connection,
        None => match Connection::open(node).await {
            Ok(connection) => connection,
            Err(error) => return Outcome::Unknown(error.to_string()),
        },
    };
    let Operation { method, path, body } = operation;
    match connection.call(method, &path, None, body, DEADLINE).await {
        Ok(response) => {
            *slot = Some(connection);
            match response.status {
                status if status.is_success() => Outcome::Done(response.body),
                StatusCode::TOO_MANY_REQUESTS => {
                    Outcome::Rejected(response.retry_after_s.map(Duration::from_secs))
                }
                status => Outcome::Unknown(failure(status, &response.body)),
            }
        }
        Err(error) => Outcome::Unknown(error.to_string()),
    }
}

fn failure(status: StatusCode, body: &Bytes) -> String {
    format!("{status}: {}", String::from_utf8_lossy(body))
}

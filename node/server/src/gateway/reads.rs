//! Routes read queries to a local replica if there is one that has caught up, otherwise to the shard's leader.
//!
//! For a linearisable read, a replica first obtains the read index from the leader and catches up to it. If that takes long, as
//! on a follower under overload, the leader answers instead.

use std::sync::{Arc, Weak};

use bytes::Bytes;
use cluster::query::QueryError;
use cluster::store::StoreError;
use cluster_raft::rpc::CallHandler;
use futures::future::BoxFuture;
use transport::ShardId;

use super::queries::ShardQuery;
use super::queries::wire::{AnyQuery, Consistency, Pending, decode_query, failed};
use super::{Gateway, GatewayError, HANDOVER_DEADLINE};

/// How long to wait for a remote response before looking up the leader again.
const READ_DEADLINE: std::time::Duration = std::time::Duration::from_millis(1500);

/// How long a follower may take to catch up for a read.
const CATCH_UP_MAX: std::time::Duration = std::time::Duration::from_millis(250);

/// The `nice` increment for threads that run long queries. At a lower priority, such a thread would hold up client
/// requests that need the same store.
const LONG_QUERY_NICE: i32 = 5;

impl Gateway {
    /// Executes a query on a shard, retrying until the deadline.
    ///
    /// # Errors
    /// If no node responds in time or the state cannot be read.
    pub async fn query_shard<Q: ShardQuery>(
        &self,
        shard: ShardId,
        query: Q,
        consistency: Consistency,
    ) -> Result<Q::Response, GatewayError> {
        let mut pending = Pending::new(query);
        // Boxed to keep the futures of the many nested callers small and cheap to compile.
        Box::pin(self.query_with_retries(shard, &mut pending, consistency)).await?;
        Ok(pending.response())
    }

    /// Executes a query that reflects every write acknowledged before it.
    ///
    /// # Errors
    /// As for [`Gateway::query_shard`].
    pub async fn read<Q: ShardQuery>(
        &self,
        shard: ShardId,
        query: Q,
    ) -> Result<Q::Response, GatewayError> {
        self.query_shard(shard, query, Consistency::Linearisable)
            .await
    }

    async fn query_with_retries(
        &self,
        shard: ShardId,
        query: &mut dyn AnyQuery,
        consistency: Consistency,
    ) -> Result<(), GatewayError> {
        let deadline = tokio::time::Instant::now() + HANDOVER_DEADLINE;
        let mut backoff = super::route::Backoff::default();
        loop {
            let tried = if self.groups.serves(shard) {
                self.query_nearest(shard, query, consistency).await?
            } else {
                self.query_leader(shard, query, consistency).await?
            };
            let why = match tried {
                Ok(()) => return Ok(()),
                Err(why) => why,
            };
            if !backoff.sleep_before(deadline).await {
                let detail = format!("cannot read shard {shard}: {why}");
                return Err(GatewayError::Unavailable {
                    detail,
                    unknown: false,
                });
            }
        }
    }

    /// Makes one attempt on the local replica or, if that lags, on the leader. The inner error is retryable.
    async fn query_nearest(
        &self,
        shard: ShardId,
        query: &mut dyn AnyQuery,
        consistency: Consistency,
    ) -> Result<Result<(), String>, GatewayError> {
        let leader = self.groups.leader_of(shard);
        if consistency == Consistency::Linearisable
            && leader.is_some_and(|it| it != self.groups.local())
        {
            let local = self.query_local(shard, query, consistency);
            if let Ok(tried) = tokio::time::timeout(CATCH_UP_MAX, local).await {
                return tried;
            }
            if let Ok(Ok(())) = self.query_leader(shard, query, consistency).await {
                return Ok(Ok(()));
            }
        }
        self.query_local(shard, query, consistency).await
    }

    /// Makes one attempt on the local replica. The inner error is retryable.
    async fn query_local(
        &self,
        shard: ShardId,
        query: &mut dyn AnyQuery,
        consistency: Consistency,
    ) -> Result<Result<(), String>, GatewayError> {
        let linearisable = consistency == Consistency::Linearisable;
        match self.groups.read(shard, linearisable).await {
            Ok(reader) => {
                let result = if query.is_long() {
                    run_low_priority(|| query.execute_local(self, &*reader))
                } else {
                    query.execute_local(self, &*reader)
                };
                match result {
                    Ok(()) => Ok(Ok(())),
                    // A split has moved the shard to another group, or a snapshot is replacing the state.
                    Err(error @ QueryError::Store(StoreError::Closed { .. })) => {
                        Ok(Err(error.to_string()))
                    }
                    Err(error) => Err(unreadable(shard, &error)),
                }
            }
            Err(error) => Ok(Err(error.to_string())),
        }
    }

    /// Makes one attempt on the shard's leader. The inner error is retryable.
    async fn query_leader(
        &self,
        shard: ShardId,
        query: &mut dyn AnyQuery,
        consistency: Consistency,
    ) -> Result<Result<(), String>, GatewayError> {
        let Some(leader) = self.groups.leader_of(shard) else {
            return Ok(Err("it has no leader".to_owned()));
        };
        let call = query
            .call(shard, consistency)
            .map_err(|error| GatewayError::BadRequest(error.to_string()))?;
        Ok(match self.groups.call(leader, call, READ_DEADLINE).await {
            Ok(reply) => query.decode_response(&reply),
            Err(error) => Err(error.to_string()),
        })
    }
}

/// Runs `compute` on a thread with a lower priority than client requests.
fn run_low_priority<T: Send>(compute: impl FnOnce() -> T + Send) -> T {
    // `block_in_place` lets Tokio move this thread's other tasks to another thread.
    tokio::task::block_in_place(|| {
        std::thread::scope(|scope| {
            let thread = scope.spawn(|| {
                // Only Linux applies `nice` to a single thread; other systems would apply it to the whole process.
                if cfg!(target_os = "linux")
                    && let Err(error) = rustix::process::nice(LONG_QUERY_NICE)
                {
                    tracing::debug!(%error, "cannot lower the priority of a query thread");
                }
                compute()
            });
            thread
                .join()
                .unwrap_or_else(|panic| std::panic::resume_unwind(panic))
        })
    })
}

/// Registers the handler for queries from other nodes.
pub fn serve_queries(gateway: &Arc<Gateway>) {
    // Use a weak reference to avoid a cycle: the gateway owns the raft groups, which own the handler.
    gateway
        .groups
        .set_handler(Arc::new(Handler(Arc::downgrade(gateway))));
}

struct Handler(Weak<Gateway>);

impl CallHandler for Handler {
    fn handle(&self, call: Bytes) -> BoxFuture<'static, Bytes> {
        let gateway = self.0.upgrade();
        Box::pin(async move {
            match gateway {
                Some(gateway) => reply(&gateway, &call).await,
                None => failed("the node is stopping"),
            }
        })
    }
}

async fn reply(gateway: &Gateway, call: &[u8]) -> Bytes {
    let (shard, mut query, consistency) = match decode_query(call) {
        Ok(incoming) => incoming,
        Err(why) => return failed(&why),
    };
    match gateway.query_local(shard, &mut *query, consistency).await {
        Ok(Ok(())) => query.reply(),
        Ok(Err(why)) => failed(&why),
        Err(error) => failed(&error.to_string()),
    }
}

fn unreadable(shard: ShardId, error: &QueryError) -> GatewayError {
    let detail = format!("cannot read the state of shard {shard}: {error}");
    GatewayError::Unavailable {
        detail,
        unknown: false,
    }
}

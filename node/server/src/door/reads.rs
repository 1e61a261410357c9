//! Routes read queries to a local replica if there is one, otherwise to the shard's leader.
//!
//! For a linearisable read, a replica first obtains the read index from the leader and catches up to it.

use std::sync::{Arc, Weak};

use bytes::Bytes;
use cluster::query::QueryError;
use cluster_raft::rpc::CallHandler;
use futures::future::BoxFuture;
use transport::ShardId;

use super::questions::Question;
use super::questions::asking::{AnyQuestion, Consistency, Pending, asked, failed};
use super::{Door, DoorError, HANDOVER_DEADLINE};

/// How long to wait for a remote response before looking up the leader again.
const READ_DEADLINE: std::time::Duration = std::time::Duration::from_millis(1500);

/// The nice increment for long queries. A higher value would make requests wait on the store that such a query is
/// reading.
const ASIDE_NICE: i32 = 5;

impl Door {
    /// Executes a query on a shard, retrying until the deadline.
    ///
    /// # Errors
    /// If no node responds in time or the state cannot be read.
    pub async fn ask<Q: Question>(
        &self,
        shard: ShardId,
        question: Q,
        consistency: Consistency,
    ) -> Result<Q::Answer, DoorError> {
        let mut pending = Pending::new(question);
        // Boxed to keep the futures of the many nested callers small and cheap to compile.
        Box::pin(self.find_answer(shard, &mut pending, consistency)).await?;
        Ok(pending.answer())
    }

    async fn find_answer(
        &self,
        shard: ShardId,
        question: &mut dyn AnyQuestion,
        consistency: Consistency,
    ) -> Result<(), DoorError> {
        let deadline = tokio::time::Instant::now() + HANDOVER_DEADLINE;
        let mut pause = super::route::Pause::default();
        loop {
            let tried = match self.groups.holds(shard) {
                true => self.ask_here(shard, question, consistency).await?,
                false => self.ask_leader(shard, question, consistency).await?,
            };
            let why = match tried {
                Ok(()) => return Ok(()),
                Err(why) => why,
            };
            if !pause.rest_before(deadline).await {
                let detail = format!("cannot read shard {shard}: {why}");
                return Err(DoorError::Unavailable {
                    detail,
                    unknown: false,
                });
            }
        }
    }

    /// Makes one attempt on the local replica. The inner error is retryable.
    async fn ask_here(
        &self,
        shard: ShardId,
        question: &mut dyn AnyQuestion,
        consistency: Consistency,
    ) -> Result<Result<(), String>, DoorError> {
        let linearisable = consistency == Consistency::Linearisable;
        match self.groups.read(shard, linearisable).await {
            Ok(reader) => {
                let answered = match question.is_long() {
                    true => aside(|| question.find(self, &*reader)),
                    false => question.find(self, &*reader),
                };
                answered.map(Ok).map_err(|error| unreadable(shard, &error))
            }
            Err(error) => Ok(Err(error.to_string())),
        }
    }

    /// Makes one attempt on the shard's leader. The inner error is retryable.
    async fn ask_leader(
        &self,
        shard: ShardId,
        question: &mut dyn AnyQuestion,
        consistency: Consistency,
    ) -> Result<Result<(), String>, DoorError> {
        let Some(leader) = self.groups.leader_of(shard) else {
            return Ok(Err("it has no leader".to_owned()));
        };
        let call = question
            .call(shard, consistency)
            .map_err(|error| DoorError::BadRequest(error.to_string()))?;
        Ok(match self.groups.call(leader, call, READ_DEADLINE).await {
            Ok(reply) => question.take(&reply),
            Err(error) => Err(error.to_string()),
        })
    }
}

/// Runs `compute` on a thread with a lower priority than client requests.
fn aside<T: Send>(compute: impl FnOnce() -> T + Send) -> T {
    // Lets the runtime move this thread's other tasks elsewhere.
    tokio::task::block_in_place(|| {
        std::thread::scope(|scope| {
            let thread = scope.spawn(|| {
                if let Err(error) = rustix::process::nice(ASIDE_NICE) {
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
pub fn answer_queries(door: &Arc<Door>) {
    // Weak, because the gateway owns the groups, which own the handler.
    door.groups
        .set_handler(Arc::new(Handler(Arc::downgrade(door))));
}

struct Handler(Weak<Door>);

impl CallHandler for Handler {
    fn answer(&self, call: Bytes) -> BoxFuture<'static, Bytes> {
        let door = self.0.upgrade();
        Box::pin(async move {
            match door {
                Some(door) => reply(&door, &call).await,
                None => failed("the node is stopping"),
            }
        })
    }
}

async fn reply(door: &Door, call: &[u8]) -> Bytes {
    let (shard, mut question, consistency) = match asked(call) {
        Ok(asked) => asked,
        Err(why) => return failed(&why),
    };
    match door.ask_here(shard, &mut *question, consistency).await {
        Ok(Ok(())) => question.reply(),
        Ok(Err(why)) => failed(&why),
        Err(error) => failed(&error.to_string()),
    }
}

fn unreadable(shard: ShardId, error: &QueryError) -> DoorError {
    let detail = format!("cannot read the state of shard {shard}: {error}");
    DoorError::Unavailable {
        detail,
        unknown: false,
    }
}

//! Overlaps the independent parts of a deploy. Each read or proposal waits behind the other work of its shard, so on a
//! busy cluster a deploy takes as long as its longest chain of them.

use futures::future::BoxFuture;
use futures::{FutureExt, StreamExt, TryStreamExt, stream};

use crate::gateway::GatewayError;

/// The number of workers that are planned, checked or moved concurrently. More would take CPU from client requests.
pub(super) const WORKERS: usize = 4;
/// The number of plans of one worker that are computed concurrently, each on a thread.
pub(super) const PLANS: usize = 8;

type Part<'a, T> = BoxFuture<'a, Result<T, GatewayError>>;

/// Runs up to `limit` parts at a time. The results, and the choice among several errors, follow the order of the parts.
pub(super) fn concurrently<'a, T: Send + 'a>(
    limit: usize,
    parts: impl IntoIterator<Item = Part<'a, T>>,
) -> Part<'a, Vec<T>> {
    let parts = stream::iter(Vec::from_iter(parts));
    parts.buffered(limit.max(1)).try_collect().boxed()
}

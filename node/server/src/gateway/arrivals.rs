//! Waits for messages in transit from a worker's home shard (the shard that routes its name) to an instance's shard.
//!
//! A client is acknowledged when its message commits in the home shard, so it may read the instance before the message
//! has created it. A request that finds no instance therefore waits for messages in transit and tries again.

use std::time::Duration;

use cluster::codes;
use tokio::time::Instant;
use transport::{Address, ShardId};

use super::queries::{Instance, Received, Sent, ShardQuery};
use super::route::Backoff;
use super::{Consistency, DecodedInstance, Gateway, GatewayError};

/// How long to wait for messages in transit. Longer than a delivery takes in a healthy cluster.
const ARRIVAL_MAX: Duration = Duration::from_secs(3);

impl Gateway {
    /// Reads an instance, waiting if the message that creates it is still in transit.
    pub async fn instance(
        &self,
        address: &Address,
        consistency: Consistency,
    ) -> Result<Option<Box<DecodedInstance>>, GatewayError> {
        let found = self.known_instance(address, consistency).await?;
        let wait = found.is_none() && consistency == Consistency::Linearisable;
        if wait && self.await_arrivals(address).await? {
            return self.known_instance(address, consistency).await;
        }
        Ok(found)
    }

    async fn known_instance(
        &self,
        address: &Address,
        consistency: Consistency,
    ) -> Result<Option<Box<DecodedInstance>>, GatewayError> {
        let shard = self.shard_of(address)?;
        self.query_shard(shard, Instance(address.clone()), consistency)
            .await
    }

    /// If `result` is an unknown-instance error, waits for messages in transit and returns whether to retry.
    pub(super) async fn arrived_since<T>(
        &self,
        result: &Result<T, GatewayError>,
        to: &Address,
    ) -> bool {
        let unknown = matches!(result, Err(GatewayError::Refused(refusal)) if refusal.code == codes::UNKNOWN_INSTANCE);
        unknown && matches!(self.await_arrivals(to).await, Ok(true))
    }

    /// Waits until the instance's shard has received all messages that the shard routing the worker's name has sent it
    /// so far. Returns false on timeout, if both are the same shard, or if nothing was ever sent.
    pub(crate) async fn await_arrivals(&self, address: &Address) -> Result<bool, GatewayError> {
        let (home, shard) = (
            self.shard_of(&address.without_key())?,
            self.shard_of(address)?,
        );
        if home == shard {
            return Ok(false);
        }
        let sent = self.await_channel(home, shard).await?;
        Ok(sent.is_some_and(|sent| sent > 0))
    }

    /// Waits until `shard` has received every message that `home` has sent it so far, and returns their number. Returns
    /// `None` on timeout.
    pub(crate) async fn await_channel(
        &self,
        home: ShardId,
        shard: ShardId,
    ) -> Result<Option<u64>, GatewayError> {
        let deadline = Instant::now() + ARRIVAL_MAX;
        let sent = self.position(home, Sent { to: shard }).await?;
        let mut backoff = Backoff::default();
        while self.position(shard, Received { from: home }).await? < sent {
            if !backoff.sleep_before(deadline).await {
                return Ok(None);
            }
        }
        Ok(Some(sent))
    }

    async fn position(
        &self,
        shard: ShardId,
        in_channel: impl ShardQuery<Response = u64>,
    ) -> Result<u64, GatewayError> {
        self.read(shard, in_channel).await
    }
}

//! Takes over the queues that earlier versions kept for services (`shard::services`).
//!
//! Before it: the command with which a shard begins to keep requests as this version does. After it: `dispatch`.
//! Guarantees: every message that waited waits on, in its order, with its attempts and its time. Leaves to others:
//! queues of shards that go on as before.

use super::ShardError;
use crate::record::{RequestPlace, RequestRecord};
use crate::shard::Workers;

impl Workers {
    /// Makes requests of all messages that wait for services.
    pub(crate) fn adopt_services(&mut self) -> Result<(), ShardError> {
        for service in self.services.names() {
            for item in self.service_items(&service)? {
                self.enter_request(RequestRecord {
                    message: item.message,
                    place: RequestPlace::Ready,
                    number: 0,
                    attempts: item.attempts,
                    expires_ms: item.expires_ms,
                })?;
            }
        }
        Ok(())
    }
}

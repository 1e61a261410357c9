//! Converts the service queues of semantics version 1 to dispatcher requests.
//!
//! Every message keeps its order, attempt count and expiry time.

use crate::record::{RequestRecord, RequestState};
use crate::shard::{ShardError, Workers};

impl Workers {
    /// Moves all queued service messages to dispatchers.
    pub(crate) fn adopt_services(&mut self) -> Result<(), ShardError> {
        for service in self.services.names() {
            for item in self.service_items(&service)? {
                let request = RequestRecord {
                    message: item.message,
                    state: RequestState::Ready,
                    number: 0,
                    attempts: item.attempts,
                    expires_ms: item.expires_ms,
                };
                self.enter_request(request, false)?;
            }
        }
        Ok(())
    }
}

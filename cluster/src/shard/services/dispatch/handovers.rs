//! Keeps a planned change of leader from repeating requests, or leaving them in doubt.
//!
//! A new leader must assume that its predecessor has sent every request that was released to it. The old leader therefore
//! has the shard withhold new requests, returns those that it has not sent, and takes a lease on the others.

use crate::entries::dispatch::{Clearance, Lease};
use crate::entries::outcome::Outcome;
use crate::keys;
use crate::record::{RequestRecord, RequestState};
use crate::shard::{Records, ShardError, Workers};

/// Covers the preparation of a handover and the transfer. Withholding for too long only adds a commit to each request.
const WITHHOLD_MS: u64 = 3_000;

impl Records {
    /// `WithholdRequests`
    pub(in crate::shard) fn withhold_requests(&mut self) -> Outcome {
        self.withholds_until_ms = self.now_ms.saturating_add(WITHHOLD_MS);
        let stored = keys::encode_record(&self.withholds_until_ms);
        self.store.put(&keys::WITHHOLDING, stored);
        Outcome::Done
    }
}

impl Lease {
    fn is_current(self, request: &RequestRecord) -> bool {
        self.attempt == request.attempts + 1
            && request.state == RequestState::Accepted(self.until_ms.min(request.expires_ms))
    }
}

impl Workers {
    /// Applies `RequestEvent::Lease`. Returns whether the lease is what the request waits for. It never replaces a report of
    /// the service, which may have asked for more time.
    pub(super) fn lease_request(
        &mut self,
        request: RequestRecord,
        lease: Lease,
    ) -> Result<bool, ShardError> {
        if request.state != RequestState::Ready || lease.attempt != request.attempts + 1 {
            return Ok(lease.is_current(&request));
        }
        let for_ms = lease.until_ms.saturating_sub(self.routing.records.now_ms);
        // The service may not have the request yet, so its sender's next one keeps waiting.
        let service = request.message.to.without_key();
        self.suspend_retries(request, for_ms)?;
        self.send_ready(&service)?;
        Ok(true)
    }

    /// Applies `RequestEvent::Returned`: the attempt is dispatched again, and does not count as failed.
    pub(super) fn return_request(
        &mut self,
        mut request: RequestRecord,
        lease: Lease,
        clearance: Clearance,
    ) -> Result<bool, ShardError> {
        if !lease.is_current(&request) {
            return Ok(false);
        }
        let service = request.message.to.without_key();
        self.unindex_request(&request)?;
        request.state = RequestState::Ready;
        let deliveries = &mut self.dispatchers.deliveries;
        if !matches!(clearance, Clearance::Sole(returns) if deliveries.take_back(&request, returns))
        {
            deliveries.mark_sent(&request);
        }
        self.ready_request(request)?;
        self.send_ready(&service)?;
        Ok(true)
    }
}

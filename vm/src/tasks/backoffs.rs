//! The steps that wait for their next try. Each is a sleep with the error that `backoff.ts` has created.

use super::Tasks;
use crate::protocol::{BackingOffCall, CallId, recorded_key};
use js::image::HeapNode;
use js::image::layout::{promise, wait};

/// The slot of a sleep's terms that holds the error.
pub(super) const FAILURE: usize = wait::DETAIL + 1;

pub(super) fn text(failure: &HeapNode, name: &str) -> Option<String> {
    Some(
        failure
            .properties
            .get(&name.into())?
            .value
            .as_text()?
            .to_string_lossy(),
    )
}

/// Returns the id of the failed request. It follows from the request's key, so it stays the same across tries and
/// migrations, and a late decision cannot reach another request.
///
/// A step can fail without a failed request, for example by its timeout. The time of the failure then serves as the id.
pub(super) fn request_id(failure: &HeapNode) -> Option<u32> {
    let Some(key) = text(failure, "key") else {
        let failed_ms = failure
            .properties
            .get(&"failedAt".into())?
            .value
            .as_number()?;
        return Some(failed_ms as u64 as u32);
    };
    let key = recorded_key(None, &key);
    key.0.first_chunk().copied().map(u32::from_be_bytes)
}

impl Tasks {
    /// Returns whether a step or a call has failed, and waits for its next attempt or for the answer to it.
    pub(crate) fn is_retrying(&self) -> bool {
        let table = self.table();
        let failure = |sleep| self.field(self.field(sleep, promise::WAIT)?, FAILURE);
        let mut sleeps = table.waits.iter().filter(|open| open.kind == wait::SLEEP);
        sleeps.any(|open| failure(open.promise).is_some())
            || table.calls.iter().any(|call| {
                let earlier_sends = (call.number >> CallId::EARLIER_SENDS_SHIFT) as u8;
                let retries = call.retries.as_deref();
                earlier_sends > 0 || retries.is_some_and(|it| it.is_backing_off || it.attempts > 1)
            })
    }

    /// Returns whether a step waits for an operator's decision.
    pub(crate) fn awaits_decision(&self) -> bool {
        let error = |sleep| self.field(self.field(sleep, promise::WAIT)?, wait::DETAIL);
        let mut sleeps = self
            .table()
            .waits
            .iter()
            .filter(|open| open.kind == wait::SLEEP);
        sleeps.any(|open| error(open.promise).is_some())
    }

    /// Returns the number of open calls that wait for the confirmation of their recall.
    pub(crate) fn recalled_calls(&self) -> usize {
        let terms = |call| self.node(self.field(call, promise::WAIT)?);
        let all = self
            .table()
            .calls
            .iter()
            .filter_map(|call| terms(call.promise));
        all.filter(|terms| terms.slot(wait::DETAIL).as_text().is_some())
            .count()
    }

    /// Iterates over the terms and the error of each backoff.
    fn backoff_nodes(&self) -> impl Iterator<Item = (&HeapNode, &HeapNode)> {
        let sleeps = self
            .table()
            .waits
            .iter()
            .filter(|open| open.kind == wait::SLEEP);
        sleeps.filter_map(|open| {
            let terms = self.node(self.node(open.promise)?.slot(promise::WAIT).as_node()?)?;
            let failure = self.node(terms.slot(FAILURE).as_node()?)?;
            Some((terms, failure))
        })
    }

    pub(crate) fn backoff_ids(&self, run: [u8; 16]) -> Vec<CallId> {
        let ids = self
            .backoff_nodes()
            .filter_map(|(_, failure)| request_id(failure));
        ids.map(|id| CallId::of_backoff(run, id)).collect()
    }

    pub(crate) fn backing_off_calls(&self, run: [u8; 16]) -> Vec<BackingOffCall> {
        let of_requests = self
            .backoff_nodes()
            .filter(|(_, failure)| text(failure, "key").is_some());
        let calls = of_requests.filter_map(|(terms, failure)| {
            let number = |name: &str| failure.properties.get(&name.into())?.value.as_number();
            Some(BackingOffCall {
                call: CallId::of_backoff(run, request_id(failure)?),
                service: text(failure, "service")?,
                attempts: number("attempts")? as u32,
                failed_ms: number("failedAt")? as u64,
                next_retry_ms: terms.slot(wait::DEADLINE).as_number()? as u64,
                code: text(failure, "code").unwrap_or_default(),
                message: text(failure, "message")?,
            })
        });
        calls.collect()
    }
}

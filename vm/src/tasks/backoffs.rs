//! The steps of edition 3 that wait for their next try. Each is a sleep with the error that `backoff.ts` has created.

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
pub(super) fn request_id(failure: &HeapNode) -> Option<u32> {
    let key = recorded_key(None, &text(failure, "key")?);
    key.0.first_chunk().copied().map(u32::from_be_bytes)
}

impl Tasks {
    pub(crate) fn backing_off_calls(&self, run: [u8; 16]) -> Vec<BackingOffCall> {
        let sleeps = self
            .table()
            .waits
            .iter()
            .filter(|open| open.kind == wait::SLEEP);
        let calls = sleeps.filter_map(|open| {
            let terms = self.node(self.node(open.promise)?.slot(promise::WAIT).as_node()?)?;
            let failure = self.node(terms.slot(FAILURE).as_node()?)?;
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

//! Remembers why the node's settings have refused requests. An SDK usually hides that error behind one of its own.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use cluster_raft::ports::http::HttpError;
use cluster_raft::types::Problem;
use parking_lot::Mutex;

const REASONS_MAX: usize = 8;
const RETENTION: Duration = Duration::from_secs(3_600);

/// The reasons of recent refusals, each with the time of the last one.
#[derive(Default)]
pub struct RefusedRequests(Mutex<BTreeMap<String, Instant>>);

impl RefusedRequests {
    pub(super) fn note(&self, error: &HttpError) {
        let mut reasons = self.0.lock();
        reasons.retain(|_, at| at.elapsed() < RETENTION);
        let reason = error.to_string();
        if let Some(at) = reasons.get_mut(&reason) {
            *at = Instant::now();
        } else if reasons.len() < REASONS_MAX {
            tracing::warn!(code = error.code(), "refused a worker's request: {reason}");
            reasons.insert(reason, Instant::now());
        }
    }

    /// Returns a warning for each reason of the last hour.
    #[must_use]
    pub fn problems(&self) -> Vec<Problem> {
        let reasons = self.0.lock();
        let recent = reasons.iter().filter(|(_, at)| at.elapsed() < RETENTION);
        let warning = |reason| {
            Problem::warning(
                api::REFUSED_REQUEST,
                format!("it has refused a worker's request: {reason}"),
            )
        };
        recent.map(|(reason, _)| warning(reason)).collect()
    }
}

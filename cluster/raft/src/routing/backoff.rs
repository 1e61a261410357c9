//! The retry policy for requests to a group's leader: the next target, the timeout of each attempt, and the backoff.
//!
//! Retries end at a deadline. If any attempt may have taken effect, the final error reports an unknown outcome.

use std::time::Duration;

use tokio::time::Instant;

use crate::errors::ProposeError;
use crate::limits::ClusterLimits;
use crate::rpc::pieces;
use crate::types::NodeId;

/// The retry state of one request to a group's leader.
pub(super) struct LeaderSearch {
    end: Instant,
    /// The extra time per attempt for a large request.
    extra_time: Duration,
    pub(super) tries: usize,
    /// Whether a `NotLeader` redirect has already been followed without backing off.
    followed: bool,
    hint: Option<NodeId>,
    // The error of an attempt that may have taken effect. A later rejection does not override it.
    unknown: Option<ProposeError>,
}

impl LeaderSearch {
    pub(super) fn new(deadline: Duration) -> Self {
        Self::for_bytes(deadline, 0)
    }

    /// Creates a search for a request of `bytes` bytes.
    pub(super) fn for_bytes(deadline: Duration, bytes: usize) -> Self {
        let extra_time = pieces::extra_time(bytes);
        Self {
            end: Instant::now() + deadline + extra_time,
            extra_time,
            tries: 0,
            followed: false,
            hint: None,
            unknown: None,
        }
    }

    pub(super) const fn is_new(&self) -> bool {
        self.tries == 0
    }

    /// Returns the node to try next: the one that the last error named, or else the known leader. Every third attempt
    /// goes to one of `others`, which may know of a newer leader.
    pub(super) fn target(&mut self, leader: Option<NodeId>, others: &[NodeId]) -> Option<NodeId> {
        let other = || others.get((self.tries / 3) % others.len().max(1)).copied();
        let target = match self.hint.take() {
            Some(hint) => Some(hint),
            None if self.tries % 3 == 2 => other().or(leader),
            None => leader.or_else(other),
        };
        self.tries += 1;
        target
    }

    /// Returns the timeout of an attempt. It starts short, because a lost message is the likeliest cause of silence,
    /// and doubles in case the node is slow.
    pub(super) fn wait(&self, limits: &ClusterLimits) -> Duration {
        let left = self.end.saturating_duration_since(Instant::now());
        let doublings = self.tries.saturating_sub(1).min(8) as u32;
        let wait_ms = limits.first_try_ms.saturating_mul(1 << doublings);
        left.min(Duration::from_millis(wait_ms.min(limits.request_ms)) + self.extra_time)
    }

    /// Returns the timeout of an attempt at a node that is known to be slow.
    pub(super) fn longest_wait(&self, limits: &ClusterLimits) -> Duration {
        let left = self.end.saturating_duration_since(Instant::now());
        left.min(Duration::from_millis(limits.request_ms) + self.extra_time)
    }

    /// Returns whether this is the first attempt, and the deadline does not shorten it.
    pub(super) fn has_first_timeout(&self, limits: &ClusterLimits) -> bool {
        self.tries == 1 && Instant::now() + Duration::from_millis(limits.first_try_ms) <= self.end
    }

    /// Processes an attempt's result. Returns the final result, or backs off and returns `None` to request a retry.
    pub(super) async fn conclude<T>(
        &mut self,
        tried: Result<T, ProposeError>,
        limits: &ClusterLimits,
    ) -> Option<Result<T, ProposeError>> {
        let error = match tried {
            Ok(done) => return Some(Ok(done)),
            Err(error) => error,
        };
        let hinted = match &error {
            ProposeError::NotLeader { hint, .. } => *hint,
            _ => None,
        };
        let pause = Duration::from_millis(match &error {
            ProposeError::Overloaded { retry_after_ms, .. }
            | ProposeError::Behind { retry_after_ms, .. } => *retry_after_ms,
            _ => limits.submit_retry_ms,
        });
        // A rejection is final only if no earlier attempt may have taken effect; otherwise retry to find out.
        let is_refused = error.is_unsent() && self.unknown.is_none();
        let is_over = is_refused || Instant::now() + pause >= self.end;
        match &error {
            ProposeError::Unknown { .. } if is_over => return Some(Err(error)),
            ProposeError::Unknown { .. } => self.unknown = Some(error),
            _ if is_over => return Some(Err(self.unknown.take().unwrap_or(error))),
            _ => {}
        }
        // Follow only the first redirect immediately, because nodes with stale information can redirect in a loop.
        let follows = hinted.is_some() && !std::mem::replace(&mut self.followed, true);
        if !follows {
            tokio::time::sleep(pause).await;
        }
        self.hint = hinted;
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn refused() -> ProposeError {
        ProposeError::Unavailable {
            reason: "refused".to_owned(),
        }
    }

    fn silent() -> ProposeError {
        ProposeError::Unknown {
            reason: "silent".to_owned(),
        }
    }

    async fn concluded(tries: Vec<ProposeError>) -> Option<ProposeError> {
        let limits = ClusterLimits::default();
        let mut search = LeaderSearch::new(Duration::from_secs(60));
        let last = tries.len() - 1;
        for (number, error) in tries.into_iter().enumerate() {
            if number == last {
                search.end = Instant::now();
            }
            if let Some(concluded) = search.conclude::<()>(Err(error), &limits).await {
                return concluded.err();
            }
        }
        None
    }

    #[tokio::test(start_paused = true)]
    async fn only_the_first_hint_is_followed_without_a_pause() {
        let limits = ClusterLimits::default();
        let mut search = LeaderSearch::new(Duration::from_secs(60));
        let started_at = Instant::now();
        for _ in 0..10 {
            let refused = Err(ProposeError::NotLeader {
                group: "a".to_owned(),
                hint: Some(2),
            });
            assert!(search.conclude::<()>(refused, &limits).await.is_none());
        }
        let pauses = Duration::from_millis(9 * limits.submit_retry_ms);
        assert_eq!(started_at.elapsed(), pauses);
    }

    #[tokio::test]
    async fn an_unknown_outcome_is_preserved() {
        let unknown = |error| matches!(error, Some(ProposeError::Unknown { .. }));
        assert!(unknown(concluded(vec![silent(), refused()]).await));
        assert!(unknown(
            concluded(vec![silent(), refused(), refused()]).await
        ));
        assert!(unknown(concluded(vec![refused(), silent()]).await));
        assert!(!unknown(concluded(vec![refused(), refused()]).await));
        let overloaded = ProposeError::Overloaded {
            group: "a".to_owned(),
            retry_after_ms: 1,
        };
        assert!(unknown(concluded(vec![silent(), overloaded]).await));
    }

    #[tokio::test(start_paused = true)]
    async fn a_refusal_ends_the_search_unless_an_earlier_try_may_have_taken_effect() {
        let limits = ClusterLimits::default();
        let full = || ProposeError::Full {
            reason: "full".to_owned(),
        };
        let mut search = LeaderSearch::new(Duration::from_secs(60));
        assert!(search.conclude::<()>(Err(full()), &limits).await.is_some());
        let mut search = LeaderSearch::new(Duration::from_secs(60));
        assert!(
            search
                .conclude::<()>(Err(silent()), &limits)
                .await
                .is_none()
        );
        assert!(search.conclude::<()>(Err(full()), &limits).await.is_none());
        assert_eq!(search.conclude(Ok(1), &limits).await, Some(Ok(1)));
    }
}

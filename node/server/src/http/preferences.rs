//! Reads the header `Prefer` (RFC 7240), with which a client adapts slow responses to the timeouts of its proxy.

use std::time::Duration;

use axum::http::HeaderMap;

use crate::gateway::{GatewayError, WAIT_MAX};

/// Leaves time for the first read, so that a short wait still reports an event that has already happened.
const WAIT_MIN: Duration = Duration::from_millis(250);

/// Returns the value of a preference, which is empty if it has none.
pub(super) fn preference<'a>(headers: &'a HeaderMap, name: &str) -> Option<&'a str> {
    let values = headers.get_all("prefer").into_iter();
    let mut preferences = values
        .filter_map(|value| value.to_str().ok())
        .flat_map(|value| value.split(','));
    preferences.find_map(|preference| {
        let preference = preference.split(';').next()?;
        let (key, value) = preference.split_once('=').unwrap_or((preference, ""));
        key.trim()
            .eq_ignore_ascii_case(name)
            .then(|| value.trim().trim_matches('"'))
    })
}

/// The longest time that a request waits for an event.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct WaitLimit(pub(super) Duration);

impl WaitLimit {
    /// Reads `Prefer: wait=SECONDS`. The standard requires an invalid preference to be ignored.
    pub(super) fn of(headers: &HeaderMap) -> WaitLimit {
        let seconds = preference(headers, "wait").and_then(|value| value.parse().ok());
        let limit = seconds.and_then(|seconds| Duration::try_from_secs_f64(seconds).ok());
        WaitLimit(limit.map_or(WAIT_MAX, |limit| limit.clamp(WAIT_MIN, WAIT_MAX)))
    }

    /// Runs a wait that returns `None` after [`WAIT_MAX`], and ends it earlier if the client prefers that.
    pub(super) async fn apply<T>(
        self,
        wait: impl Future<Output = Result<Option<T>, GatewayError>>,
    ) -> Result<Option<T>, GatewayError> {
        // Most requests have no preference, and need no second timer.
        let expired = async {
            if self.0 == WAIT_MAX {
                std::future::pending::<()>().await;
            }
            tokio::time::sleep(self.0).await;
        };
        tokio::select! {
            biased;
            result = wait => result,
            () = expired => Ok(None),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_preferred_wait_is_bounded_and_an_invalid_one_is_ignored() {
        let limit = |value: &str| {
            let mut headers = HeaderMap::new();
            headers.insert("prefer", value.parse().unwrap());
            WaitLimit::of(&headers).0
        };
        assert_eq!(limit("wait=5"), Duration::from_secs(5));
        assert_eq!(
            limit("respond-async, Wait = \"1.5\"; a=b"),
            Duration::from_millis(1500)
        );
        assert_eq!(limit("wait=0"), WAIT_MIN);
        for value in ["wait=3600", "wait=-1", "wait=NaN", "wait", "waiting=1"] {
            assert_eq!(limit(value), WAIT_MAX, "{value}");
        }
    }
}

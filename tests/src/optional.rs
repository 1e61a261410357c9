//! The switch that skips a test, instead of failing it, if a service or network namespaces are unavailable.

/// The environment variable that, if set to `1`, skips tests whose prerequisites are missing.
pub(crate) const ALLOW_MISSING: &str = "TROUPE_TEST_ALLOW_MISSING";

pub(crate) fn allows_missing() -> bool {
    std::env::var(ALLOW_MISSING).is_ok_and(|value| value == "1")
}

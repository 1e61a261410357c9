//! The `time zones` check of `troupe doctor`: warns about old rules.

use std::time::{SystemTime, UNIX_EPOCH};

use api::TimeZonesView;

use super::{Check, cluster};

const CHECK: &str = "time zones";
const YEAR_SECONDS: u64 = 31_556_952;

/// Returns nothing if the node is unreachable, which other checks report, or too old to say.
pub(super) fn at(url: &str) -> Vec<Check> {
    let view =
        cluster::client(url).and_then(|client| client.get::<TimeZonesView>("/cluster/time-zones"));
    let now = SystemTime::now()
        .duration_since(UNIX_EPOCH)
        .unwrap_or_default();
    Vec::from_iter(view.map(|view| check(&view.version, now.as_secs())))
}

/// A version tells only its year. A year usually has its first release by the end of April.
fn check(version: &str, now_seconds: u64) -> Check {
    let year: u64 = version
        .get(..4)
        .and_then(|year| year.parse().ok())
        .unwrap_or(0);
    let old_from = (year + 1).saturating_sub(1970) * YEAR_SECONDS + YEAR_SECONDS / 3;
    if now_seconds < old_from && version >= vm::time_zones::TimeZones::Bundled.version() {
        return Check::good(CHECK, format!("release {version}"));
    }
    Check::doubtful(
        CHECK,
        format!("release {version} is out of date, so local times can be wrong"),
        "finish any upgrade, update the package tzdata, and run `troupe cluster time-zones --load /usr/share/zoneinfo`",
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rules_are_old_from_may_of_the_next_year() {
        let (april_2028, june_2028) = (1_838_160_000, 1_843_430_400);
        let is_old = |version, now| check(version, now).hint.is_some();
        assert!(!is_old("2027c", april_2028) && !is_old("2028a", june_2028));
        assert!(is_old("2027c", june_2028) && is_old("2026f", april_2028));
    }
}

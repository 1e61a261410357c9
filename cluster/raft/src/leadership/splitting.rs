//! Splits a group whose apply thread is the bottleneck, if its node has cores to spare and a split would help.

use std::sync::Arc;
use std::time::Duration;

use cluster::Command;
use cluster::command::Split;
use transport::ShardId;

use super::DriverParts;
use crate::limits::DriverLimits;
use crate::state_machine::load::Usage;

/// The number of consecutive samples that must call for a split, because it cannot be undone.
const SAMPLES: u32 = 6;
/// The share of the work that may cross between the halves, where it would need log entries after the split.
const CROSSING_PERCENT_MAX: u64 = 10;
/// The share of the work in the quieter half. A split cannot spread the load of one instance.
const HALF_PERCENT_MIN: u64 = 20;
/// The cores that the node needs for each group: one for apply, and one for requests, the log and the store.
const CORES_PER_GROUP: usize = 2;

/// Watches the group's load while this node is the leader.
pub(super) async fn run(parts: Arc<DriverParts>) {
    let (cores, mut samples) = (parts.limits.split_cores, 0);
    while parts.extent.shards().len() > 1 && cores >= 2 * CORES_PER_GROUP {
        parts.load.take_usage();
        tokio::time::sleep(Duration::from_millis(parts.limits.split_sample_ms)).await;
        let shards = parts.extent.shards();
        let (middle, now_ms) = (shards.start.midpoint(shards.end), parts.time.now_ms());
        let load = |shard| parts.load.per_second(ShardId(shard), now_ms);
        let halves = [shards.start..middle, middle..shards.end].map(|it| it.map(load).sum());
        let has_cores = cores >= CORES_PER_GROUP * (parts.router.locals().len() + 1);
        samples = if has_cores && is_worthwhile(parts.load.take_usage(), halves, &parts.limits) {
            samples + 1
        } else {
            0
        };
        if samples == SAMPLES {
            samples = 0;
            let at = ShardId(middle);
            tracing::info!(group = %parts.shard, %at, "splitting a busy group");
            parts.propose(Command::Split(Split::at(at))).await;
        }
    }
}

/// Returns whether a sample, with the load of the group's halves, calls for a split.
fn is_worthwhile(usage: Usage, [lower, upper]: [u64; 2], limits: &DriverLimits) -> bool {
    usage.nanos * 100 >= limits.split_sample_ms * 1_000_000 * limits.split_busy_percent
        && usage.crossings * 100 < usage.work * CROSSING_PERCENT_MAX
        && lower.min(upper) * 100 > (lower + upper) * HALF_PERCENT_MIN
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_busy_group_with_independent_and_loaded_halves_splits() {
        let usage = |seconds: u64, crossings| Usage {
            nanos: seconds * 1_000_000_000,
            work: 1_000,
            crossings,
        };
        let is_worthwhile = |usage, halves| is_worthwhile(usage, halves, &DriverLimits::default());
        assert!(is_worthwhile(usage(8, 50), [40, 60]));
        assert!(!is_worthwhile(usage(6, 50), [40, 60]));
        assert!(!is_worthwhile(usage(8, 500), [40, 60]));
        assert!(!is_worthwhile(usage(8, 50), [5, 95]));
        assert!(!is_worthwhile(usage(8, 0), [0, 0]));
    }
}

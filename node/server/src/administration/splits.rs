//! Splits groups at an operator's request. Each split is atomic, so an interrupted series leaves a valid cluster.

use api::{ShardRange, SplitRequest};
use cluster::SystemState;
use cluster::outcome::Rejection;
use transport::ShardId;

use super::Administration;
use crate::gateway::{GatewayError, SPLIT_IMPOSSIBLE, group_range};

impl Administration {
    /// Performs the requested splits one after another, and returns the resulting groups.
    ///
    /// # Errors
    /// `E-shard-unknown`, `E-split-impossible`, or if a group has no leader in time.
    pub async fn split(&self, request: &SplitRequest) -> Result<Vec<ShardRange>, GatewayError> {
        let mut planned = SystemState::clone(&self.gateway.system());
        let points = plan(&mut planned, request)?;
        if request.dry_run {
            return Ok(ranges(&planned));
        }
        for at in points {
            self.gateway.split(at).await?;
        }
        Ok(ranges(&self.gateway.system()))
    }
}

fn ranges(map: &SystemState) -> Vec<ShardRange> {
    let firsts = map.groups.keys();
    firsts.flat_map(|first| group_range(map, *first)).collect()
}

/// Returns the first shards of the new groups, in the order in which to create them, and adds them to `map`.
fn plan(map: &mut SystemState, request: &SplitRequest) -> Result<Vec<ShardId>, GatewayError> {
    let (count, shards) = (map.groups.len(), map.shard_count as usize);
    let wanted = match (request.shard, request.groups) {
        (Some(_), Some(_)) => {
            let problem = "specify either `shard` or `groups`, not both";
            return Err(GatewayError::BadRequest(problem.to_owned()));
        }
        (Some(shard), None) => {
            let range = group_range(map, ShardId(shard))?;
            if range.is_single() {
                return Err(impossible(format!(
                    "shard {shard} is the only shard of its group, and a shard cannot be split"
                )));
            }
            let at = ShardId(range.first + (range.last + 1 - range.first) / 2);
            add_group(map, at);
            return Ok(vec![at]);
        }
        (None, None) if count == shards => {
            return Err(impossible(
                "every group has only one shard, and a shard cannot be split".to_owned(),
            ));
        }
        (None, None) => count + 1,
        (None, Some(groups)) => groups as usize,
    };
    if wanted > shards {
        return Err(impossible(format!(
            "cannot have {wanted} groups: each needs a shard, and the cluster has {shards}"
        )));
    }
    if wanted < count {
        return Err(impossible(format!(
            "cannot have {wanted} groups: the cluster already has {count}, and only a backup and restore merges them"
        )));
    }
    let split = |_| map.next_split().inspect(|at| add_group(map, *at));
    Ok((count..wanted).map_while(split).collect())
}

fn add_group(map: &mut SystemState, at: ShardId) {
    if let Some(parent) = map.assignment_of(at).cloned() {
        map.groups.insert(at, parent);
    }
}

fn impossible(message: String) -> GatewayError {
    GatewayError::Refused(Rejection::new(SPLIT_IMPOSSIBLE, message))
}

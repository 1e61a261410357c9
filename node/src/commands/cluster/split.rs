//! `troupe cluster split`: splits groups of shards. Without `--yes`, it only shows the resulting groups.

use anyhow::{bail, ensure};
use api::{ClusterView, ShardRange, SplitRequest, SplitView};

use crate::arguments::{Output, SplitArguments};
use crate::client::Client;
use crate::output;

pub(super) fn run(arguments: &SplitArguments) -> anyhow::Result<()> {
    let before: ClusterView = Client::new(&arguments.client).get("/cluster")?;
    ensure!(
        !before.groups.is_empty() || before.shards.is_empty(),
        "this node runs an earlier release, in which every shard is already a group of its own"
    );
    let request = SplitRequest {
        shard: arguments.shard,
        groups: arguments.groups,
        dry_run: !arguments.yes,
    };
    // A series of splits can take longer than the usual timeout.
    let client = Client::for_migration(&arguments.client);
    let after: SplitView = client.post("/cluster/split", &request, None)?;
    let changes = changes(&before, &after.groups, arguments.yes);
    if arguments.client.output == Output::Json {
        output::json(&after)?;
    } else {
        for change in &changes {
            output::line(change);
        }
        let verb = match (changes.is_empty(), arguments.yes) {
            (true, _) => "already has",
            (false, true) => "now has",
            (false, false) => "would have",
        };
        let groups = output::count(after.groups.len(), "group");
        output::line(&format!("the cluster {verb} {groups}"));
    }
    if !arguments.yes && !changes.is_empty() {
        bail!(
            "nothing was changed\nhint: add --yes to split; only a backup and restore can merge groups again"
        );
    }
    Ok(())
}

/// Describes each group of `before` that has several parts in `after`.
fn changes(before: &ClusterView, after: &[ShardRange], is_done: bool) -> Vec<String> {
    let verb = if is_done { "split" } else { "would split" };
    let changes = before.groups.iter().filter_map(|group| {
        let old = group.range();
        let parts = after.iter().filter(|part| old.contains(part.first));
        let parts: Vec<String> = parts.map(ShardRange::to_string).collect();
        (parts.len() > 1).then(|| format!("{verb} shards {old} into {}", parts.join(", ")))
    });
    changes.collect()
}

//! `troupe cluster drain` and `undrain`.
//!
//! The cluster itself moves the leaders and replicas. The command only shows progress, so it is safe to interrupt.

use std::fmt::Write as _;
use std::time::{Duration, Instant};

use api::{ClusterView, NodeView};
use indicatif::{ProgressBar, ProgressDrawTarget, ProgressStyle};

use super::names::find;
use crate::arguments::{DrainArguments, NodeNameArguments, Output};
use crate::client::{Client, segment};
use crate::output;

const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// How long another node behind the same address may still show the state before the drain.
const STALE_VIEW_MAX: Duration = Duration::from_secs(10);

/// Starts draining a node and, unless `--no-wait` is set, waits until the node has no leaders or replicas left.
pub(super) fn run(arguments: &DrainArguments) -> anyhow::Result<()> {
    let client = Client::new(&arguments.node.client);
    let path = format!("/cluster/nodes/{}/drain", segment(&arguments.node.node));
    let mut view: ClusterView = client.post(&path, &(), None)?;
    let name = &arguments.node.node;
    if !arguments.no_wait {
        let first = find(&view, name).map_or(0, work);
        let bar = progress(first);
        let mut draining_at = Instant::now();
        while let Some(node) = find(&view, name).filter(|node| !is_drained(&view, node)) {
            if node.state != "live" {
                draining_at = Instant::now();
            }
            anyhow::ensure!(
                draining_at.elapsed() < STALE_VIEW_MAX,
                "{name} is no longer draining"
            );
            bar.set_position(first.saturating_sub(work(node)));
            bar.set_message(format!(
                "{} leaders, {} replicas",
                node.leads, node.replicas
            ));
            std::thread::sleep(POLL_INTERVAL);
            view = client.get("/cluster")?;
        }
        bar.finish_and_clear();
    }
    if arguments.node.client.output == Output::Json {
        return output::json(&view);
    }
    output::lines(&outcome(&view, name, arguments.no_wait));
    Ok(())
}

pub(super) fn undrain(arguments: &NodeNameArguments) -> anyhow::Result<()> {
    let client = Client::new(&arguments.client);
    let path = format!("/cluster/nodes/{}/undrain", segment(&arguments.node));
    let view: ClusterView = client.post(&path, &(), None)?;
    if arguments.client.output == Output::Json {
        return output::json(&view);
    }
    output::line(&format!(
        "{} accepts leaders and replicas again",
        arguments.node
    ));
    Ok(())
}

/// Creates a progress bar for moving `length` leaders or replicas.
pub(super) fn progress(length: u64) -> ProgressBar {
    let style = ProgressStyle::with_template("{bar:30} {pos}/{len} moved; remaining: {msg}")
        .expect("the template is valid");
    let bar = ProgressBar::with_draw_target(Some(length), ProgressDrawTarget::stderr());
    bar.set_style(style);
    bar
}

fn work(node: &NodeView) -> u64 {
    u64::from(node.leads) + u64::from(node.replicas)
}

/// Returns whether draining is over, because the node is empty or no other node is live.
fn is_drained(view: &ClusterView, node: &NodeView) -> bool {
    // A replica that is being added does not count yet, but may still become a voter.
    let adding = [
        format!("add on {}", node.name),
        format!("add on {} ({})", node.name, node.id),
    ];
    let is_receiving = view
        .shards
        .iter()
        .filter_map(|shard| shard.moving.as_ref())
        .any(|it| adding.contains(it));
    (node.leads == 0 && node.replicas == 0 && !is_receiving) || others(view, node) == 0
}

fn others(view: &ClusterView, node: &NodeView) -> usize {
    let others = view.nodes.iter();
    let live = others.filter(|other| other.id != node.id && other.state == "live");
    live.count()
}

fn outcome(view: &ClusterView, name: &str, no_wait: bool) -> String {
    let Some(node) = find(view, name) else {
        return format!("{name} is no longer a member");
    };
    if !is_drained(view, node) && no_wait {
        return format!(
            "{name} is draining: {} leaders and {} replicas remain; `troupe cluster status` shows the progress",
            node.leads, node.replicas
        );
    }
    let left = others(view, node);
    if left == 0 {
        return format!("{name} cannot be drained: no other node is live");
    }
    let mut summary =
        format!("{name} is drained; stop it, then run `troupe cluster remove {name}`");
    if left < view.replicas as usize {
        let _ = write!(
            summary,
            "\nshards have {left} of {} replicas until another node joins or you run `troupe cluster undrain {name}`",
            view.replicas
        );
    }
    summary
}

#[cfg(test)]
mod tests {
    use super::*;

    fn view(live: usize, leads: u32, replicas: u32) -> ClusterView {
        let node = |id: u64, state: &str| NodeView {
            id,
            name: format!("node-{id}"),
            http: String::new(),
            zone: None,
            state: state.to_owned(),
            semantics: [1, 1],
            clock_ahead_ms: None,
            wrong_clock: false,
            leads,
            replicas,
            load: 0,
            problems: Vec::new(),
        };
        let mut nodes = vec![node(1, "draining")];
        nodes.extend((0..live as u64).map(|at| node(at + 2, "live")));
        ClusterView {
            name: "c".to_owned(),
            id: String::new(),
            answered_by: 1,
            waits: None,
            removed: false,
            off_bus: false,
            paused: false,
            semantics: 1,
            upgrade_held: false,
            holds_credentials: false,
            replicas: 3,
            nodes,
            groups: Vec::new(),
            shards: Vec::new(),
            backup: None,
            recover_at: None,
        }
    }

    #[test]
    fn outcome_reports_progress_and_missing_replicas() {
        let summary = |view: &ClusterView| outcome(view, "node-1", true);
        assert!(!summary(&view(3, 0, 0)).contains("until another node joins"));
        assert!(summary(&view(3, 0, 5)).contains("is draining"));
        assert!(summary(&view(2, 1, 5)).contains("is draining"));
        assert!(summary(&view(2, 0, 0)).contains("2 of 3 replicas"));
        assert!(summary(&view(0, 4, 4)).contains("no other node"));
    }
}

//! `troupe cluster compact`: removes deleted data from the state and log files of all nodes, and waits for that.

use std::time::Duration;

use anyhow::ensure;
use api::{CompactionView, NodeCompaction};
use indicatif::{HumanBytes, ProgressBar};

use crate::arguments::{ClientArguments, Output};
use crate::client::Client;
use crate::output;

const ROUTE: &str = "/cluster/compaction";
const POLL_EVERY: Duration = Duration::from_millis(250);

pub(super) fn run(arguments: &ClientArguments) -> anyhow::Result<()> {
    let client = Client::new(arguments);
    let before: CompactionView = client.post(ROUTE, &serde_json::json!({}), None)?;
    let (mut view, spinner) = (before.clone(), ProgressBar::new_spinner());
    while view.nodes.iter().any(|node| node.running) {
        let running = view.nodes.iter().filter(|node| node.running);
        let running = running.map(|node| format!("{} ({})", node.node, size(Some(node))));
        spinner.set_message(format!("compacting {}", Vec::from_iter(running).join(", ")));
        std::thread::sleep(POLL_EVERY);
        view = client.get(ROUTE)?;
        // A node that was unreachable at first has not started.
        for (node, first) in view.nodes.iter_mut().zip(&before.nodes) {
            node.error = first.error.clone().or(node.error.take());
        }
    }
    spinner.finish_and_clear();
    if arguments.output == Output::Json {
        output::json(&view)?;
    } else {
        let rows = view.nodes.iter().map(|node| {
            let first = before.nodes.iter().find(|first| first.node == node.node);
            let result = node.error.clone().unwrap_or_else(|| "complete".to_owned());
            vec![node.node.clone(), size(first), size(Some(node)), result]
        });
        output::table(&["node", "before", "after", "result"], rows);
    }
    ensure!(
        view.nodes.iter().all(|node| node.error.is_none()),
        "deleted data remains on some nodes; run the command again once the cause is gone"
    );
    Ok(())
}

fn size(node: Option<&NodeCompaction>) -> String {
    let bytes = node.and_then(|node| node.bytes);
    bytes.map_or_else(
        || "unknown".to_owned(),
        |bytes| HumanBytes(bytes).to_string(),
    )
}

//! `troupe cluster semantics` and `finalize`: show the semantics versions of the cluster and its nodes, or raise it.

use anyhow::bail;
use api::{ClusterView, NodeView, SemanticsRequest};

use crate::arguments::{ClientArguments, Output, SemanticsArguments};
use crate::client::Client;
use crate::output;

pub(super) fn run(arguments: &SemanticsArguments) -> anyhow::Result<()> {
    let client = Client::new(&arguments.client);
    let view: ClusterView = match arguments.raise {
        Some(to) => client.post("/cluster/semantics", &SemanticsRequest { to }, None)?,
        None => client.get("/cluster")?,
    };
    if arguments.client.output == Output::Json {
        return output::json(&view);
    }
    output::lines(&format!("semantics version {} is active\n", view.semantics));
    let supported = |node: &NodeView| match node.semantics {
        [oldest, latest] if oldest == latest => latest.to_string(),
        [oldest, latest] => format!("{oldest} to {latest}"),
    };
    let rows = view
        .nodes
        .iter()
        .map(|node| vec![node.name.clone(), supported(node)]);
    output::table(&["node", "supports"], rows);
    let common = view.nodes.iter().map(|node| node.semantics[1]).min();
    if let Some(hold) = Hold::of(&view) {
        output::lines(&format!("\n{}; {}", hold.state, hold.next_step));
    } else if let Some(common) = common.filter(|common| *common > view.semantics) {
        output::lines(&format!(
            "\nall nodes support version {common}; activate it with `troupe cluster semantics --raise {common}`"
        ));
    }
    Ok(())
}

/// Activates the newest version that any node supports, which fails unless all do.
pub(super) fn finalize(arguments: &ClientArguments) -> anyhow::Result<()> {
    let client = Client::new(arguments);
    let before: ClusterView = client.get("/cluster")?;
    let supported = before.nodes.iter().map(|node| node.semantics[1]);
    let to = supported.max().unwrap_or(before.semantics);
    if to == before.semantics && to < vm::semantics::LATEST.number() {
        bail!(
            "the contacted node runs an earlier release, which supports semantics version {to} at most; upgrade all \
             nodes first"
        );
    }
    let view: ClusterView = client.post("/cluster/semantics", &SemanticsRequest { to }, None)?;
    if arguments.output == Output::Json {
        return output::json(&view);
    }
    if to == before.semantics {
        output::line(&format!("semantics version {to} is already active"));
    } else {
        output::line(&format!(
            "the upgrade is final: semantics version {to} is active"
        ));
    }
    Ok(())
}

/// The description of a held upgrade.
pub(super) struct Hold {
    pub(super) state: String,
    pub(super) next_step: String,
}

impl Hold {
    pub(super) fn of(view: &ClusterView) -> Option<Hold> {
        if !view.upgrade_held {
            return None;
        }
        let is_earlier = |node: &&NodeView| node.semantics[1] <= view.semantics;
        let earlier = view.nodes.iter().filter(is_earlier);
        let earlier: Vec<&str> = earlier.map(|node| node.name.as_str()).collect();
        let first = if earlier.is_empty() {
            "to make it permanent,".to_owned()
        } else {
            format!("upgrade {}, then", earlier.join(", "))
        };
        Some(Hold {
            state: format!(
                "the upgrade is held at semantics version {} and can be rolled back",
                view.semantics
            ),
            next_step: format!("{first} run `troupe cluster finalize`"),
        })
    }
}

//! `troupe cluster confirm-clocks`: makes the cluster follow a jump of its machines' clocks, after a preview.

use api::{ClusterView, NodeView};

use crate::arguments::{ClientArguments, Output};
use crate::client::Client;
use crate::output;

pub(super) fn run(is_confirmed: bool, arguments: &ClientArguments) -> anyhow::Result<()> {
    let client = Client::new(arguments);
    let view: ClusterView = if is_confirmed {
        client.post("/cluster/confirm-clocks", &(), None)?
    } else {
        client.get("/cluster")?
    };
    if arguments.output == Output::Json {
        return output::json(&view);
    }
    if is_confirmed {
        output::line(
            "the cluster now follows the clocks of most nodes, unless its time is ahead of them: that cannot go back",
        );
        return Ok(());
    }
    let row = |node: &NodeView| {
        let ahead = node.clock_ahead_ms.map(|ms| format!("{:+} s", ms / 1_000));
        vec![node.name.clone(), ahead.unwrap_or_else(|| "-".to_owned())]
    };
    output::table(&["node", "clock"], view.nodes.iter().map(row));
    output::lines(
        "\nwith --yes, the cluster follows most of these clocks; a jump ahead fires every timer up to that time, \
         and cannot be undone",
    );
    Ok(())
}

//! `troupe cluster remove`: removes a node from the cluster. Fails if the node is running or still has replicas.

use api::ClusterView;

use crate::arguments::{NodeNameArguments, Output};
use crate::client::{Client, segment};
use crate::output;

pub(super) fn run(arguments: &NodeNameArguments) -> anyhow::Result<()> {
    let client = Client::new(&arguments.client);
    let path = format!("/cluster/nodes/{}", segment(&arguments.node));
    let view: ClusterView = client.delete(&path)?;
    if arguments.client.output == Output::Json {
        return output::json(&view);
    }
    output::line(&format!(
        "removed {}; {} nodes remain",
        arguments.node,
        view.nodes.len()
    ));
    Ok(())
}

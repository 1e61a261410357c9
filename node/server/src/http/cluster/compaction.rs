//! `/v1/cluster/compaction`: removes deleted data from the state and log files of all nodes.

use api::{CompactionView, NodeCompaction};
use axum::Json;
use axum::extract::State;
use futures::future::join_all;

use crate::gateway::GatewayError;
use crate::http::Context;

/// `POST /v1/cluster/compaction`
pub(in crate::http) async fn start(
    State(context): State<Context>,
) -> Result<Json<CompactionView>, GatewayError> {
    view(&context, true).await
}

/// `GET /v1/cluster/compaction`
pub(in crate::http) async fn status(
    State(context): State<Context>,
) -> Result<Json<CompactionView>, GatewayError> {
    view(&context, false).await
}

async fn view(context: &Context, start: bool) -> Result<Json<CompactionView>, GatewayError> {
    let gateway = context.gateway()?;
    let system = gateway.system();
    let members = Vec::from_iter(system.members.values());
    let mut requests = Vec::new();
    for member in &members {
        requests.push(gateway.groups().compaction(member.id.0, start));
    }
    let results = members.iter().zip(join_all(requests).await);
    let mut nodes = Vec::from_iter(results.map(|(member, result)| NodeCompaction {
        node: member.name.clone(),
        running: result.as_ref().is_ok_and(|state| state.is_running),
        bytes: result.as_ref().ok().map(|state| state.disk_bytes),
        error: match result {
            Ok(state) => state.problem.filter(|_| !state.is_running),
            Err(error) => Some(format!("the node does not respond: {error}")),
        },
    }));
    nodes.sort_by(|one, other| one.node.cmp(&other.node));
    Ok(Json(CompactionView { nodes }))
}

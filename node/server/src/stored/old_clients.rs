//! Reads the deploy requests of released versions of `troupe`, which can outlast the upgrade of a cluster.

use api::DeployRequest;
use serde_json::{Map, Value};

/// It made a release without editions reject the request, and selected nothing.
const RETIRED_FIELD: &str = "requires_edition";

/// Returns the request if it has the retired field, and is otherwise valid.
pub(crate) fn deploy_request(mut fields: Map<String, Value>) -> Option<DeployRequest> {
    fields.remove(RETIRED_FIELD)?;
    serde_json::from_value(Value::Object(fields)).ok()
}

//! The query for the names of the calls that the turns of a story have made. It requires semantics version 6.

use cluster::query;
use cluster::record::{CallRecord, Fact, RecordedRequest};
use serde::{Deserialize, Serialize};
use transport::{Address, MessageId};

use crate::telemetry::names;

/// Queries the calls of these steps of history.
#[derive(Debug, Serialize, Deserialize)]
pub struct StoryCalls(pub Vec<(Address, u64)>);

/// The span names of a request and of the step that made it.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct CallNames {
    /// The request.
    pub name: String,
    /// The step or undo.
    pub within: Option<String>,
}

fn names_of(call: &CallRecord) -> CallNames {
    let target = call.target.split('/').next().unwrap_or_default();
    let method = call.request.method();
    let name = match (target, &call.request) {
        (_, RecordedRequest::Child(_)) => target.to_owned(),
        ("Http", _) => {
            let method = method.as_deref().and_then(|it| Some(it.split_once(' ')?.0));
            names::http_method(method).unwrap_or("HTTP").to_owned()
        }
        _ => names::handler(target, method.as_deref()),
    };
    let within = names::step(call.context.step.as_deref(), call.context.is_undo);
    CallNames { name, within }
}

query!(StoryCalls -> Vec<(MessageId, CallNames)>, tags(190, 190), |this, _, reader| {
    let mut calls = Vec::new();
    for (instance, step) in &this.0 {
        let steps = query::history(reader, instance, *step, 1)?;
        let facts = steps.iter().flat_map(|(_, step)| &step.details.facts);
        calls.extend(facts.filter_map(|fact| match fact {
            Fact::Call(call) => Some((call.message, names_of(call))),
            _ => None,
        }));
    }
    Ok(calls)
});

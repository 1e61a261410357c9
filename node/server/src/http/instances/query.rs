//! `GET /v1/workers/{name}/{key}/query/{query}?args=[…]`: calls a function of the worker's `query` option on an
//! instance's state, or a getter of its class.
//!
//! A query changes nothing and is not logged. For an ended instance it uses the final state, which a deleted actor lacks.

use api::{JsonText, QueryResultView};
use axum::Json;
use axum::extract::State;
use cluster::engine::script;
use cluster::outcome::Rejection;
use serde::Deserialize;
use vm::{Data, Program};

use super::{ConsistencyName, instance_address};
use crate::gateway::{Consistency, GatewayError};
use crate::http::Context;
use crate::http::request::{Parameters, PathParameters, message};

/// `?args=[…]&consistency=`
#[derive(Debug, Default, Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
pub(in crate::http) struct QueryParameters {
    /// The query's arguments as a JSON array.
    #[serde(default)]
    args: Option<String>,
    /// How current the result must be (default `linearisable`).
    #[serde(default)]
    #[param(inline)]
    consistency: ConsistencyName,
}

pub(in crate::http) async fn run(
    State(context): State<Context>,
    path: PathParameters,
    Parameters(parameters): Parameters<QueryParameters>,
) -> Result<Json<QueryResultView>, GatewayError> {
    let arguments = match &parameters.args {
        Some(text) => message(text, &context)?,
        None => Data::default(),
    };
    if parameters.args.is_some() && arguments.as_array().is_none() {
        let why = "`args` must be a JSON array, such as ?args=[5]";
        return Err(GatewayError::BadRequest(why.to_owned()));
    }
    let address = instance_address(&context, &path).await?;
    let gateway = context.gateway()?;
    let consistency: Consistency = parameters.consistency.into();
    let is_linearisable = consistency == Consistency::Linearisable;
    let instance = (gateway.shard_of(&address)?, address.clone());
    let (program, cached, snapshot) =
        match gateway.groups().large_run(instance, is_linearisable).await {
            Some((program, run)) => (program, Some(run), None),
            None => match gateway.instance(&address, consistency).await? {
                Some(shown) => (shown.view.program, None, shown.view.snapshot),
                None => return Err(gateway.unknown_instance(&address).await),
            },
        };
    let program = gateway.program(program, &address).await?;
    let mut limits = gateway.limits().clone();
    limits.time_zones.clone_from(&gateway.system().time_zones);
    let query = path.get("query").to_owned();
    let computed = tokio::task::spawn_blocking(move || {
        let arguments = arguments.as_array().unwrap_or_default();
        let target = (address.name(), query.as_str());
        let result = match cached.or_else(|| script::run(&program, &snapshot?).ok()) {
            Some(run) if run.is_deleted() => {
                let message = format!("{address} has deleted itself; a message creates it again");
                return Err(GatewayError::Refused(Rejection::new(
                    cluster::codes::UNKNOWN_INSTANCE,
                    message,
                )));
            }
            Some(run) => run.query(&program, &query, arguments, &limits),
            None => program.query(target, Data::Undefined, arguments, &limits),
        };
        result.ok_or_else(|| unknown(&program, target))
    });
    let computed = computed.await.map_err(|error| GatewayError::Unavailable {
        detail: format!("internal error in the query: {error}"),
        unknown: false,
    })?;
    let value = computed?.map_err(|error| GatewayError::QueryFailed(error.to_string()))?;
    let is_defined = !matches!(value, Data::Undefined);
    Ok(Json(QueryResultView {
        value: is_defined.then(|| JsonText::of(value.to_json())),
    }))
}

fn unknown(program: &Program, (worker, query): (&str, &str)) -> GatewayError {
    let known = program.queries(worker);
    let has = if known.is_empty() {
        "define one with the `query` option of `act`, or as a getter of a class".to_owned()
    } else {
        format!("available queries: {}", known.join(", "))
    };
    GatewayError::NotFound(format!("`{worker}` has no query `{query}`; {has}"))
}

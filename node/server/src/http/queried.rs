//! `GET /v1/workers/{name}/{key}/query/{query}?args=[…]`: calls a function of the worker's `query` option on an
//! instance's state.
//!
//! A query changes nothing and is not logged. For an ended instance it uses the final state.

use api::{JsonText, QueriedView};
use axum::Json;
use axum::extract::State;
use serde::Deserialize;
use vm::{Data, Program};

use super::instances::{ConsistencyName, instance_address};
use super::request::{Parameters, Place, message};
use super::{Context, views};
use crate::door::DoorError;

/// `?args=[…]&consistency=`
#[derive(Debug, Default, Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
pub(super) struct QueriedParameters {
    /// The query's arguments as a JSON array.
    #[serde(default)]
    args: Option<String>,
    /// How current the result must be (default `linearisable`).
    #[serde(default)]
    #[param(inline)]
    consistency: ConsistencyName,
}

/// Runs the query and returns its value.
pub(super) async fn ask(
    State(context): State<Context>,
    place: Place,
    Parameters(parameters): Parameters<QueriedParameters>,
) -> Result<Json<QueriedView>, DoorError> {
    let asked = match &parameters.args {
        Some(text) => message(text, &context)?,
        None => Data::default(),
    };
    if parameters.args.is_some() && asked.as_array().is_none() {
        let why = "`args` must be a JSON array, such as ?args=[5]";
        return Err(DoorError::BadRequest(why.to_owned()));
    }
    let address = instance_address(&context, &place).await?;
    let door = context.door()?;
    let consistency = parameters.consistency.into();
    let Some(shown) = door.instance(&address, consistency).await? else {
        return Err(door.unknown_instance(&address).await);
    };
    let state = shown.state.first().map(views::data).transpose()?;
    let program = door.program(shown.view.program, &address).await?;
    let limits = door.limits().clone();
    let query = place.get("query").to_owned();
    let computed = tokio::task::spawn_blocking(move || {
        let asked = asked.as_array().unwrap_or_default();
        let about = (address.name(), query.as_str());
        let said = program.query(about, state.unwrap_or_default(), asked, &limits);
        said.ok_or_else(|| unknown(&program, about))
    });
    let computed = computed.await.map_err(|error| DoorError::Unavailable {
        detail: format!("internal error in the query: {error}"),
        unknown: false,
    })?;
    let value = computed?.map_err(|error| DoorError::QueryFailed(error.to_string()))?;
    let is_said = !matches!(value, Data::Undefined);
    Ok(Json(QueriedView {
        value: is_said.then(|| JsonText::of(value.to_json())),
    }))
}

fn unknown(program: &Program, (worker, query): (&str, &str)) -> DoorError {
    let known = program.queries(worker);
    let has = match known.is_empty() {
        true => "define one with the `query` option of `act`".to_owned(),
        false => format!("available queries: {}", known.join(", ")),
    };
    DoorError::NotFound(format!("`{worker}` has no query `{query}`; {has}"))
}

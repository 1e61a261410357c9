//! The routes behind `troupe debug`: `…/steps/{when}` traces one step, and `…/search` finds a step by an expression.

use api::{CommandView, FoundView, JsonText, SentView, StepView, TurnView};
use axum::Json;
use axum::extract::State;
use sandbox::recording::Inside;
use serde::Deserialize;
use vm::Data;

use super::instances::instance_address;
use super::request::{Parameters, Place};
use super::views::line;
use super::{Context, views};
use crate::door::{DoorError, Find, Found, Lens, Moment};

/// The maximum total size of the intermediate states in a turn trace.
const INSIDE_BYTES: usize = 1 << 20;

/// `GET …/steps/{when}`
pub(super) async fn show(
    State(context): State<Context>,
    place: Place,
) -> Result<Json<StepView>, DoorError> {
    let address = instance_address(&context, &place).await?;
    let door = context.door()?;
    let when: Moment = place.get("when").parse().map_err(DoorError::BadRequest)?;
    let step = door.step_at(&address, when).await?;
    let last = door.step_at(&address, Moment::Back(0)).await?;
    let (record, inside) = door.inside(&address, step).await?;
    Ok(Json(StepView {
        instance: address.to_string(),
        event: views::event(step, &record)?,
        last,
        turn: inside.as_ref().map(turn),
    }))
}

/// `?find=&show=&from=&to=`
#[derive(Debug, Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
pub(super) struct SearchParameters {
    /// The step to search for.
    #[param(inline)]
    find: Find,
    /// The expression to evaluate on each state.
    show: String,
    /// The first point in history to search.
    from: Option<String>,
    /// The last point in history to search.
    to: Option<String>,
}

/// `GET …/search`
pub(super) async fn search(
    State(context): State<Context>,
    place: Place,
    Parameters(parameters): Parameters<SearchParameters>,
) -> Result<Json<FoundView>, DoorError> {
    let address = instance_address(&context, &place).await?;
    let door = context.door()?;
    let lens = Lens::new(&parameters.show)?;
    let step = async |text: &Option<String>, other: Moment| {
        let moment = text.as_deref().map_or(Ok(other), str::parse);
        door.step_at(&address, moment.map_err(DoorError::BadRequest)?)
            .await
    };
    let first = step(&parameters.from, Moment::Step(1)).await?;
    let last = step(&parameters.to, Moment::Back(0)).await?;
    let found = door
        .find(&address, &lens, parameters.find, (first, last))
        .await?;
    let (step, next) = match found {
        Found::Step(step) => (Some(step), None),
        Found::Nothing => (None, None),
        Found::GoOn(next) => (None, Some(next)),
    };
    Ok(Json(FoundView { step, next }))
}

fn turn(inside: &Inside) -> TurnView {
    let commands = commands(inside);
    let sent = inside.sent.iter().map(|sent| SentView {
        kind: sent.kind.clone(),
        to: sent.to.clone(),
        message: JsonText::of(sent.message.data().unwrap_or_default().to_json()),
        line: sent.line.clone(),
    });
    TurnView {
        began_at: inside.began_at.as_ref().map(line),
        before: texts(&inside.before),
        after: texts(&inside.after),
        commands,
        sent: sent.collect(),
        waits_at: inside.waits_at.as_ref().map(line),
    }
}

/// Returns the executed commands, merged by line, with their resulting states up to the size limit.
fn commands(inside: &Inside) -> Vec<CommandView> {
    let (mut left, mut before) = (INSIDE_BYTES, &inside.before);
    let mut commands: Vec<CommandView> = Vec::new();
    for (at, states) in &inside.commands {
        let state = (states != before).then(|| texts(states));
        let bytes = state.iter().flatten().map(|text| text.as_str().len());
        let bytes: usize = bytes.sum();
        let state = state.filter(|_| bytes <= left);
        (left, before) = (left.saturating_sub(bytes), states);
        match commands.last_mut() {
            Some(last) if (&last.at.file, last.at.line) == (&at.file, at.line) => {
                last.state = state.or(last.state.take());
            }
            _ => commands.push(CommandView {
                at: line(at),
                state,
            }),
        }
    }
    commands
}

fn texts(states: &[Data]) -> Vec<JsonText> {
    states
        .iter()
        .map(|data| JsonText::of(data.to_json()))
        .collect()
}

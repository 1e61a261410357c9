//! The routes behind `troupe debug`: `…/steps/{when}` traces one step, and `…/search` finds a step by an expression.

use api::{CommandView, JsonText, SentView, StepSearchView, StepView, TurnView};
use axum::Json;
use axum::extract::State;
use cluster::record::HistoryRecord;
use sandbox::recording::StepTrace;
use serde::Deserialize;
use vm::Data;

use crate::gateway::{GatewayError, StateExpression};
use crate::http::instances::instance_address;
use crate::http::request::{Parameters, PathParameters};
use crate::http::views::line;
use crate::http::{Context, views};
use crate::inspection::{HistoryPoint, SearchMode, SearchResult};

/// The maximum total size of the intermediate states in a turn trace.
const TRACE_BYTES_MAX: usize = 1 << 20;

/// `?show=&command=`
#[derive(Debug, Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
pub(in crate::http) struct StepParameters {
    /// A function `(s, w) => …` to evaluate after the step. The variables of an async or class worker are in its scope.
    show: Option<String>,
    /// For an async or class worker: evaluate `show` before this entry of `commands`, counted from 0.
    command: Option<usize>,
}

/// `GET …/steps/{when}`
pub(in crate::http) async fn show(
    State(context): State<Context>,
    path: PathParameters,
    Parameters(parameters): Parameters<StepParameters>,
) -> Result<Json<StepView>, GatewayError> {
    let address = instance_address(&context, &path).await?;
    let when: HistoryPoint = path.get("when").parse().map_err(GatewayError::BadRequest)?;
    let step = context.inspection()?.step_at(&address, when).await?;
    let last = context
        .inspection()?
        .step_at(&address, HistoryPoint::Back(0))
        .await?;
    let (record, trace) = context
        .inspection()?
        .trace_step(&address, step, parameters.command)
        .await?;
    let (program, trace) = trace.unzip();
    let result = match (&parameters.show, &trace) {
        (Some(show), Some(trace)) => {
            Some(evaluate(show, trace, parameters.command, step, &record)?)
        }
        _ => None,
    };
    let view = StepView {
        instance: address.to_string(),
        event: views::event(step, &record)?,
        last,
        program: program.map(|program| program.to_string()),
        turn: trace.as_ref().map(turn),
        threw: result.clone().and_then(Result::err),
        value: result
            .and_then(Result::ok)
            .map(|value| JsonText::of(value.to_json())),
    };
    let mut tokens = context.inspection()?.issued_tokens(&address).await?;
    tokens.add_step(&record);
    for sent in view.turn.iter().flat_map(|turn| &turn.sent) {
        tokens.add_request(sent.message.as_str());
    }
    tokens.hide(view).map(Json)
}

/// Evaluates an expression after a step, or before one of its statements. The inner error is what the expression threw.
fn evaluate(
    show: &str,
    trace: &StepTrace,
    statement: Option<usize>,
    step: u64,
    record: &HistoryRecord,
) -> Result<Result<Data, String>, GatewayError> {
    let states = match statement {
        None => &trace.after,
        Some(at) if trace.stacks.is_none() || at >= trace.commands.len() => {
            let detail = format!(
                "step {step} has no statement {at}; `command` counts the `commands` of an async or class worker from 0"
            );
            return Err(GatewayError::BadRequest(detail));
        }
        Some(at) => trace.commands[..at]
            .last()
            .map_or(&trace.before, |(_, states)| states),
    };
    let expression = StateExpression::with_variables(show, &trace.variables)?;
    Ok(expression.eval_with_variables(states, &trace.variables, step, record))
}

/// `?find=&show=&from=&to=`
#[derive(Debug, Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
pub(in crate::http) struct SearchParameters {
    /// The step to search for.
    #[param(inline)]
    find: SearchMode,
    /// The expression to evaluate on each state.
    show: String,
    /// The first point in history to search.
    from: Option<String>,
    /// The last point in history to search.
    to: Option<String>,
}

/// `GET …/search`
pub(in crate::http) async fn search(
    State(context): State<Context>,
    path: PathParameters,
    Parameters(parameters): Parameters<SearchParameters>,
) -> Result<Json<StepSearchView>, GatewayError> {
    let address = instance_address(&context, &path).await?;
    let expression = StateExpression::new(&parameters.show)?;
    let step = async |text: &Option<String>, other: HistoryPoint| {
        let moment = text.as_deref().map_or(Ok(other), str::parse);
        context
            .inspection()?
            .step_at(&address, moment.map_err(GatewayError::BadRequest)?)
            .await
    };
    let first = step(&parameters.from, HistoryPoint::Step(1)).await?;
    let last = step(&parameters.to, HistoryPoint::Back(0)).await?;
    let found = context
        .inspection()?
        .find(&address, &expression, parameters.find, (first, last))
        .await?;
    let (step, next) = match found {
        SearchResult::Step(step) => (Some(step), None),
        SearchResult::NotFound => (None, None),
        SearchResult::ResumeAt(next) => (None, Some(next)),
    };
    Ok(Json(StepSearchView { step, next }))
}

fn turn(trace: &StepTrace) -> TurnView {
    let commands = commands(trace);
    let sent = trace.sent.iter().map(|sent| SentView {
        kind: sent.kind.clone(),
        to: sent.to.clone(),
        message: JsonText::of(sent.message.data().unwrap_or_default().to_json()),
        line: sent.line.clone(),
    });
    TurnView {
        began_at: trace.started_at.as_ref().map(line),
        before: texts(&trace.before),
        after: texts(&trace.after),
        commands,
        sent: sent.collect(),
        waits_at: trace.waits_at.as_ref().map(line),
        stacks: trace.stacks.as_deref().map(views::stacks),
    }
}

/// Returns the executed commands, merged by line unless they are statements, with their resulting states up to the size limit.
fn commands(trace: &StepTrace) -> Vec<CommandView> {
    let (mut left, mut before) = (TRACE_BYTES_MAX, &trace.before);
    let mut commands: Vec<CommandView> = Vec::new();
    for (at, states) in &trace.commands {
        let state = (states != before).then(|| texts(states));
        let bytes = state.iter().flatten().map(|text| text.as_str().len());
        let bytes: usize = bytes.sum();
        let state = state.filter(|_| bytes <= left);
        (left, before) = (left.saturating_sub(bytes), states);
        match commands.last_mut() {
            Some(last)
                if trace.stacks.is_none()
                    && (&last.at.file, last.at.line) == (&at.file, at.line) =>
            {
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

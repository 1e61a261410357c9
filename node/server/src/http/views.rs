//! Converts stored records to the types of the HTTP API.

use api::{
    AttemptView, HandlerErrorView, HistoryEvent, InstanceSummary, InstanceView, JsonText, LineView,
    OpenWaitView, OutboxMessage, ReactiveView, SourceView, StoryMessage, UnresolvedView,
};
use cluster::query::InstanceView as Instance;
use cluster::record::{
    DisplayStatus, Fact, Failure, HistoryRecord, MessageFate, OutputRecord, TurnInput, shown_status,
};
use sandbox::recording::SourceLine;
use transport::{Incarnation, ShardId};
use vm::Data;
use vm::text::Text;
use vm::waiting::WaitState;

use crate::gateway::outcomes::{data, failure, turn_outcome, value};
use crate::gateway::queries::ListRow;
use crate::gateway::{DecodedInstance, GatewayError, MessageInfo};
use crate::inspection::{InstanceDetails, Relations, call_records};

fn key(address: &transport::Address) -> String {
    address.key().unwrap_or("default").to_owned()
}

/// Returns the public status of an instance.
pub(super) fn status(instance: &Instance) -> String {
    shown_status(instance.display_status().as_str(), instance.error.as_ref()).to_owned()
}

/// Builds the detailed view of an instance.
pub fn instance(
    shown: &DecodedInstance,
    details: InstanceDetails,
    shard: ShardId,
    node: Option<String>,
) -> Result<InstanceView, GatewayError> {
    let (instance, state) = (&shown.view, &shown.state);
    let computed = shown.computed.as_ref().map(data).transpose()?;
    let computed = computed.map(|shown| reactive(&instance.address, &shown));
    Ok(InstanceView {
        present_name: None,
        name: instance.address.name().to_owned(),
        key: key(&instance.address),
        run: instance.run.to_string(),
        status: status(instance),
        step: instance.step,
        state: state.iter().map(value).collect::<Result<_, _>>()?,
        mailbox: instance.mailbox,
        deadlock: None,
        wait_state: details.waiting.map(|it| it.state.as_str().to_owned()),
        model: details.model,
        survives_cancel: details.survives_cancel,
        stored: details.stored,
        is_class: details.is_class,
        program: instance.program.to_string(),
        shard: shard.0,
        node,
        result: instance.result.as_ref().map(value).transpose()?,
        error: instance.error.as_ref().map(failure),
        state_names: if details.state_names.iter().any(Option::is_some) {
            details.state_names
        } else {
            Vec::new()
        },
        undoes: details.undoes,
        unresolved: details.unresolved.iter().map(unresolved).collect(),
        labels: details.labels.labels,
        labels_error: details.labels.error,
        waits_at: details.waits_at.as_ref().map(line),
        waits_until_ms: details.waits_until_ms,
        waits_for: details.waits_for,
        calls: details.calls,
        computed,
        remarks: remarks(shown)?,
        stacks: stacks(&details.stacks),
        size: details.size,
        started_ms: instance.started_ms,
        ended_ms: instance.ended_ms,
        history_first: instance.history_first,
        parent: None,
        children: Vec::new(),
        undos: Vec::new(),
        waits: Vec::new(),
        can_continue: None,
        is_worker_paused: false,
    })
}

/// Adds the fields that `?details=true` requests.
pub(super) fn add_relations(view: &mut InstanceView, mut relations: Relations) {
    let wait = |wait: vm::WaitSummary| OpenWaitView {
        waits_for: wait.waits_for,
        at: wait.at.as_ref().map(location),
        until_ms: wait.until_ms,
    };
    view.parent = relations.parent.map(|parent| parent.to_string());
    view.children = relations.children.iter().map(ToString::to_string).collect();
    view.undos = relations.undos;
    view.can_continue = relations.resume.can_continue;
    view.is_worker_paused = relations.resume.is_worker_paused;
    view.waits = relations.waits.into_iter().map(wait).collect();
    for call in &mut view.calls {
        call.request = relations.requests.remove(&call.id);
    }
}

fn location(call: &vm::WaitingCall) -> LineView {
    LineView {
        file: call.file.clone(),
        line: call.position.line,
        column: call.position.column,
        text: call.text.clone(),
    }
}

pub(super) fn stacks(stacks: &[vm::WaitingStack]) -> Vec<api::StackView> {
    let frame = |frame: &vm::WaitingCall| api::FrameView {
        function: frame.function.clone(),
        at: location(frame),
    };
    let stack = |stack: &vm::WaitingStack| api::StackView {
        waits_for: stack.waits_for.clone(),
        until_ms: stack.until_ms,
        caller: stack.caller.clone(),
        frames: stack.calls.iter().map(frame).collect(),
    };
    stacks.iter().map(stack).collect()
}

pub(super) fn unresolved(entry: &vm::Unresolved) -> UnresolvedView {
    UnresolvedView {
        kind: entry.kind.as_str().to_owned(),
        at: entry.at.clone(),
        count: entry.count,
        message: entry.to_string(),
    }
}

pub(super) fn line(at: &SourceLine) -> LineView {
    LineView {
        file: at.file.clone(),
        line: at.line,
        column: at.column,
        text: at.text.clone(),
    }
}

/// Converts the result of a reactive function.
pub fn reactive(source: &transport::Address, shown: &Data) -> ReactiveView {
    let json_of = |name| defined_property(shown, name).map(|data| JsonText::of(data.to_json()));
    let sources = shown.property("sources").and_then(Data::as_array);
    ReactiveView {
        name: source.name().to_owned(),
        key: key(source),
        value: json_of("value"),
        error: json_of("error"),
        sources: sources.into_iter().flatten().map(source_view).collect(),
    }
}

/// Returns a property unless it is missing or `undefined`.
pub(super) fn defined_property<'a>(shown: &'a Data, name: &str) -> Option<&'a Data> {
    let found = shown.property(name);
    found.filter(|value| !matches!(value, Data::Undefined))
}

fn source_view(source: &Data) -> SourceView {
    let name = source.property("source").and_then(Data::as_text);
    SourceView {
        source: name.map(Text::to_string_lossy).unwrap_or_default(),
        version: match source.property("version") {
            Some(Data::Number(version)) => Some(*version as u64),
            _ => None,
        },
    }
}

/// Lists the values in the state and result that JSON cannot represent.
fn remarks(shown: &DecodedInstance) -> Result<Vec<String>, GatewayError> {
    let mut remarks = Vec::new();
    let states = shown.state.iter().map(|body| ("state", body));
    let result = shown.view.result.iter().map(|body| ("result", body));
    for (name, body) in states.chain(result) {
        super::non_finite::collect(&data(body)?, name, &mut remarks);
    }
    Ok(remarks)
}

/// Builds the list entry of an instance.
pub fn summary(row: ListRow, shard: ShardId, present_name: Option<String>) -> InstanceSummary {
    let instance = &row.view;
    InstanceSummary {
        present_name,
        name: instance.address.name().to_owned(),
        key: key(&instance.address),
        status: status(instance),
        step: instance.step,
        shard: shard.0,
        started_ms: instance.started_ms,
        ended_ms: instance.ended_ms,
        program: instance.program.to_string(),
        error: instance.error.as_ref().map(failure),
        waits_at: row.waits_at.as_ref().map(line),
        wait_state: row.waits.state.map(|it| it.as_str().to_owned()),
        waiting_for: waiting_for(&row).map(str::to_owned),
        labels: row.labels,
    }
}

fn waiting_for(row: &ListRow) -> Option<&str> {
    let in_general = |state: WaitState| match state {
        WaitState::Idle => "a message",
        WaitState::Sleeping => "a timer",
        WaitState::Calling | WaitState::Deadlocked => "a reply",
        WaitState::Queued => "a slot of its `limit`",
        WaitState::Retrying => "its next attempt",
    };
    match row.view.display_status() {
        DisplayStatus::Waiting => row
            .waits
            .text
            .as_deref()
            .or(row.waits.state.map(in_general)),
        DisplayStatus::Paused | DisplayStatus::Suspended => Some("an operator"),
        DisplayStatus::BackingOff => Some("the end of its backoff"),
        DisplayStatus::Completed | DisplayStatus::Failed | DisplayStatus::Killed => None,
    }
}

/// Converts a history step.
pub fn event(step: u64, record: &HistoryRecord) -> Result<HistoryEvent, GatewayError> {
    let (input, from, message) = describe_input(record)?;
    let (mut outcome, error): (&str, _) = turn_outcome(&record.outcome);
    let mut attempt = None;
    if let TurnInput::Attempt { note, .. } = &record.input {
        let (error, retry_ms) = cluster::parse_attempt_note(note);
        attempt = Some(AttemptView {
            error: error.to_owned(),
            retry_ms,
        });
        outcome = note;
    }
    let trace = Some(&record.stamp.trace).filter(|trace| trace.is_sampled());
    let mut notes = record.console.clone();
    notes.extend(error.map(error_line));
    let versions = &record.details.semantics;
    let mut event = HistoryEvent {
        step,
        run: record.run.to_string(),
        at_ms: record.time_ms,
        input: input.to_owned(),
        id: Some(record.stamp.id.to_string()),
        from: from.map(ToString::to_string),
        message: message.filter(|message| message.as_str() != "null"),
        outcome: outcome.to_owned(),
        notes,
        effects_hash: transport::hex(&record.effects_hash),
        trace: trace.map(|trace| transport::hex(&trace.trace_id)),
        call: call_records::answered_call(record),
        calls: Vec::new(),
        abandoned: Vec::new(),
        handler_errors: Vec::new(),
        semantics: (versions.start() == versions.end()).then_some(versions.end().number()),
        attempt,
        error: error.map(failure),
    };
    add_facts(&mut event, record);
    Ok(event)
}

fn add_facts(event: &mut HistoryEvent, record: &HistoryRecord) {
    for fact in &record.details.facts {
        match fact {
            Fact::Call(call) => event.calls.push(call_records::request_view(record, call)),
            Fact::Abandoned(number) => event.abandoned.push(call_records::id_in(record, *number)),
            Fact::HandlerFailed(failed) => {
                event.notes.push(format!(
                    "handler `{}` failed: {}",
                    failed.handler,
                    error_line(&failed.error)
                ));
                event.handler_errors.push(HandlerErrorView {
                    handler: failed.handler.clone(),
                    error: failure(&failed.error),
                    is_dead_letter: failed.is_dead_letter,
                });
            }
            Fact::Truncated => event
                .notes
                .push("further calls of this step were not recorded".to_owned()),
            Fact::Checkpoint | Fact::Table(_) => {}
        }
    }
}

fn error_line(error: &Failure) -> String {
    let location = error
        .stack
        .first()
        .map(|at| format!(" at {}:{}:{}", at.file, at.line, at.column));
    format!(
        "[{}] {}{}",
        error.code,
        error.message,
        location.unwrap_or_default()
    )
}

/// The names of the kinds of input.
pub(super) const INPUTS: [&str; 12] = [
    "start", "restart", "message", "reply", "timer", "idle", "kill", "cancel", "value", "progress",
    "attempt", "moved",
];

/// The kind, sender and body of an input.
type Input<'a> = (
    &'static str,
    Option<&'a transport::Address>,
    Option<JsonText>,
);

pub(super) fn describe_input(record: &HistoryRecord) -> Result<Input<'_>, GatewayError> {
    Ok(match &record.input {
        TurnInput::Start { config, .. } => ("start", None, Some(value(config)?)),
        TurnInput::Restart { states, .. } => {
            let states = states.iter().flatten();
            let states =
                states.filter(|state| state.name.as_deref() != Some(vm::KeptState::DETAILS));
            let states = states.map(|state| value(&state.value));
            let states = states.collect::<Result<Vec<JsonText>, _>>()?;
            ("restart", None, Some(JsonText::list(&states)))
        }
        TurnInput::Message { from, body, .. } => ("message", from.as_ref(), Some(value(body)?)),
        TurnInput::Reply { from, body, .. } => ("reply", from.as_ref(), Some(value(body)?)),
        TurnInput::Timer { timer } => {
            let timer = Data::Number(*timer as f64);
            ("timer", None, Some(JsonText::of(timer.to_json())))
        }
        TurnInput::Idle => ("idle", None, None),
        TurnInput::Kill { from } => ("kill", from.as_ref(), None),
        TurnInput::Cancel { from } => ("cancel", from.as_ref(), None),
        TurnInput::SourceUpdate { from, body, .. } => ("value", from.as_ref(), Some(value(body)?)),
        TurnInput::Progress { from, body, .. } => ("progress", from.as_ref(), Some(value(body)?)),
        TurnInput::Attempt { from, .. } => ("attempt", from.as_ref(), None),
        TurnInput::Migrated { program, .. } => {
            let program = Data::text(program.to_string());
            ("moved", None, Some(JsonText::of(program.to_json())))
        }
    })
}

/// Converts an outbox message.
pub fn output(
    number: u64,
    record: &OutputRecord,
    incarnation: Incarnation,
) -> Result<OutboxMessage, GatewayError> {
    Ok(OutboxMessage {
        id: format!("{}-{number}", incarnation.0),
        at_ms: record.time_ms,
        message_id: record.stamp.id.to_string(),
        message: value(&record.body)?,
    })
}

/// Converts a message of a story.
pub fn story_message(known: &MessageInfo, node: Option<String>) -> StoryMessage {
    let record = &known.record;
    let (step, outcome) = fate(&record.fate);
    StoryMessage {
        id: record.stamp.id.to_string(),
        cause: record.stamp.cause.map(|cause| cause.to_string()),
        from: record.from.as_ref().map(ToString::to_string),
        to: record.to.to_string(),
        kind: known.kind.clone(),
        name: match (&record.fate, known.kind.as_str()) {
            (MessageFate::Applied { .. } | MessageFate::Started { .. }, "start") => {
                Some(record.to.name().to_owned())
            }
            (MessageFate::Applied { .. }, kind)
                if record.from.is_none() && !is_input_kind(kind) =>
            {
                Some(crate::telemetry::names::handler(
                    record.to.name(),
                    Some(kind),
                ))
            }
            _ => None,
        },
        within: None,
        step,
        at_ms: record.time_ms,
        shard: known.shard.0,
        node,
        outcome: outcome.to_owned(),
    }
}

/// Returns whether the kind of a message names an input that has no handler.
fn is_input_kind(kind: &str) -> bool {
    [
        "restart", "timer", "idle", "kill", "cancel", "value", "attempt", "reply",
    ]
    .contains(&kind)
}

fn fate(fate: &MessageFate) -> (Option<u64>, &'static str) {
    match fate {
        MessageFate::Applied { step, outcome, .. } => (Some(*step), turn_outcome(outcome).0),
        MessageFate::Waiting | MessageFate::Queued => (None, "waiting"),
        MessageFate::Late => (None, "late"),
        MessageFate::Routed { .. } => (None, "routed"),
        MessageFate::Emitted { .. } => (None, "emitted"),
        MessageFate::Service { .. } => (None, "waiting for a service"),
        MessageFate::Acknowledged { .. } => (None, "taken by a service"),
        MessageFate::DeadLetter { .. } => (None, "dead-letter"),
        MessageFate::Killed { found: true } => (None, "killed"),
        MessageFate::Killed { found: false } => (None, "not found"),
        MessageFate::Started { step } => (*step, "taken"),
        MessageFate::Subscribed => (None, "subscribed"),
        MessageFate::Unsubscribed => (None, "unsubscribed"),
        MessageFate::Repeated => (None, "repeated"),
        MessageFate::Delayed { .. } => (None, "delayed"),
        MessageFate::Withdrawn => (None, "withdrawn"),
    }
}

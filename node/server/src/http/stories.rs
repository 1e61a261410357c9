//! `GET /v1/messages/{id}` and `…/trace`: the status of a message and the causal tree of its story.

use api::{MessageView, Outcome, StoryMessage, StoryView};
use axum::Json;
use axum::extract::State;
use axum::response::{IntoResponse, Response};
use cluster::record::MessageFate;
use transport::MessageId;

use super::gate::Caller;
use super::instances::leader_name;
use super::request::{Parameters, Place, WaitName, WaitParameter};
use super::{Context, problems, views};
use crate::door::{DoorError, Known, Replied, Story};

/// `GET /v1/messages/{id}`: returns the status of a message, optionally after waiting (`?wait=`).
pub(super) async fn message(
    State(context): State<Context>,
    place: Place,
    caller: Caller,
    Parameters(wait): Parameters<WaitParameter>,
) -> Result<Response, DoorError> {
    let id = message_id(&place)?;
    let known = context.door()?.message(id).await?;
    let known = known.filter(|known| is_in(&place, known));
    // Ids are not secret: histories show the ids of other workers' messages as causes.
    if let Some(known) = &known
        && let Err(problem) = caller.require_outcome(&known.record.to)
    {
        return Ok(problems::response(&problem));
    }
    Ok(outcome(&context, id, known, &wait).await?.into_response())
}

async fn outcome(
    context: &Context,
    id: MessageId,
    known: Option<Known>,
    wait: &WaitParameter,
) -> Result<Json<MessageView>, DoorError> {
    let door = context.door()?;
    let mut reply = None;
    if wait.wait == WaitName::Reply
        && let Some(known) = &known
    {
        let to = known.record.to.clone();
        match door.reply_to(id, to, None).await? {
            Some(Replied::Value(body)) => reply = Some(views::value(&body)?),
            // The outcome explains why there is no reply.
            Some(Replied::Never(outcome)) => return Ok(Json(never(id, outcome))),
            None => {}
        }
    }
    let (known, outcome) = match known {
        // The reply was already awaited above.
        Some(known) if wait.wait == WaitName::Reply => (Some(known), None),
        Some(known) => match door.wait_for(wait.wait.into(), &known).await? {
            Some(outcome) => (door.message(id).await?.or(Some(known)), Some(outcome)),
            None => (Some(known), None),
        },
        None => (None, None),
    };
    let status = match known.as_ref().map(|known| &known.record.fate) {
        None => "unknown",
        Some(MessageFate::DeadLetter { .. }) => "dead-letter",
        Some(MessageFate::Waiting | MessageFate::Routed { .. } | MessageFate::Service { .. }) => {
            "accepted"
        }
        Some(_) => "applied",
    };
    let applied = known.as_ref().map(|known| shown(context, known));
    Ok(Json(MessageView {
        id: id.to_string(),
        status: status.to_owned(),
        applied,
        outcome,
        reply,
    }))
}

/// Returns the view of a message that will never get a reply.
fn never(id: MessageId, outcome: Outcome) -> MessageView {
    MessageView {
        id: id.to_string(),
        status: "applied".to_owned(),
        applied: None,
        outcome: Some(outcome),
        reply: None,
    }
}

/// `GET /v1/messages/{id}/trace`
pub(super) async fn trace(
    State(context): State<Context>,
    place: Place,
) -> Result<Json<StoryView>, DoorError> {
    let id = message_id(&place)?;
    let story = context.door()?.story(id).await?;
    let is_here = |story: &Story| story.messages.iter().any(|known| is_in(&place, known));
    let story = story.filter(is_here).ok_or_else(|| {
        DoorError::NotFound(format!(
            "message {id} is unknown or its history is no longer retained"
        ))
    })?;
    let mut messages: Vec<StoryMessage> = Vec::new();
    let mut ranks: Vec<u8> = Vec::new();
    for known in story.messages.iter().filter(|known| is_in(&place, known)) {
        let (message, rank) = (shown(&context, known), known.rank());
        match messages.iter().position(|known| known.id == message.id) {
            Some(place) if ranks[place] < rank => (messages[place], ranks[place]) = (message, rank),
            Some(_) => {}
            None => {
                messages.push(message);
                ranks.push(rank);
            }
        }
    }
    let trace = story.trace.map(|trace| transport::hex(&trace.trace_id));
    Ok(Json(StoryView {
        root: story.root.to_string(),
        trace: trace.unwrap_or_default(),
        truncated: story.is_truncated,
        messages,
    }))
}

/// Returns whether a message belongs to the path's namespace. Knowing an id grants no access to other namespaces.
fn is_in(place: &Place, known: &Known) -> bool {
    known.record.to.namespace().as_str() == place.namespace()
}

fn shown(context: &Context, known: &Known) -> StoryMessage {
    views::story_message(known, leader_name(context, known.shard))
}

fn message_id(place: &Place) -> Result<MessageId, DoorError> {
    let text = place.get("id");
    text.parse()
        .map_err(|error| DoorError::BadRequest(format!("invalid message id `{text}`: {error}")))
}

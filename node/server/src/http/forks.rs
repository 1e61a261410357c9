//! `POST …/{key}/fork`: simulates an instance from a past point and compares the result with history.
//!
//! The response lists each sender's messages from its first difference on.

use api::{ForkRequest, ForkView, ForkedView, JsonText, SaidView};
use axum::Json;
use axum::extract::State;
use sandbox::recording::{Comparison, Emitted, Forked, Standing};
use transport::Address;
use vm::Data;

use super::Context;
use super::gate::Caller;
use super::instances::instance_address;
use super::request::{Body, Place};
use crate::door::{DoorError, Otherwise};

/// `POST …/fork`
pub(super) async fn make(
    State(context): State<Context>,
    place: Place,
    caller: Caller,
    body: Body,
) -> Result<Json<ForkView>, DoorError> {
    let request: ForkRequest = body.json()?;
    let address = instance_address(&context, &place).await?;
    let door = context.door()?;
    let when = request.at.parse().map_err(DoorError::BadRequest)?;
    let data = |text: &JsonText| {
        let data = Data::from_exact_json(text.as_str(), door.limits());
        data.map_err(|error| DoorError::of_json(&error, door.limits()))
    };
    let answers = request
        .answers
        .iter()
        .map(|(name, text)| Ok((name.clone(), data(text)?)));
    let replaced = request
        .replace
        .iter()
        .map(|(step, text)| Ok((*step, data(text)?)));
    let otherwise = Otherwise {
        messages: request
            .messages
            .iter()
            .map(data)
            .collect::<Result<_, _>>()?,
        answers: answers.collect::<Result<_, DoorError>>()?,
        for_ms: request.for_ms,
        is_live: request.live || !request.without.is_empty() || !request.replace.is_empty(),
        without: request.without.iter().copied().collect(),
        replaced: replaced.collect::<Result<_, DoorError>>()?,
    };
    let may_read = |owner: &Address| caller.may_read(owner);
    let (step, forked) = door.fork(&address, when, otherwise, &may_read).await?;
    Ok(Json(view(step, &forked)))
}

fn view(step: u64, forked: &Forked) -> ForkView {
    let messages = Comparison::new(&forked.then, &forked.now);
    let then_of = |instance: &str| {
        let mut all = forked.then.instances.iter();
        all.find(|standing| standing.instance == instance)
    };
    let instances = forked.now.instances.iter().map(|now| ForkedView {
        instance: now.instance.clone(),
        then: then_of(&now.instance).map(states).unwrap_or_default(),
        now: states(now),
        status: now.status.as_str().to_owned(),
        status_then: then_of(&now.instance).map(|then| then.status.as_str().to_owned()),
        result: result(now),
        result_then: then_of(&now.instance).and_then(result),
    });
    let unanswered = forked.questions.iter().map(|question| SaidView {
        at_ms: 0,
        from: question.from.to_string(),
        to: question.to.to_string(),
        kind: "call".to_owned(),
        message: JsonText::of(question.message.to_json()),
    });
    ForkView {
        step,
        same: messages.same,
        then: messages.then.into_iter().map(said).collect(),
        now: messages.now.into_iter().map(said).collect(),
        warnings: forked.warnings.clone(),
        instances: instances.collect(),
        unanswered: unanswered.collect(),
    }
}

fn result(standing: &Standing) -> Option<JsonText> {
    let has_result = !matches!(standing.result, Data::Undefined);
    has_result.then(|| JsonText::of(standing.result.to_json()))
}

fn states(standing: &Standing) -> Vec<JsonText> {
    let states = standing.states.iter();
    states
        .map(|(_, value)| JsonText::of(value.to_json()))
        .collect()
}

fn said(sent: &Emitted) -> SaidView {
    SaidView {
        at_ms: sent.at_ms,
        from: sent.from.clone(),
        to: sent.to.clone(),
        kind: sent.kind.to_owned(),
        message: JsonText::of(sent.message.to_json()),
    }
}

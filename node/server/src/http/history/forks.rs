//! `POST …/{key}/fork`: simulates an instance from a past point and compares the result with history.
//!
//! For each sender, the response lists the messages from the first one that differs between the fork and history.

use api::{ForkInstanceView, ForkMessageView, ForkRequest, ForkView, JsonText};
use axum::Json;
use axum::extract::State;
use sandbox::recording::{Comparison, Emitted, ExternalCall, FinalState, ForkResult};
use transport::Address;
use vm::Data;

use crate::gateway::GatewayError;
use crate::http::Context;
use crate::http::authorization::Caller;
use crate::http::instances::instance_address;
use crate::http::request::{Body, PathParameters};
use crate::inspection::ForkChanges;

/// `POST …/fork`
pub(in crate::http) async fn make(
    State(context): State<Context>,
    path: PathParameters,
    caller: Caller,
    body: Body,
) -> Result<Json<ForkView>, GatewayError> {
    let request: ForkRequest = body.json()?;
    let address = instance_address(&context, &path).await?;
    let gateway = context.gateway()?;
    let when = request.at.parse().map_err(GatewayError::BadRequest)?;
    let data = |text: &JsonText| {
        let data = Data::from_exact_json(text.as_str(), gateway.limits());
        data.map_err(|error| GatewayError::of_json(&error, gateway.limits()))
    };
    let answers = request
        .answers
        .iter()
        .map(|(name, text)| Ok((name.clone(), data(text)?)));
    let replaced = request
        .replace
        .iter()
        .map(|(step, text)| Ok((*step, data(text)?)));
    let changes = ForkChanges {
        messages: request
            .messages
            .iter()
            .map(data)
            .collect::<Result<_, _>>()?,
        answers: answers.collect::<Result<_, GatewayError>>()?,
        for_ms: request.for_ms,
        is_live: request.live || !request.without.is_empty() || !request.replace.is_empty(),
        without: request.without.iter().copied().collect(),
        replaced: replaced.collect::<Result<_, GatewayError>>()?,
    };
    let may_read = |owner: &Address| caller.may_read(owner);
    let (step, forked) = context
        .inspection()?
        .fork(&address, when, changes, &may_read)
        .await?;
    let view = view(step, &forked);
    let mut tokens = context.inspection()?.issued_tokens(&address).await?;
    for sent in view.then.iter().chain(&view.now).chain(&view.unanswered) {
        tokens.add_request(sent.message.as_str());
    }
    tokens.hide(view).map(Json)
}

fn view(step: u64, forked: &ForkResult) -> ForkView {
    let messages = Comparison::new(&forked.then, &forked.now);
    let then_of = |instance: &str| {
        let mut all = forked.then.instances.iter();
        all.find(|outcome| outcome.instance == instance)
    };
    let instances = forked.now.instances.iter().map(|now| ForkInstanceView {
        instance: now.instance.clone(),
        then: then_of(&now.instance).map(states).unwrap_or_default(),
        now: states(now),
        status: if forked.absent.contains(&now.instance) {
            "absent"
        } else {
            now.status.as_str()
        }
        .to_owned(),
        status_then: then_of(&now.instance).map(|then| then.status.as_str().to_owned()),
        result: result(now),
        result_then: then_of(&now.instance).and_then(result),
    });
    let mut calls = Vec::from_iter(forked.now.emitted.iter().filter(|sent| sent.kind == "call"));
    let mut time_of = |call: &ExternalCall| {
        let (from, message) = (call.from.to_string(), call.message.to_plain());
        let at = calls
            .iter()
            .position(|sent| sent.from == from && sent.message.to_plain() == message);
        at.map_or(0, |at| calls.remove(at).at_ms)
    };
    let unanswered = forked.unanswered_calls.iter().map(|call| ForkMessageView {
        at_ms: time_of(call),
        from: call.from.to_string(),
        to: call.to.to_string(),
        kind: "call".to_owned(),
        message: JsonText::of(call.message.to_json()),
    });
    ForkView {
        step,
        same: messages.same,
        then: messages.then.into_iter().map(message_view).collect(),
        now: messages.now.into_iter().map(message_view).collect(),
        warnings: forked.warnings.clone(),
        instances: instances.collect(),
        unanswered: unanswered.collect(),
    }
}

fn result(outcome: &FinalState) -> Option<JsonText> {
    let has_result = !matches!(outcome.result, Data::Undefined);
    has_result.then(|| JsonText::of(outcome.result.to_json()))
}

fn states(outcome: &FinalState) -> Vec<JsonText> {
    let states = outcome.states.iter();
    states
        .map(|(_, value)| JsonText::of(value.to_json()))
        .collect()
}

fn message_view(sent: &Emitted) -> ForkMessageView {
    ForkMessageView {
        at_ms: sent.at_ms,
        from: sent.from.clone(),
        to: sent.to.clone(),
        kind: sent.kind.to_owned(),
        message: JsonText::of(sent.message.to_json()),
    }
}

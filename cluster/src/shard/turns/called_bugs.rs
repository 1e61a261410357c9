//! Explains and resumes the suspension of a caller on the reply of a method that has a bug.

use vm::data::{ErrorKind, PropertyTable};
use vm::{Data, ErrorOrigin};

use super::trigger::TurnTrigger;
use crate::message::{Body, Message};
use crate::record::{Failure, TurnInput};

fn bug_in(reply: &Data) -> Option<ErrorOrigin> {
    ErrorOrigin::of(reply).filter(|origin| origin.is_bug)
}

fn text_of(reply: &Data, name: &str) -> Option<String> {
    let Data::Error(error) = reply else {
        return None;
    };
    Some(
        error
            .properties()
            .get(&name.into())?
            .as_text()?
            .to_string_lossy(),
    )
}

/// Returns the error to show if a turn has suspended its run with the bug in its input.
pub(super) fn explained(trigger: &TurnTrigger, failure: &Failure) -> Option<Failure> {
    let TurnInput::Reply {
        from: Some(callee),
        body,
        ..
    } = &trigger.input
    else {
        return None;
    };
    let reply = body.data().ok()?;
    let origin = bug_in(&reply)?;
    let message = text_of(&reply, "message").filter(|it| *it == failure.message)?;
    let (code, advice) = if origin.is_rolled_back {
        (
            text_of(&reply, "code")?,
            "the method was rolled back, so a resume calls it again",
        )
    } else {
        let advice = "the method had waited, so its changes remain; use `troupe resume` with `--resend`, `--answer JSON` or `--fail REASON`";
        (vm::codes::IN_DOUBT.code.to_owned(), advice)
    };
    Some(Failure {
        code,
        message: format!("{callee} has a bug: {message}; {advice}"),
        ..failure.clone()
    })
}

/// Applies an operator's decision to the reply on which a run was suspended. Returns the message that the run gets in
/// place of the decision, or `None` if the reply is no bug or the operator must still decide.
pub(super) fn decide(reply: &mut Message, decision: &Body) -> Option<Data> {
    let origin = bug_in(&reply.body.data().ok()?)?;
    let decision = decision.data().ok()?;
    if let Some(answer) = substitute(&decision) {
        reply.body = Body::from_data(answer);
        return Some(Data::Null);
    }
    let may_resend = origin.is_rolled_back || decision.property("action").is_some();
    may_resend.then(|| Data::text(vm::reserved::REVIVED))
}

/// Returns the reply that an operator gives in place of a method.
pub(super) fn substitute(decision: &Data) -> Option<Data> {
    let field = |name: &str| decision.property(name).cloned().unwrap_or_default();
    match field("action").as_text()?.to_string_lossy().as_str() {
        "answer" => Some(field("value")),
        "fail" => refusal(&field("message")),
        _ => None,
    }
}

pub(super) fn refusal(message: &Data) -> Option<Data> {
    let mut fields = PropertyTable::default();
    fields.insert("name".into(), Data::text("FinalError"));
    fields.insert("message".into(), message.clone());
    // An error with a value is a definite outcome.
    fields.insert("value".into(), Data::object(fields.clone()).ok()?);
    Data::error(ErrorKind::Error, fields).ok()
}

//! Reports one-way calls to services in edition 1, where the service's answer comes back as an ordinary message.

use oxc_ast::ast::CallExpression;
use oxc_span::{GetSpan, Span};
use vm::codes;
use vm::source::diagnostic::Diagnostic;

use super::requests::request;
use super::script::{Script, Worker};

pub(super) fn check(script: &Script<'_, '_, '_>) -> Vec<Diagnostic> {
    if script.program.edition.discards_one_way_answers() {
        return Vec::new();
    }
    let lints = script.calls.iter().filter_map(|call| {
        let route = request(script, call)?.route;
        // `Log` and `Bus` do not answer.
        if !route.is_one_way || !route.is_service() || matches!(route.name.as_str(), "Log" | "Bus")
        {
            return None;
        }
        let effect = match script.worker_around(call.node_id.get()) {
            Some(worker) => effect(worker),
            None => script.program.workers.iter().find_map(effect),
        };
        let effect = effect.filter(|_| !expects_answer(script, call))?;
        let message = format!(
            "if `{}` answers this one-way call, the answer can {effect}",
            route.name
        );
        let hint = "use edition 2, which discards the answer, or make this a call and await it";
        Some(Diagnostic::lint(codes::ANSWER_AS_MESSAGE, call.span.into(), message).with_hint(hint))
    });
    lints.collect()
}

/// Describes the harm that an unexpected message can do to a worker.
fn effect(worker: &Worker) -> Option<&'static str> {
    worker.body?;
    match worker.handlers {
        Some(_) => Some("call a method of the class"),
        None if worker.is_daemon => Some("be taken for the next message"),
        None => worker.is_keyed.then_some("start another run"),
    }
}

/// Returns whether a `send` is followed by a `receive` in its function.
fn expects_answer<'a>(script: &Script<'_, '_, 'a>, call: &'a CallExpression<'a>) -> bool {
    let function = script.functions_around(call.node_id.get()).next();
    let end = function.map_or(call.span.end, |function| {
        script.nodes().kind(function).span().end
    });
    let mut later = script.calls_in(Span::new(call.span.end, end)).iter();
    script.callee(call) == Some("send") && later.any(|call| script.callee(call) == Some("receive"))
}

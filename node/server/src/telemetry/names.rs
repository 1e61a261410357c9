//! The names of the spans of programs, which `troupe trace` and the console also show. None contains a key or an id.

use vm::reserved::STORED_RESULTS;
use vm::spans::{EndedSpan, Ending, Operation, Request, Wait, WaitKind};

pub(super) const HTTP: &str = "Http";
/// The number from which tries share a name.
const TRIES_NAMED: u32 = 10;
const HTTP_METHODS: [&str; 9] = [
    "GET", "HEAD", "POST", "PUT", "DELETE", "CONNECT", "OPTIONS", "TRACE", "PATCH",
];

/// Returns the name of a handler, or of a call to it.
pub(crate) fn handler(worker: &str, method: Option<&str>) -> String {
    method.map_or_else(|| worker.to_owned(), |method| format!("{worker}.{method}"))
}

/// Returns the name of a step or of its undo.
pub(crate) fn step(name: Option<&str>, is_undo: bool) -> Option<String> {
    match (name, is_undo) {
        (Some(name), true) => Some(format!("undo {name}")),
        (None, true) => Some("undo".to_owned()),
        (name, false) => name.map(str::to_owned),
    }
}

/// Returns the method of an HTTP request, if it is one that OpenTelemetry's conventions know.
pub(crate) fn http_method(method: Option<&str>) -> Option<&'static str> {
    let method = method.unwrap_or("GET");
    HTTP_METHODS
        .into_iter()
        .find(|known| known.eq_ignore_ascii_case(method))
}

fn request(request: &Request) -> String {
    let (target, method) = (&request.target.name, request.method.as_deref());
    let name = match request.call {
        _ if target == HTTP => http_method(method).unwrap_or("HTTP").to_owned(),
        _ if request.is_for_limit() => "wait for limit".to_owned(),
        _ if target == STORED_RESULTS => "stored result".to_owned(),
        _ if request.is_child => format!("start {target}"),
        Some(_) => handler(target, method),
        None => format!("send {}", handler(target, method)),
    };
    step(Some(&name), request.is_undo).unwrap_or(name)
}

fn wait(wait: &Wait) -> String {
    let kind = match wait.kind {
        WaitKind::Receive => "receive",
        WaitKind::Sleep => "sleep",
        WaitKind::Backoff => "backoff",
        WaitKind::StepTimeout => "timeout",
        WaitKind::Until => "until",
        WaitKind::Value => "wait for value",
        WaitKind::Operator => "wait for operator",
    };
    (wait.received.as_ref()).map_or_else(|| kind.to_owned(), |message| format!("{kind} {message}"))
}

fn within(what: &str, step: Option<&str>) -> String {
    step.map_or_else(|| what.to_owned(), |step| format!("{what} in {step}"))
}

pub(super) fn of(ended: &EndedSpan, worker: &str) -> String {
    match &ended.span.operation {
        Operation::Run => worker.to_owned(),
        Operation::Handler { name, .. } => {
            handler(worker, Some(name.as_deref().unwrap_or("message")))
        }
        Operation::Step(name) | Operation::Custom(name) => name.clone(),
        Operation::Undo(name) => step(name.as_deref(), true).unwrap_or_default(),
        Operation::Try(number @ ..TRIES_NAMED) => format!("try {number}"),
        Operation::Try(_) => format!("try {TRIES_NAMED}+"),
        Operation::Request(it) => request(it),
        Operation::Wait(it) if ended.ending == Ending::Waiting => format!("waiting: {}", wait(it)),
        Operation::Wait(it) => wait(it),
        Operation::Rest => format!("{worker} (already running)"),
        Operation::Schedule(method) => format!("schedule {}", handler(worker, Some(method))),
        Operation::Retry(Some(step)) => format!("retrying {step}"),
        Operation::Retry(None) => "retrying".to_owned(),
        Operation::OpenRequest { request: it, step } => {
            within(&format!("waiting: {}", request(it)), step.as_deref())
        }
        Operation::Delay => "delayed".to_owned(),
        Operation::Pause => "paused".to_owned(),
        Operation::Resume => "resumed".to_owned(),
        Operation::FailedTurn(step) => {
            let what = if ended.ending == Ending::Suspended {
                "suspended"
            } else {
                "rolled back"
            };
            within(what, step.as_deref())
        }
    }
}

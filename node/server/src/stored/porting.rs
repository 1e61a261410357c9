//! Finds the ways in which the move from a stored program to the safe rules would give a write another idempotency key.

use api::{CallRecordPage, CallRequestView, WorkerModel};
use cluster::BuiltIn;
use vm::Program;

use super::workers::{is_async_act, model};

/// Returns whether a deploy replaces an async `act` with a worker that derives other idempotency keys.
pub(crate) fn replaces_async_act(old: &Program, new: &Program, name: &str) -> bool {
    let is_act = |program: &Program| {
        program
            .worker(name)
            .is_some_and(|it| is_async_act(program, it))
    };
    is_act(old) && !is_act(new)
}

/// Returns the decision that such a deploy needs if the worker has dead letters. They do not record their writes.
pub(crate) fn stranded_letters(name: &str) -> String {
    format!(
        "{name} has dead letters, and a retry in the new program would repeat their writes with other idempotency keys; \
         retry or discard those of `troupe dead-letters list --to {name}` first, or deploy with `--accept keys`"
    )
}

/// Returns the decision that a deploy needs if it replaces the explicit keys of an async `act`.
pub(crate) fn replaced_keys(old: &Program, new: &Program, name: &str) -> Option<String> {
    if !replaces_async_act(old, new, name) {
        return None;
    }
    let places = compiler::explicit_keys(old, name);
    let present = new.worker(name)?.present_name();
    (!places.is_empty()).then(|| {
        format!(
            "the stored program of {present} may choose idempotency keys with `key` at {}; the new program derives other \
             keys from the same values, so a service would perform a repeated request again; once no such request can \
             be repeated, deploy with `--accept keys`",
            places.join(", ")
        )
    })
}

/// Returns whether a restart takes a run from unsafe rules to a program that runs its code again from the top. An actor
/// only waits for its next message.
pub(crate) fn restarts_under_new_rules(old: &Program, new: &Program, name: &str) -> bool {
    old.has_unsafe_rules(name)
        && !new.has_unsafe_rules(name)
        && new
            .worker(name)
            .is_some_and(|worker| model(new, worker) != WorkerModel::Actor)
}

/// Describes a write that a new run would repeat.
pub(crate) fn repeated_write(page: &CallRecordPage) -> Option<String> {
    let mut requests = page.calls.iter().map(|call| &call.request);
    match requests.find(|request| !request.is_undo && !is_read(request)) {
        Some(write) => Some(format!("`{}`", write.name())),
        None => page
            .is_partial
            .then(|| "any write that its history no longer shows".to_owned()),
    }
}

/// Only HTTP declares that a request has no effect.
fn is_read(request: &CallRequestView) -> bool {
    let line = request.method.as_deref().unwrap_or_default();
    BuiltIn::of(&request.target) == Some(BuiltIn::Http)
        && matches!(line.split_once(' '), Some(("GET" | "HEAD" | "OPTIONS", _)))
}

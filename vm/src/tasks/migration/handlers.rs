//! The running handlers of a class, which may have to finish before it can migrate.

use std::sync::Arc;

use crate::program::WorkerDefinition;
use crate::protocol::migration::Blocker;
use crate::tasks::Tasks;
use js::data::value::HeapId;
use js::image::layout::{coroutine, promise, scope, wait};

/// The maximum number of nested scopes that are searched for a handler.
const SCOPES_MAX: usize = 256;

/// Fails if a running handler would overlap with others that now expect to run alone.
pub(super) fn check_concurrency(tasks: &Tasks, new: &WorkerDefinition) -> Result<(), Blocker> {
    let is_concurrent = |name: &String| {
        new.class()
            .is_some_and(|class| class.concurrent.contains(name))
    };
    let mut handlers = tasks.message_handlers();
    match handlers.find(|handler| !handler.is_exclusive && !is_concurrent(&handler.name)) {
        Some(handler) => Err(Blocker::Changed(format!(
            "the concurrent handler `{}`",
            handler.name
        ))),
        None => Ok(()),
    }
}

/// Returns a copy without the work of the running handlers. It only serves to predict whether the run can migrate once
/// they have finished. `with_timeouts` tells whether it keeps those that finished handlers have set.
pub(crate) fn without_handlers(tasks: &Tasks, with_timeouts: bool) -> Tasks {
    let field = |id: HeapId, at: usize| tasks.node(id)?.slot(at).as_node();
    let is_outside = |inner: Option<HeapId>| {
        let mut scopes =
            std::iter::successors(inner, |id| field(*id, scope::PARENT)).take(SCOPES_MAX);
        !scopes.any(|id| {
            tasks
                .table()
                .handlers
                .iter()
                .any(|handler| handler.scope == id)
        })
    };
    let scope_of = |promise: HeapId| field(field(promise, promise::WAIT)?, wait::SCOPE);
    let mut table = tasks.table().clone();
    table.handlers.clear();
    table.doubts.clear();
    let steps = &mut table.ledger.steps;
    steps.retain(|step| is_outside(Some(step.scope)));
    table.cancellations.retain(|open| is_outside(open.scope));
    table
        .suspended
        .retain(|call| is_outside(field(*call, coroutine::SCOPE)));
    table
        .waits
        .retain(|open| is_outside(scope_of(open.promise)));
    let calls = table.calls.iter();
    let calls = calls.filter(|call| is_outside(scope_of(call.promise)));
    table.calls = calls.cloned().collect();
    table
        .timers
        .retain(|timer| is_outside(field(timer.terms, wait::SCOPE)));
    (table.timers).retain(|timer| with_timeouts || !tasks.is_timeout_of_handler(timer));
    table.sagas.retain(|saga| is_outside(Some(saga.scope)));
    table
        .attempts
        .retain(|attempt| is_outside(Some(attempt.scope)));
    Tasks {
        table: Some(Arc::new(table)),
        ..tasks.clone()
    }
}

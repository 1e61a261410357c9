//! Describes a worker to clients. Stored programs can have kinds of workers and rules that no longer compile.

use api::{StoredFields, UnsafeWorker, WorkerModel};
use vm::{Program, WorkerDefinition};

/// Returns whether a worker is an async function or a class of `act`, whose scheduler infers its idempotency keys.
pub(crate) fn is_async_act(program: &Program, worker: &WorkerDefinition) -> bool {
    worker.is_async() && !records_steps(program, &worker.name)
}

/// Returns whether the steps of a worker record their requests and answers.
pub(crate) fn records_steps(program: &Program, worker: &str) -> bool {
    program.rules_of(worker).records_steps()
}

pub(crate) fn model(program: &Program, worker: &WorkerDefinition) -> WorkerModel {
    if worker.options.reactive {
        WorkerModel::Reactive
    } else if !worker.is_async() {
        WorkerModel::Tree
    } else if is_async_act(program, worker) {
        WorkerModel::StoredAsync
    } else if program.is_workflow(worker) {
        WorkerModel::Workflow
    } else {
        WorkerModel::Actor
    }
}

/// Returns whether a cancellation ends only the running methods of an instance, which keeps its fields.
pub(crate) fn survives_cancel(program: &Program, worker: &WorkerDefinition) -> bool {
    worker.class().is_some()
        && !program.is_workflow(worker)
        && program.rules().keeps_fields_on_cancel()
}

pub(crate) fn stored_fields(program: &Program, name: &str) -> StoredFields {
    StoredFields {
        edition: program
            .has_unsafe_rules(name)
            .then(|| program.rules().number()),
    }
}

/// Returns the entry of a deployed worker in the list of problems, if it has unsafe rules.
pub(crate) fn unsafe_worker(program: &Program, name: &str) -> Option<UnsafeWorker> {
    let worker = program.worker(name)?;
    if !program.has_unsafe_rules(name) {
        return None;
    }
    let message = if is_async_act(program, worker) {
        "it is an async `act`, in which a retry can repeat a write; port it to `workflow` or `actor`, as \
         docs/operate/porting.md describes, and deploy it"
    } else {
        "a retry runs the whole function of a step again, which can repeat a write; deploy it again, and its steps \
         resend only the failed request"
    };
    Some(UnsafeWorker {
        worker: name.to_owned(),
        file: program.source().name.clone(),
        program: program.hash().to_string(),
        message: message.to_owned(),
    })
}

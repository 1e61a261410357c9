//! `/v1/programs/{name}/versions`: the programs that were deployed for a worker, and their sources.

use std::collections::BTreeMap;

use api::{SourceFile, VersionDetails, VersionPage, WorkerKind};
use axum::Json;
use axum::extract::State;
use vm::WorkerDefinition;
use vm::options::{RestartPolicy, Reuse, Subscription};

use crate::gateway::GatewayError;
use crate::http::Context;
use crate::http::request::PathParameters;

pub(in crate::http) async fn list(
    State(context): State<Context>,
    path: PathParameters,
) -> Result<Json<VersionPage>, GatewayError> {
    let name = context
        .gateway()?
        .address(path.namespace(), path.get("name"), None)?;
    let versions = context.deployment()?.versions(&name).await?;
    Ok(Json(VersionPage { versions }))
}

pub(in crate::http) async fn show(
    State(context): State<Context>,
    path: PathParameters,
) -> Result<Json<VersionDetails>, GatewayError> {
    let name = context
        .gateway()?
        .address(path.namespace(), path.get("name"), None)?;
    let program = context
        .deployment()?
        .version(&name, path.get("hash"))
        .await?;
    let missing = || GatewayError::NotFound(format!("the program has no worker {name}"));
    let worker = program.worker(name.name()).ok_or_else(missing)?;
    let files = program.own_sources().map(|source| SourceFile {
        name: source.name.clone(),
        source: source.text.to_string(),
    });
    Ok(Json(VersionDetails {
        program: program.hash().to_string(),
        file: program.source().name.clone(),
        kind: match worker.class() {
            Some(_) => WorkerKind::Class,
            None if worker.options.reactive => WorkerKind::Reactive,
            None if worker.is_async() => WorkerKind::Async,
            None => WorkerKind::Tree,
        },
        model: Some(crate::stored::workers::model(&program, worker)),
        files: files.collect(),
        manifest: compiler::manifest_of(&program).map(|source| SourceFile {
            name: compiler::modules::MANIFEST.to_owned(),
            source,
        }),
        variables: compiler::given_variables(&program),
        options: options(worker),
        queries: program.queries(name.name()),
        handlers: worker
            .class()
            .map(|class| class.handlers.clone())
            .unwrap_or_default(),
    }))
}

fn options(worker: &WorkerDefinition) -> BTreeMap<String, String> {
    let options = &worker.options;
    let text = |is_set: bool, text: &str| is_set.then(|| text.to_owned());
    let subject = options
        .subscribe
        .as_ref()
        .map(|subscription| match subscription {
            Subscription::Subject(subject) => subject.clone(),
            Subscription::Stream(stream) => format!("jetstream:{stream}"),
        });
    let all = [
        ("daemon", text(options.daemon, "true")),
        ("key", text(options.keyed(), "a function")),
        ("labels", text(worker.has_labels(), "a function")),
        ("reuse", text(options.reuse == Reuse::Reject, "reject")),
        (
            "restart",
            text(
                options.restart.policy == RestartPolicy::OnFailure,
                "on failure",
            ),
        ),
        (
            "schedule",
            options
                .schedule
                .as_ref()
                .map(|schedule| schedule.text.clone()),
        ),
        ("subscribe", subject),
        ("idle", options.idle_ms.map(duration)),
        ("retention", options.retention_ms.map(duration)),
    ];
    all.into_iter()
        .filter_map(|(name, value)| Some((name.to_owned(), value?)))
        .collect()
}

/// Formats a duration in the largest unit that divides it, as a script would write it.
fn duration(ms: u64) -> String {
    let units = [
        (86_400_000, "d"),
        (3_600_000, "h"),
        (60_000, "m"),
        (1000, "s"),
    ];
    let unit = units
        .into_iter()
        .find(|(size, _)| ms > 0 && ms.is_multiple_of(*size));
    let (size, name) = unit.unwrap_or((1, "ms"));
    format!("{}{name}", ms / size)
}

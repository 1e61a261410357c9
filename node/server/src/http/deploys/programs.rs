//! `/v1/programs`: deploys, lists, rolls back and undeploys workers.

use api::{
    DeployRequest, DeployResponse, DeployedWorkerPage, DeployedWorkerView, LintView,
    MigrateRequest, OutdatedInstancesView, ProgramView, ReplacedView, RollbackResponse, WorkerView,
};
use axum::Json;
use axum::extract::State;
use axum::http::HeaderMap;
use cluster::message::ProgramId;
use compiler::modules::{FileSet, MANIFEST, Project, normalize};
use tracing::Instrument;
use transport::{Address, Namespace};

use crate::deployment::{Deployed, OutdatedInstances, Replaced, Request, Scripts, Source};
use crate::gateway::{Gateway, GatewayError};
use crate::http::Context;
use crate::http::authorization::Caller;
use crate::http::request::{Body, PathParameters, ScriptsBody, WaitName, delivery};
use crate::stored::{old_clients, workers};
use crate::subscriptions::await_new_readers;

/// `POST /v1/programs`: compiles and deploys the files. If one does not compile, none is deployed.
pub(in crate::http) async fn deploy(
    State(context): State<Context>,
    path: PathParameters,
    caller: Caller,
    ScriptsBody(body): ScriptsBody,
) -> Result<Json<DeployResponse>, GatewayError> {
    let namespace = Namespace::new(path.namespace())?;
    let mut body = deploy_request(&body)?;
    let migrate = body.migrate.take();
    let mut scripts = scripts(body)?;
    scripts.requires_decisions = true;
    let request = Request {
        namespace,
        source: Source::Scripts(Box::new(scripts)),
        migrate,
        client: caller.name().map(str::to_owned),
        key: None,
    };
    apply(context, request).await.map(Json)
}

/// Runs a deploy or rollback to its end, even if the client disconnects.
pub(super) async fn apply(
    context: Context,
    request: Request,
) -> Result<DeployResponse, GatewayError> {
    let task = tokio::spawn(Box::pin(run(context, request)).in_current_span());
    task.await.map_err(|error| GatewayError::Unavailable {
        detail: format!("the deploy was interrupted: {error}"),
        unknown: true,
    })?
}

async fn run(context: Context, request: Request) -> Result<DeployResponse, GatewayError> {
    let gateway = context.gateway()?;
    let deployment = context.deployment()?;
    let namespace = &request.namespace;
    let before = gateway.system();
    let deploy = deployment.apply(&request).await?;
    await_new_readers(gateway, &context.egress, &before).await;
    let mut moving = Vec::new();
    for (name, program, instances) in &deploy.postponed {
        let job = context
            .jobs()?
            .finish_deploy(name, *program, request.client.as_deref());
        moving.push(api::MovingView {
            name: name.name().to_owned(),
            instances: *instances,
            job: job.await?,
        });
    }
    let mut settled = deploy.replaced.clone();
    settled.retain(|worker| moving.iter().all(|moving| moving.name != worker.name));
    let counting = deployment.outdated_instances(namespace, &settled);
    let ((), older) = futures::future::join(deployment.finish(&deploy), counting).await;
    let mut services = Vec::new();
    if !deploy.is_dry_run() {
        let named = deployment.unserved(namespace, &deploy.programs);
        services = gateway.listening(namespace, named).await;
    }
    let unknown = services
        .iter()
        .filter(|service| service.served != Some(true));
    let unserved = unknown.map(|service| service.name.clone()).collect();
    let programs = deploy.programs.iter().map(|it| program(gateway, it));
    Ok(DeployResponse {
        programs: programs.collect(),
        outcome: api::DeployOutcome {
            releases: deploy.releases(),
            stranded: deploy.stranded(),
            notes: deploy.notes,
            warnings: deploy.warnings,
        },
        unserved,
        obsolete: deploy.obsolete,
        moving,
        services,
        replaced: deploy.replaced.into_iter().map(replaced_view).collect(),
        older: older.into_iter().map(older_view).collect(),
        migrated: deploy.migrations.into_iter().map(Into::into).collect(),
    })
}

/// `POST /v1/programs/{name}/rollback`: reactivates the worker's previous program.
pub(in crate::http) async fn rollback(
    State(context): State<Context>,
    path: PathParameters,
    caller: Caller,
    headers: HeaderMap,
    body: Body,
) -> Result<Json<RollbackResponse>, GatewayError> {
    let migrate = if body.is_empty() {
        MigrateRequest::default()
    } else {
        body.json()?
    };
    let gateway = context.gateway()?;
    let name = gateway.address(path.namespace(), path.get("name"), None)?;
    let request = Request {
        namespace: name.namespace().clone(),
        source: Source::Previous(name.clone()),
        migrate: Some(migrate),
        client: caller.name().map(str::to_owned),
        key: delivery(&headers, WaitName::Commit)?.idempotency_key,
    };
    let mut response = apply(context, request).await?;
    let missing = || GatewayError::NotFound(format!("the program has no worker {name}"));
    let mut program = response.programs.pop().ok_or_else(missing)?;
    Ok(Json(RollbackResponse {
        served: DeployedWorkerView {
            notes: Vec::new(),
            worker: program.workers.pop().ok_or_else(missing)?,
            file: program.file,
            program: program.hash,
        },
        migrated: response.migrated,
        outcome: response.outcome,
    }))
}

/// `GET /v1/programs`: lists the deployed workers.
pub(in crate::http) async fn list(
    State(context): State<Context>,
    path: PathParameters,
) -> Result<Json<DeployedWorkerPage>, GatewayError> {
    let gateway = context.gateway()?;
    let namespace = Namespace::new(path.namespace())?;
    let mut workers = Vec::new();
    for (name, id) in gateway.names(&namespace) {
        let name = Address::bare(namespace.clone(), name.as_str())?;
        workers.extend(served(gateway, &name, id).await?);
    }
    Ok(Json(DeployedWorkerPage { workers }))
}

/// `GET /v1/programs/{name}`: returns a deployed worker.
pub(in crate::http) async fn show(
    State(context): State<Context>,
    path: PathParameters,
) -> Result<Json<DeployedWorkerView>, GatewayError> {
    let gateway = context.gateway()?;
    let name = gateway.address(path.namespace(), path.get("name"), None)?;
    let id = gateway.require_worker(&name).await?;
    let found = served(gateway, &name, id).await?;
    let missing = || GatewayError::NotFound(format!("the program {id} has no worker {name}"));
    found.map(Json).ok_or_else(missing)
}

/// `DELETE /v1/programs/{name}`: undeploys a worker and returns it.
pub(in crate::http) async fn undeploy(
    State(context): State<Context>,
    path: PathParameters,
    caller: Caller,
) -> Result<Json<DeployedWorkerView>, GatewayError> {
    let mut shown = show(State(context.clone()), path.clone()).await?;
    let gateway = context.gateway()?;
    let name = gateway.address(path.namespace(), path.get("name"), None)?;
    let deployment = context.deployment()?;
    let removed = [name.name().to_owned()];
    shown.notes = deployment.removal_notes(name.namespace(), &removed).await;
    deployment.undeploy(&name, caller.name()).await?;
    Ok(shown)
}

async fn served(
    gateway: &Gateway,
    name: &Address,
    id: ProgramId,
) -> Result<Option<DeployedWorkerView>, GatewayError> {
    let program = gateway.program(id, name).await?;
    let worker = program.worker(name.name());
    Ok(worker.map(|found| DeployedWorkerView {
        notes: Vec::new(),
        worker: worker_view(gateway, &program, found),
        file: program.source().name.clone(),
        program: id.to_string(),
    }))
}

fn worker_view(
    gateway: &Gateway,
    program: &vm::Program,
    worker: &vm::WorkerDefinition,
) -> WorkerView {
    WorkerView {
        name: worker.name.clone(),
        present_name: (worker.present_name() != worker.name)
            .then(|| worker.present_name().to_owned()),
        daemon: worker.options.daemon,
        keyed: worker.options.keyed(),
        reactive: worker.options.reactive,
        next_run: crate::schedules::Calendar::of(gateway).next_time(worker),
        model: Some(workers::model(program, worker)),
        survives_cancel: workers::survives_cancel(program, worker),
        stored: workers::stored_fields(program, &worker.name),
        is_class: worker.class().is_some(),
    }
}

fn replaced_view(replaced: Replaced) -> ReplacedView {
    ReplacedView {
        name: replaced.name,
        file: replaced.file,
        project: replaced.project,
        program: replaced.program.to_string(),
        lost: replaced.lost.into_iter().map(str::to_owned).collect(),
    }
}

fn older_view(older: OutdatedInstances) -> OutdatedInstancesView {
    OutdatedInstancesView {
        name: older.name,
        file: older.file,
        program: older.program.to_string(),
        instances: older.instances,
        is_more: older.is_more,
    }
}

pub(in crate::http) fn deploy_request(body: &Body) -> Result<DeployRequest, GatewayError> {
    body.json().or_else(|error| {
        let fields = body.json().ok();
        fields.and_then(old_clients::deploy_request).ok_or(error)
    })
}

/// Collects the files of a request by their normalized paths.
pub(in crate::http) fn scripts(request: DeployRequest) -> Result<Scripts, GatewayError> {
    if request.files.is_empty() && !request.whole_project {
        return Err(GatewayError::BadRequest(
            "the request has no files".to_owned(),
        ));
    }
    let mut scripts = Scripts {
        is_whole_project: request.whole_project,
        prunes: request.prune,
        requires_decisions: false,
        ..Scripts::default()
    };
    scripts.files.environment = request.environment;
    scripts.files.variables = request.variables;
    let entries = request.files.len();
    for (at, file) in request.files.into_iter().chain(request.modules).enumerate() {
        let name = normalize(&file.name);
        if name.is_empty() {
            return Err(GatewayError::BadRequest("a file has no name".to_owned()));
        }
        if at < entries {
            scripts.entries.push(name.clone());
        }
        if scripts
            .files
            .texts
            .insert(name.clone(), file.source)
            .is_some()
        {
            let detail = format!("duplicate file name `{name}`; give each file its full path");
            return Err(GatewayError::BadRequest(detail));
        }
    }
    for link in request.packages {
        let key = (normalize(&link.from), link.name);
        scripts
            .files
            .packages
            .insert(key, normalize(&link.directory));
    }
    if scripts.entries.is_empty() {
        scripts.entries = project_entries(&scripts.files)?;
    }
    Ok(scripts)
}

/// Returns the scripts that the manifest at the root of the files lists.
fn project_entries(files: &FileSet) -> Result<Vec<String>, GatewayError> {
    let refuse = |detail: String| Err(GatewayError::BadRequest(detail));
    let project = match Project::of(MANIFEST, files) {
        Ok(Some(project)) if !project.entries.is_empty() => project,
        Ok(_) => {
            return refuse(format!(
                "choose an entry file, or list `entries` in {MANIFEST}"
            ));
        }
        // Compiling any file of the project reports the error.
        Err(_) => return Ok(vec![MANIFEST.to_owned()]),
    };
    let mut entries = std::collections::BTreeSet::new();
    for entry in &project.entries {
        let found = project.expand(entry, files);
        // Skipping a misspelt entry would make its workers obsolete.
        if found.is_empty() {
            return refuse(format!(
                "the entry `{entry}` of {MANIFEST} matches no script"
            ));
        }
        entries.extend(found);
    }
    Ok(Vec::from_iter(entries))
}

fn program(gateway: &Gateway, deployed: &Deployed) -> ProgramView {
    let workers = deployed
        .program
        .workers()
        .filter(|it| deployed.deploys(&it.name));
    ProgramView {
        hash: deployed.program.hash().to_string(),
        file: deployed.file.clone(),
        modules: deployed
            .program
            .own_sources()
            .skip(1)
            .map(|source| source.name.clone())
            .collect(),
        workers: workers
            .map(|worker| worker_view(gateway, &deployed.program, worker))
            .collect(),
        lints: deployed
            .lints
            .iter()
            .map(|lint| LintView {
                code: lint.code.code.to_owned(),
                message: lint.message.clone(),
                rendered: lint.render(&deployed.sources, false),
            })
            .collect(),
    }
}

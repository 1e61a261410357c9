//! `/v1/programs`: deploys, lists, rolls back and undeploys workers.

use api::{
    DeployRequest, DeployResponse, DeployedWorkerPage, DeployedWorkerView, LintView,
    MigrateRequest, OutdatedInstancesView, ProgramView, ReplacedView, RollbackResponse, WorkerView,
};
use axum::Json;
use axum::extract::State;
use cluster::message::ProgramId;
use compiler::modules::normalize;
use tracing::Instrument;
use transport::{Address, Namespace};

use crate::deployment::{Deployed, MigrationOptions, OutdatedInstances, Replaced, Scripts};
use crate::gateway::{Gateway, GatewayError};
use crate::http::Context;
use crate::http::authorization::Caller;
use crate::http::request::{Body, PathParameters, ScriptsBody};

/// `POST /v1/programs`: compiles and deploys the files. If one does not compile, none is deployed.
pub(in crate::http) async fn deploy(
    State(context): State<Context>,
    path: PathParameters,
    caller: Caller,
    ScriptsBody(body): ScriptsBody,
) -> Result<Json<DeployResponse>, GatewayError> {
    let (namespace, request) = (Namespace::new(path.namespace())?, body.json()?);
    to_completion(run_deploy(context, namespace, caller, request)).await
}

/// Runs `work` to its end even if the client disconnects, which would leave some instances on the old program.
async fn to_completion<T: Send + 'static>(
    work: impl Future<Output = Result<T, GatewayError>> + Send + 'static,
) -> Result<T, GatewayError> {
    let task = tokio::spawn(Box::pin(work).in_current_span());
    task.await.map_err(|error| GatewayError::Unavailable {
        detail: format!("the deploy was interrupted; run it again: {error}"),
        unknown: true,
    })?
}

async fn run_deploy(
    context: Context,
    namespace: Namespace,
    caller: Caller,
    mut request: DeployRequest,
) -> Result<Json<DeployResponse>, GatewayError> {
    let migrate = request.migrate.take();
    let mut scripts = scripts(request)?;
    scripts.requires_decisions = !migrate.as_ref().is_some_and(|migrate| migrate.restart);
    let gateway = context.gateway()?;
    if let Some(migrate) = migrate.as_ref().filter(|migrate| migrate.dry_run) {
        return dry_run(&context, &namespace, &scripts, migrate).await;
    }
    let deployed = context.deployment()?.deploy(&namespace, &scripts).await?;
    let workers = deployed.workers.clone();
    context
        .deployment()?
        .record_deployer(&namespace, workers, caller.name())
        .await;
    let mut moving = Vec::new();
    let migrated = match migrate.as_ref().filter(|migrate| !migrate.follow) {
        Some(migrate) => {
            let options = MigrationOptions::parse(migrate)?;
            let moves =
                context
                    .deployment()?
                    .migrate(&namespace, &deployed.programs, &options, false);
            moves.await?
        }
        None => {
            let followed =
                Box::pin(context.deployment()?.follow(&namespace, &deployed.programs)).await?;
            for (name, program, instances) in followed.postponed {
                let job = context.jobs()?.finish_deploy(&name, program, caller.name());
                moving.push(api::MovingView {
                    name: name.name().to_owned(),
                    instances,
                    job: job.await?,
                });
            }
            followed.migrations
        }
    };
    let mut older = context
        .deployment()?
        .outdated_instances(&namespace, &deployed.replaced)
        .await;
    older.retain(|older| moving.iter().all(|moving| moving.name != older.name));
    let named = context
        .deployment()?
        .unserved(&namespace, &deployed.programs);
    let services = gateway.listening(&namespace, named).await;
    let unknown = services
        .iter()
        .filter(|service| service.served != Some(true));
    let unserved = unknown.map(|service| service.name.clone()).collect();
    let programs = deployed.programs.iter().map(|it| program(gateway, it));
    Ok(Json(DeployResponse {
        programs: programs.collect(),
        unserved,
        obsolete: deployed.obsolete,
        moving,
        services,
        replaced: deployed.replaced.into_iter().map(replaced_view).collect(),
        older: older.into_iter().map(older_view).collect(),
        migrated: migrated.into_iter().map(Into::into).collect(),
    }))
}

/// Compiles the scripts and previews the migration without deploying.
async fn dry_run(
    context: &Context,
    namespace: &Namespace,
    scripts: &Scripts,
    migrate: &MigrateRequest,
) -> Result<Json<DeployResponse>, GatewayError> {
    let programs = context.deployment()?.compiled(scripts).await?;
    context.deployment()?.check_editions(&programs)?;
    let obsolete = context
        .deployment()?
        .review(namespace, scripts, &programs)
        .await?;
    let options = MigrationOptions::parse(migrate)?;
    let (deployment, mut migrated) = (context.deployment()?, Vec::new());
    if scripts.requires_decisions {
        migrated = Box::pin(deployment.check_followers(namespace, &programs, true)).await?;
    }
    if !migrate.follow {
        migrated = deployment
            .migrate(namespace, &programs, &options, true)
            .await?;
    }
    let gateway = context.gateway()?;
    Ok(Json(DeployResponse {
        programs: programs.iter().map(|it| program(gateway, it)).collect(),
        unserved: Vec::new(),
        services: Vec::new(),
        replaced: Vec::new(),
        older: Vec::new(),
        moving: Vec::new(),
        obsolete,
        migrated: migrated.into_iter().map(Into::into).collect(),
    }))
}

/// `POST /v1/programs/{name}/rollback`: reactivates the worker's previous program.
pub(in crate::http) async fn rollback(
    State(context): State<Context>,
    path: PathParameters,
    caller: Caller,
    body: Body,
) -> Result<Json<RollbackResponse>, GatewayError> {
    let request = if body.is_empty() {
        MigrateRequest::default()
    } else {
        body.json()?
    };
    let gateway = context.gateway()?;
    let name = gateway.address(path.namespace(), path.get("name"), None)?;
    let options = MigrationOptions::parse(&request)?;
    let (own, worker) = (context.clone(), name.clone());
    let (program, migrations) = to_completion(async move {
        let done = own
            .deployment()?
            .rollback(&worker, &options, request.dry_run, caller.name());
        done.await
    })
    .await?;
    let missing = || GatewayError::NotFound(format!("the program has no worker {name}"));
    let worker = program.worker(name.name()).ok_or_else(missing)?;
    Ok(Json(RollbackResponse {
        served: DeployedWorkerView {
            worker: worker_view(gateway, &program, worker),
            file: program.source().name.clone(),
            program: program.hash().to_string(),
        },
        migrated: migrations.into_iter().map(Into::into).collect(),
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
) -> Result<Json<DeployedWorkerView>, GatewayError> {
    let shown = show(State(context.clone()), path.clone()).await?;
    let gateway = context.gateway()?;
    let name = gateway.address(path.namespace(), path.get("name"), None)?;
    context.deployment()?.undeploy(&name).await?;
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
        daemon: worker.options.daemon,
        keyed: worker.options.keyed(),
        reactive: worker.options.reactive,
        next_run: crate::schedules::Calendar::of(gateway).next_time(worker),
        edition: worker.is_async().then(|| program.edition().number()),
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

/// Collects the files of a request by their normalized paths.
pub(in crate::http) fn scripts(request: DeployRequest) -> Result<Scripts, GatewayError> {
    if request.files.is_empty() {
        return Err(GatewayError::BadRequest(
            "the request has no files".to_owned(),
        ));
    }
    if let Some(edition) = request.requires_edition
        && vm::Edition::from_number(edition).is_none()
    {
        return Err(GatewayError::BadRequest(format!(
            "this node does not support edition {edition}; upgrade the cluster"
        )));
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
    Ok(scripts)
}

fn program(gateway: &Gateway, deployed: &Deployed) -> ProgramView {
    let workers = deployed.program.workers().filter(|worker| worker.exported);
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

//! `troupe migrate`, `batch` and `jobs`: start, follow and cancel jobs, which run in the cluster.

mod report;

use std::process::ExitCode;
use std::time::Duration;

use api::{
    BatchAction, BatchPage, BatchView, InstanceFilter, JobStatus, MigrationPage, MigrationView,
    StartBatch, StartMigration,
};

use crate::arguments::{BatchArguments, JobsArguments, MigrateArguments, Output};
use crate::client::{Client, segment};
use crate::commands::confirmation;
use crate::commands::instances::all_instances::is_daemon_tree;
use crate::{output, timestamps};
use report::Job;

const POLL_MIN: Duration = Duration::from_millis(20);
const POLL_MAX: Duration = Duration::from_secs(1);

pub(in crate::commands) fn migrate(arguments: &MigrateArguments) -> anyhow::Result<ExitCode> {
    let client = Client::new(&arguments.client);
    confirmation::ask_about_restarts(&arguments.migration, arguments.dry_run)?;
    let options = arguments.migration.request(arguments.dry_run);
    let request = StartMigration {
        worker: arguments.name.clone(),
        program: arguments.to.clone(),
        dry_run: options.dry_run,
        accept: options.accept,
        place: options.place,
        restart: options.restart,
    };
    let started: MigrationView = client.post("/migrations", &request, None)?;
    let exit_code = follow(&client, started, arguments.client.output)?;
    super::suspended::print_hints(&client, [&arguments.name]);
    Ok(exit_code)
}

pub(in crate::commands) fn batch(arguments: &BatchArguments) -> anyhow::Result<ExitCode> {
    let client = Client::new(&arguments.client);
    let time = |text: &Option<String>| {
        text.as_deref()
            .map(timestamps::parse_time_or_ago)
            .transpose()
    };
    let labels = arguments
        .labels
        .iter()
        .map(|(name, value)| format!("{}={}", segment(name), segment(value)));
    if let (api::BatchAction::Cancel, Some(worker)) = (arguments.action, &arguments.worker) {
        crate::commands::instances::all_instances::explain_fields(&client, worker);
    }
    let filter = InstanceFilter {
        worker: arguments.worker.clone(),
        status: arguments.status.clone(),
        labels: labels.reduce(|all, label| format!("{all}&{label}")),
        since_ms: time(&arguments.since)?,
        before_ms: time(&arguments.before)?,
        key_prefix: arguments.key_prefix.clone(),
        program: arguments.program.clone(),
        code: arguments.code.clone(),
        problem: arguments.problem.clone(),
    };
    let request = StartBatch {
        filter: arguments.instances.is_empty().then_some(filter),
        instances: arguments.instances.clone(),
        dry_run: arguments.dry_run,
        copies: (arguments.copies || arguments.keep_copies).then_some(arguments.copies),
        ..StartBatch::new(arguments.action)
    };
    let consequence = match arguments.action {
        _ if arguments.yes || arguments.dry_run => None,
        BatchAction::Kill => Some(
            "this ends the selected runs without their undos, and discards the fields of actors",
        ),
        BatchAction::Restart => {
            Some("the selected runs may repeat their calls with new idempotency keys")
        }
        BatchAction::Cancel
            if arguments
                .worker
                .as_ref()
                .is_some_and(|it| is_daemon_tree(&client, it)) =>
        {
            Some("this discards the state of the selected daemons")
        }
        BatchAction::Cancel => Some("this ends the selected runs, and undoes their steps"),
        BatchAction::Erase if arguments.copies => Some(
            "this permanently erases the selected instances, their descendants, and the whole history of their recipients",
        ),
        BatchAction::Erase => Some("this erases the selected instances permanently"),
        _ => None,
    };
    if let Some(consequence) = consequence {
        confirmation::ask(consequence, "--dry-run shows the selection")?;
    }
    run_batch(&client, &request, arguments.client.output)
}

/// Starts a batch, and prints its result once it has ended.
pub(in crate::commands) fn run_batch(
    client: &Client,
    request: &StartBatch,
    form: Output,
) -> anyhow::Result<ExitCode> {
    follow(client, start_batch(client, request)?, form)
}

/// Starts a batch, and returns it once it has completed.
pub(in crate::commands) fn complete_batch(
    client: &Client,
    request: &StartBatch,
) -> anyhow::Result<BatchView> {
    let batch = await_end(client, start_batch(client, request)?)?;
    // The caller reports the outcomes of the instances.
    exit_code_of(&batch).map(|_| batch)
}

fn start_batch(client: &Client, request: &StartBatch) -> anyhow::Result<BatchView> {
    // A node of an earlier release would accept an empty filter.
    if let Some(filter) = &request.filter {
        filter.require_conditions().map_err(anyhow::Error::msg)?;
    }
    if let Some(worker) = request.filter.as_ref().and_then(|it| it.worker.as_ref()) {
        anyhow::ensure!(
            !is_unknown(client, worker),
            "there is no worker `{worker}`\nhint: `troupe list --count` lists the workers"
        );
    }
    client.post("/batches", request, None)
}

/// Returns whether a worker certainly is not deployed and has no instances, so that its name is probably misspelt.
fn is_unknown(client: &Client, worker: &str) -> bool {
    let deployed = client.get::<api::DeployedWorkerPage>("/programs");
    let counted = || client.get::<api::CountPage>("/instances/counts");
    deployed.is_ok_and(|page| page.workers.iter().all(|it| it.worker.name != worker))
        && counted().is_ok_and(|page| page.workers.iter().all(|it| it.name != worker))
}

pub(in crate::commands) fn run(arguments: &JobsArguments) -> anyhow::Result<ExitCode> {
    let client = Client::new(&arguments.client);
    let MigrationPage { migrations } = client.get("/migrations")?;
    let BatchPage { batches } = client.get("/batches")?;
    match &arguments.id {
        Some(id) if migrations.iter().any(|migration| migration.job.id == *id) => {
            open::<MigrationView>(&client, id, arguments)
        }
        Some(id) => open::<BatchView>(&client, id, arguments),
        None if arguments.client.output == Output::Json => {
            output::json(&serde_json::json!({ "migrations": migrations, "batches": batches }))?;
            Ok(ExitCode::SUCCESS)
        }
        None => {
            report::list(&migrations, &batches);
            Ok(ExitCode::SUCCESS)
        }
    }
}

fn open<J: Job>(client: &Client, id: &str, arguments: &JobsArguments) -> anyhow::Result<ExitCode> {
    let path = format!("{}/{}", J::PATH, segment(id));
    if !arguments.cancel {
        return follow(client, client.get::<J>(&path)?, arguments.client.output);
    }
    let job: J = client.delete(&path)?;
    match arguments.client.output {
        Output::Json => output::json(&job)?,
        Output::Table => output::line(&format!(
            "job {id} is {}: {}",
            report::status(job.common()),
            job.progress()
        )),
    }
    Ok(ExitCode::SUCCESS)
}

fn await_end<J: Job>(client: &Client, mut job: J) -> anyhow::Result<J> {
    let id = job.common().id.clone();
    let mut delay = POLL_MIN;
    let mut shown = None;
    while job.common().status == JobStatus::Running {
        if delay == POLL_MAX && shown != Some(job.progress()) {
            if shown.is_none() {
                eprintln!(
                    "the job runs in the cluster; if this command ends, follow it with `troupe jobs {id}`"
                );
            }
            eprintln!("{}", shown.insert(job.progress()));
        }
        std::thread::sleep(delay);
        delay = (delay * 2).min(POLL_MAX);
        job = client.get(&format!("{}/{id}", J::PATH))?;
    }
    Ok(job)
}

/// Waits until the job has ended, and prints its result.
fn follow<J: Job>(client: &Client, job: J, form: Output) -> anyhow::Result<ExitCode> {
    let job = await_end(client, job)?;
    match form {
        Output::Json => output::json(&job)?,
        Output::Table if job.common().status == JobStatus::Completed => job.print_result(),
        Output::Table => {}
    }
    exit_code_of(&job)
}

/// Fails if an ended job has not completed.
fn exit_code_of<J: Job>(job: &J) -> anyhow::Result<ExitCode> {
    match (job.common().status, &job.common().error) {
        (JobStatus::Completed, _) => Ok(job.exit_code()),
        (_, Some(error)) => anyhow::bail!("the job failed ({}): {error}", job.progress()),
        (_, None) => anyhow::bail!("the job was cancelled ({})", job.progress()),
    }
}

//! `troupe resume`: continues one instance, the paused instances of a worker, or its suspended runs.

use std::process::ExitCode;

use anyhow::{Context, bail, ensure};
use api::{BatchAction, InstanceFilter, ProblemGroup, ResumeDecision, StartBatch};

use super::deploys::{jobs, suspended};
use super::instances::{all_instances, pause};
use crate::arguments::{InstanceArguments, ResumeArguments};
use crate::client::{self, Client};

pub(super) fn run(arguments: &ResumeArguments) -> anyhow::Result<ExitCode> {
    let instance = &arguments.target.instance;
    if arguments.suspended || arguments.at.is_some() {
        return resume_suspended(instance, arguments.at.as_deref());
    }
    if arguments.target.all {
        all_instances::resume(instance)?;
        suspended::print_hints(&Client::new(&instance.client), [&instance.instance]);
    } else {
        pause::resume(
            instance,
            arguments.keep_program,
            decision(arguments)?.as_ref(),
        )?;
    }
    Ok(ExitCode::SUCCESS)
}

fn decision(arguments: &ResumeArguments) -> anyhow::Result<Option<ResumeDecision>> {
    if let Some(answer) = &arguments.answer {
        let value = serde_json::from_str(answer).context("--answer is not valid JSON")?;
        return Ok(Some(ResumeDecision::Answer { value }));
    }
    let refusal = (arguments.fail.clone()).map(|message| ResumeDecision::Fail { message });
    Ok(refusal.or(arguments.resend.then_some(ResumeDecision::Resend)))
}

fn resume_suspended(arguments: &InstanceArguments, at: Option<&str>) -> anyhow::Result<ExitCode> {
    let (name, None) = client::instance(&arguments.instance) else {
        bail!(
            "--suspended and --at require a worker name, but `{}` is an instance",
            arguments.instance
        );
    };
    let client = Client::new(&arguments.client);
    let problems: Vec<_> = match at {
        // One line can have several error codes, and each is a group.
        Some(at) => groups_at(&client, name, at)?
            .into_iter()
            .map(|group| Some(group.id))
            .collect(),
        None => vec![None],
    };
    let mut exit_code = ExitCode::SUCCESS;
    for problem in problems.iter().cloned() {
        let filter = InstanceFilter {
            worker: Some(name.to_owned()),
            status: Some("suspended".to_owned()),
            problem,
            ..InstanceFilter::default()
        };
        let request = StartBatch {
            action: BatchAction::Resume,
            filter: Some(filter),
            instances: Vec::new(),
            selection: None,
            dry_run: false,
        };
        if jobs::run_batch(&client, &request, arguments.client.output)? != ExitCode::SUCCESS {
            exit_code = ExitCode::FAILURE;
        }
    }
    if exit_code == ExitCode::SUCCESS {
        std::thread::sleep(pause::WATCH);
        let is_selected =
            |group: &ProblemGroup| at.is_none() || problems.contains(&Some(group.id.clone()));
        ensure!(
            !suspended::groups(&client, name).is_ok_and(|groups| groups.iter().any(is_selected)),
            "runs of {name} are suspended again\nhint: `troupe problems {name}` shows why"
        );
    }
    Ok(exit_code)
}

fn groups_at(client: &Client, name: &str, at: &str) -> anyhow::Result<Vec<ProblemGroup>> {
    let mut groups = suspended::groups(client, name)?;
    groups.retain(|group| suspended::location(group).as_deref() == Some(at));
    ensure!(
        !groups.is_empty(),
        "no run of {name} is suspended at {at}\nhint: `troupe problems {name}` lists the lines"
    );
    Ok(groups)
}

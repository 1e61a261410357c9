//! `troupe resume`: continues one instance, the paused instances of a worker, or its suspended runs.

mod group;

use std::process::ExitCode;

use anyhow::{Context, bail, ensure};
use api::{BatchAction, InstanceFilter, ProblemGroup, ResumeDecision, StartBatch};

use super::deploys::{jobs, suspended};
use super::instances::{all_instances, pause};
use crate::arguments::ResumeArguments;
use crate::client::{self, Client};

pub(super) fn run(arguments: &ResumeArguments) -> anyhow::Result<ExitCode> {
    let instance = &arguments.target.instance;
    if arguments.suspended || arguments.at.is_some() || arguments.confirm.is_some() {
        return resume_suspended(arguments);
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

fn resume_suspended(arguments: &ResumeArguments) -> anyhow::Result<ExitCode> {
    let target = &arguments.target.instance;
    let (name, None) = client::instance(&target.instance) else {
        bail!(
            "--suspended, --at and --confirm require a worker name, but `{}` is an instance",
            target.instance
        );
    };
    let client = Client::new(&target.client);
    let request = StartBatch {
        decision: decision(arguments)?,
        renew_keys: arguments.renew_keys,
        keep_program: arguments.keep_program,
        ..StartBatch::new(BatchAction::Resume)
    };
    if let Some(id) = &arguments.confirm {
        return group::confirm(&client, name, id, request, target.client.output);
    }
    let at = arguments.at.as_deref();
    let problems: Vec<_> = match at {
        // One line can have several error codes, and each is a group.
        Some(at) => groups_at(&client, name, at)?
            .into_iter()
            .map(|group| Some(group.id))
            .collect(),
        None => vec![None],
    };
    let batches = problems.iter().map(|problem| StartBatch {
        filter: Some(InstanceFilter {
            worker: Some(name.to_owned()),
            status: Some("suspended".to_owned()),
            problem: problem.clone(),
            ..InstanceFilter::default()
        }),
        ..request.clone()
    });
    if request.decision.is_some() {
        return group::preview(&client, name, batches, target.client.output);
    }
    let mut exit_code = ExitCode::SUCCESS;
    for batch in batches {
        if jobs::run_batch(&client, &batch, target.client.output)? != ExitCode::SUCCESS {
            exit_code = ExitCode::FAILURE;
        }
    }
    if exit_code == ExitCode::SUCCESS {
        std::thread::sleep(pause::WATCH);
        let is_selected =
            |group: &ProblemGroup| at.is_none() || problems.contains(&Some(group.id.clone()));
        ensure!(
            !suspended::groups(&client, name).is_ok_and(|groups| groups.iter().any(is_selected)),
            "runs of {name} are suspended again\nhint: `troupe problems {quoted_name}` shows why",
            quoted_name = crate::output::shell_word(name)
        );
    }
    Ok(exit_code)
}

fn groups_at(client: &Client, name: &str, at: &str) -> anyhow::Result<Vec<ProblemGroup>> {
    let mut groups = suspended::groups(client, name)?;
    groups.retain(|group| suspended::location(group).as_deref() == Some(at));
    ensure!(
        !groups.is_empty(),
        "no run of {name} is suspended at {at}\nhint: `troupe problems {quoted_name}` lists the lines",
        quoted_name = crate::output::shell_word(name)
    );
    Ok(groups)
}

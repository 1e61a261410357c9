//! `troupe kill`: terminates an instance without undoing anything. Messages in its mailbox start the next run or become
//! dead letters.

use api::{Accepted, InstanceView, Problem, TerminationView, WorkerModel};

use super::all_instances;
use crate::arguments::{InstanceArguments, KillArguments, Output};
use crate::client::{Client, instance_path};
use crate::commands::confirmation;
use crate::output;

pub(in crate::commands) fn run(
    KillArguments { target, yes }: &KillArguments,
) -> anyhow::Result<()> {
    let (arguments, name) = (&target.instance, &target.instance.instance);
    if !yes && target.all {
        let consequence =
            format!("this ends all instances of {name}, and discards their state and queued work");
        confirmation::ask(
            &consequence,
            "`troupe pause --all` stops them without a loss",
        )?;
    } else if !yes && is_running_actor(arguments) {
        let consequence = format!("this discards the fields and schedules of the actor {name}");
        confirmation::ask(
            &consequence,
            "`troupe cancel` ends its running methods and keeps them",
        )?;
    }
    if target.all {
        all_instances::kill(arguments)
    } else {
        kill(arguments)
    }
}

/// An instance that the client may not read counts as one. The request to kill reports any other error.
fn is_running_actor(arguments: &InstanceArguments) -> bool {
    match Client::new(&arguments.client).get::<InstanceView>(&instance_path(&arguments.instance)) {
        Ok(view) => view.model == Some(WorkerModel::Actor) && view.ended_ms.is_none(),
        Err(error) => (error.downcast_ref::<Problem>()).is_some_and(|it| it.status == 403),
    }
}

fn kill(arguments: &InstanceArguments) -> anyhow::Result<()> {
    let path = instance_path(&arguments.instance);
    let accepted = Client::new(&arguments.client).delete(&path);
    let accepted: Accepted =
        accepted.map_err(|error| all_instances::suggest(error, "kill", &arguments.instance))?;
    super::send::print(&accepted, arguments.client.output)?;
    if arguments.client.output == Output::Table {
        for left in accepted.left.iter().flat_map(left) {
            output::line(&format!("note      {left}"));
        }
        accepted
            .left
            .iter()
            .for_each(|left| super::get::unresolved(&left.unresolved));
        output::line(
            "killed    its timers and schedules have ended; messages in its mailbox start the next run or appear in `troupe dead-letters list`",
        );
    }
    Ok(())
}

/// Describes the saga steps and children that a killed run left behind.
fn left(left: &TerminationView) -> Vec<String> {
    let mut notes = Vec::new();
    if left.undos > 0 {
        notes.push(format!(
            "{} of its saga not undone; `troupe cancel` undoes steps, `troupe kill` does not",
            steps(left.undos)
        ));
    }
    notes.extend(children(left));
    notes
}

/// Describes what happens to the children of an ended run.
pub(in crate::commands) fn children(left: &TerminationView) -> Vec<String> {
    let cancelled = left.cancelled.iter();
    let cancelled = cancelled
        .map(|child| format!("{child} was cancelled because the run was waiting for its result"));
    let running = left.running.iter();
    let running = running.map(|child| {
        format!(
            "{child} keeps running; stop it with `troupe cancel {quoted_child}`",
            quoted_child = output::shell_word(child)
        )
    });
    let mut notes: Vec<String> = cancelled.chain(running).collect();
    if left.earlier > 0 {
        notes.push(format!(
            "{} earlier children keep running unless they have already ended",
            left.earlier
        ));
    }
    notes
}

pub(in crate::commands) fn steps(number: usize) -> String {
    match number {
        1 => "1 step".to_owned(),
        more => format!("{more} steps"),
    }
}

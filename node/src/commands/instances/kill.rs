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
    } else if !yes {
        confirm_loss(arguments)?;
    }
    if target.all {
        all_instances::kill(arguments)
    } else {
        kill(arguments)
    }
}

/// Asks if the next message would find an instance without its state. The request to kill reports any other error.
fn confirm_loss(arguments: &InstanceArguments) -> anyhow::Result<()> {
    let (client, name) = (Client::new(&arguments.client), &arguments.instance);
    let is_actor = match client.get::<InstanceView>(&instance_path(name)) {
        Ok(view) if view.model == Some(WorkerModel::Actor) => view.ended_ms.is_none(),
        Ok(view) => return confirm_daemon_loss(&client, &view),
        // It may be an actor.
        Err(error) => (error.downcast_ref::<Problem>()).is_some_and(|it| it.status == 403),
    };
    if !is_actor {
        return Ok(());
    }
    confirmation::ask(
        &format!("this discards the fields and schedules of the actor {name}"),
        "`troupe cancel` ends its running methods and keeps them",
    )
}

/// Asks before the end of a daemon tree discards its state.
pub(super) fn confirm_daemon_loss(client: &Client, view: &InstanceView) -> anyhow::Result<()> {
    let has_state =
        view.model == Some(WorkerModel::Tree) && view.ended_ms.is_none() && !view.state.is_empty();
    if !(has_state && all_instances::is_daemon_tree(client, &view.name)) {
        return Ok(());
    }
    confirmation::ask(
        &format!(
            "this discards the state of the daemon {}/{}",
            view.name, view.key
        ),
        "`troupe restart` keeps its named states, and `troupe pause` stops it without a loss",
    )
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

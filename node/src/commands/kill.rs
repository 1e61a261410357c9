//! `troupe kill`: ends an instance. What it had sent stands; what waits in its mailbox starts the next run, or
//! becomes dead letters.

use api::{Accepted, LeftView};

use super::isolation::all_instances;
use crate::arguments::{InstanceArguments, Output};
use crate::client::{Client, instance_path};
use crate::output;

/// Ends the instance.
///
/// # Errors
/// There is no such instance, or the cluster cannot be reached.
pub(super) fn run(arguments: &InstanceArguments) -> anyhow::Result<()> {
    let path = instance_path(&arguments.instance);
    let accepted = Client::new(&arguments.client).delete(&path);
    let accepted: Accepted =
        accepted.map_err(|error| all_instances::suggest(error, "kill", &arguments.instance))?;
    super::send::print(&accepted, arguments.client.output)?;
    if arguments.client.output == Output::Table {
        for left in accepted.left.iter().flat_map(left) {
            output::line(&format!("left      {left}"));
        }
        accepted
            .left
            .iter()
            .for_each(|left| super::get::unresolved(&left.unresolved));
        output::line(
            "killed    what waited in its mailbox starts its next run, or is among `troupe dead-letters list`",
        );
    }
    Ok(())
}

/// What a killed run leaves to whoever killed it.
fn left(left: &LeftView) -> Vec<String> {
    let mut said = Vec::new();
    if left.undos > 0 {
        said.push(format!(
            "{} of its saga not undone: `troupe cancel` would have done that",
            steps(left.undos)
        ));
    }
    said.extend(children(left));
    said
}

/// What becomes of the children of a run that has ended.
pub(super) fn children(left: &LeftView) -> Vec<String> {
    let cancelled = left.cancelled.iter();
    let cancelled =
        cancelled.map(|child| format!("{child} is cancelled: its result was waited for"));
    let running = left.running.iter();
    let running = running.map(|child| format!("{child} goes on: `troupe cancel {child}` ends it"));
    let mut said: Vec<String> = cancelled.chain(running).collect();
    if left.earlier > 0 {
        said.push(format!(
            "of {} earlier children those go on that have not ended",
            left.earlier
        ));
    }
    said
}

pub(super) fn steps(number: usize) -> String {
    match number {
        1 => "1 step".to_owned(),
        more => format!("{more} steps"),
    }
}

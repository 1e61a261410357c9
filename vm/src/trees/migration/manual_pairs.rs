//! Finds the commands that a `--place` pair names, and pairs them.

use super::commands::{Command, Kind, commands};
use crate::program::{Program, WorkerDefinition};
use crate::protocol::migration::{ManualPair, PlanError, is_at, is_line};

type Side<'a> = (&'a Program, &'a WorkerDefinition);

impl ManualPair {
    /// Pairs the two commands and returns their indices. Returns `None` if the old side does not occur, since the pair
    /// may be meant for another worker or program.
    pub(super) fn pair(
        &self,
        (old, before): (Side<'_>, &[Command]),
        (new, after): (Side<'_>, &[Command]),
        pairs: &mut [Option<usize>],
    ) -> Result<Option<(usize, usize)>, PlanError> {
        let (mut rows, mut columns) = (find(old, before, &self.old), find(new, after, &self.new));
        if rows.is_empty() {
            return Ok(None);
        }
        // One line can hold several commands. Prefer the kinds of command that occur on both the old and the new line,
        // and among those prefer waits.
        narrow(&mut rows, |row| {
            columns
                .iter()
                .any(|column| after[*column].kind == before[*row].kind)
        });
        narrow(&mut rows, |row| before[*row].kind.waits());
        let row = one(&rows, &self.old)?;
        narrow(&mut columns, |column| {
            after[*column].kind == before[row].kind
        });
        let column = one(&columns, &self.new)?;
        for pair in pairs.iter_mut().filter(|pair| **pair == Some(column)) {
            *pair = None;
        }
        pairs[row] = Some(column);
        Ok(Some((row, column)))
    }

    /// Returns whether the old side names a command of a worker.
    pub(crate) fn is_in_commands(&self, program: &Program, worker: &WorkerDefinition) -> bool {
        let commands = commands(program, worker);
        !find((program, worker), &commands, &self.old).is_empty()
    }
}

/// Removes the candidates that are not preferred, unless that would remove all of them.
fn narrow(candidates: &mut Vec<usize>, is_preferred: impl Fn(&usize) -> bool) {
    if candidates.iter().any(&is_preferred) {
        candidates.retain(is_preferred);
    }
}

fn one(found: &[usize], description: &str) -> Result<usize, PlanError> {
    match found {
        [one] => Ok(*one),
        [] => Err(PlanError::InvalidPair(format!(
            "`{description}` matches no wait or state in the new script"
        ))),
        more => Err(PlanError::InvalidPair(format!(
            "`{description}` matches {} waits or states; put them on separate lines, or name them with `as`",
            more.len()
        ))),
    }
}

/// Returns the commands on a line, or the states with a name.
fn find((program, worker): Side<'_>, commands: &[Command], description: &str) -> Vec<usize> {
    let is_match = |command: &Command| {
        if is_line(description) {
            let has_position = matches!(command.kind, Kind::Parallel | Kind::Items | Kind::Attempt);
            let is_pairable = command.kind.is_step() || has_position;
            is_pairable && is_at(&program.line_of(worker, command.at), description)
        } else {
            command.kind == Kind::State && command.name.as_deref() == Some(description)
        }
    };
    let found = commands.iter().enumerate();
    let found = found.filter(|(_, command)| is_match(command));
    let mut found: Vec<usize> = found.map(|(at, _)| at).collect();
    // Fall back to sends and other effects only if no command on the line waits.
    let is_effect = |kind: Kind| kind.is_step() && !kind.waits();
    narrow(&mut found, |at| !is_effect(commands[*at].kind));
    found
}

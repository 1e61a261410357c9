//! Pairs of old and new commands that the user specifies with `--place`, such as `14=22` or `page=account`.
//!
//! A pair names lines or states, and overrides the automatic alignment. An ambiguous pair is an error.

use std::str::FromStr;

use super::PlanError;
use super::commands::{Command, Kind, commands};
use crate::program::{Program, WorkerDefinition};
use crate::worker::tasks::table::Location;
use js::bytecode::standard::FileOrigin;

type Side<'a> = (&'a Program, &'a WorkerDefinition);

/// An old line or state name, and the new one that corresponds to it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ManualPair {
    pub(super) old: String,
    pub(super) new: String,
}

impl FromStr for ManualPair {
    type Err = String;

    fn from_str(text: &str) -> Result<ManualPair, String> {
        let parts = text
            .split_once('=')
            .map(|(old, new)| (old.trim(), new.trim()));
        match parts {
            Some((old, new)) if !old.is_empty() && !new.is_empty() => Ok(ManualPair {
                old: old.to_owned(),
                new: new.to_owned(),
            }),
            _ => Err(format!(
                "invalid pair `{text}`; expected OLD=NEW with line numbers such as 14=22 or state names such as \
                 page=account"
            )),
        }
    }
}

impl std::fmt::Display for ManualPair {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(out, "{}={}", self.old, self.new)
    }
}

impl ManualPair {
    /// Returns whether the old side of the pair occurs in a worker.
    #[must_use]
    pub fn is_in(&self, program: &Program, worker: &str) -> bool {
        let found = program.worker(worker);
        found.is_some_and(|worker| {
            if worker.is_async() {
                return self.is_in_functions(program);
            }
            let commands = commands(program, worker);
            !find((program, worker), &commands, &self.old).is_empty()
        })
    }

    /// Returns whether the old side is a name or a line of code in the script's own files.
    fn is_in_functions(&self, program: &Program) -> bool {
        let code = program.code();
        let Some(standard) = &code.standard else {
            return false;
        };
        let functions = code.functions.iter().zip(&standard.functions);
        let own = functions.filter(|(_, details)| details.origin == FileOrigin::Script);
        let mut spans = own.flat_map(|(function, _)| {
            function
                .spans
                .iter()
                .map(|(_, span)| span)
                .chain([&function.span])
        });
        match self.pairs_lines() {
            true => spans.any(|span| is_at(&Location::Offset(span.start).line(program), &self.old)),
            false => code.keys.iter().any(|key| *key == *self.old),
        }
    }

    /// Returns whether it pairs lines, as opposed to names.
    pub(super) fn pairs_lines(&self) -> bool {
        is_line(&self.old)
    }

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
    let is_match = |command: &Command| match is_line(description) {
        true => {
            let has_position = matches!(command.kind, Kind::Parallel | Kind::Items | Kind::Attempt);
            let is_pairable = command.kind.is_step() || has_position;
            is_pairable && is_at(&program.line_of(worker, command.at), description)
        }
        false => command.kind == Kind::State && command.name.as_deref() == Some(description),
    };
    let found = commands.iter().enumerate();
    let found = found.filter(|(_, command)| is_match(command));
    let mut found: Vec<usize> = found.map(|(at, _)| at).collect();
    // Fall back to sends and other effects only if no command on the line waits.
    let is_effect = |kind: Kind| kind.is_step() && !kind.waits();
    narrow(&mut found, |at| !is_effect(commands[*at].kind));
    found
}

fn is_line(description: &str) -> bool {
    let number = description.rsplit(':').next().unwrap_or(description);
    !number.is_empty() && number.bytes().all(|byte| byte.is_ascii_digit())
}

/// Returns whether a position such as `shop/orders.js:14` matches `14`, `orders.js:14` or the full form.
pub(super) fn is_at(line: &str, description: &str) -> bool {
    let rest = line.strip_suffix(description);
    rest.is_some_and(|rest| rest.is_empty() || rest.ends_with([':', '/']))
}

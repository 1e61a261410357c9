//! What the author says stands for what, where the scripts do not say it: lines of waits, or names of states.
//!
//! Before it: words such as `14=22` or `page=account`. After it: `places`, which takes them for certain.
//! Guarantees: a word that means nothing, or two things, is refused. Leaves to others: whether the place fits.

use std::str::FromStr;

use super::NoPlan;
use super::commands::{Command, Kind, commands};
use crate::program::{Program, WorkerDefinition};

type Side<'a> = (&'a Program, &'a WorkerDefinition);

/// One pair: what it was, and what it is now.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Placed {
    old: String,
    new: String,
}

impl FromStr for Placed {
    type Err = String;

    fn from_str(text: &str) -> Result<Placed, String> {
        let parts = text
            .split_once('=')
            .map(|(old, new)| (old.trim(), new.trim()));
        match parts {
            Some((old, new)) if !old.is_empty() && !new.is_empty() => Ok(Placed {
                old: old.to_owned(),
                new: new.to_owned(),
            }),
            _ => Err(format!(
                "`{text}` pairs nothing: write OLD=NEW, lines of waits such as 14=22 or names of states such as page=account"
            )),
        }
    }
}

impl std::fmt::Display for Placed {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(out, "{}={}", self.old, self.new)
    }
}

impl Placed {
    /// Whether a worker has what the pair says it was.
    #[must_use]
    pub fn is_in(&self, program: &Program, worker: &str) -> bool {
        let found = program.worker(worker);
        found.is_some_and(|worker| {
            let commands = commands(program, worker);
            !find((program, worker), &commands, &self.old).is_empty()
        })
    }

    /// Pairs the two commands, and returns them. What the old program does not have is left to the plans of others.
    pub(super) fn pair(
        &self,
        (old, before): (Side<'_>, &[Command]),
        (new, after): (Side<'_>, &[Command]),
        pairs: &mut [Option<usize>],
    ) -> Result<Option<(usize, usize)>, NoPlan> {
        let (mut rows, mut columns) = (find(old, before, &self.old), find(new, after, &self.new));
        if rows.is_empty() {
            return Ok(None);
        }
        // A line may also open a `race`, or send something: the commands that both lines have are meant, waits first.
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

/// Keeps the preferred candidates, if there are any.
fn narrow(candidates: &mut Vec<usize>, is_preferred: impl Fn(&usize) -> bool) {
    if candidates.iter().any(&is_preferred) {
        candidates.retain(is_preferred);
    }
}

fn one(found: &[usize], what: &str) -> Result<usize, NoPlan> {
    match found {
        [one] => Ok(*one),
        [] => Err(NoPlan::Unplaced(format!(
            "no wait and no state of the new script is `{what}`"
        ))),
        more => Err(NoPlan::Unplaced(format!(
            "`{what}` is {} waits or states: put them on lines of their own, or name them with `as`",
            more.len()
        ))),
    }
}

/// The waits of a line, or the states of a name.
fn find((program, worker): Side<'_>, commands: &[Command], what: &str) -> Vec<usize> {
    let number = what.rsplit(':').next().unwrap_or(what);
    let is_line = !number.is_empty() && number.bytes().all(|byte| byte.is_ascii_digit());
    let is_meant = |command: &Command| match is_line {
        true => {
            let has_place = matches!(command.kind, Kind::Parallel | Kind::Items | Kind::Attempt);
            let stands = command.kind.is_step() || has_place;
            stands && is_at(&program.line_of(worker, command.at), what)
        }
        false => command.kind == Kind::State && command.name.as_deref() == Some(what),
    };
    let found = commands.iter().enumerate();
    let found = found.filter(|(_, command)| is_meant(command));
    let mut found: Vec<usize> = found.map(|(at, _)| at).collect();
    // A step is only meant if nothing on its line waits.
    let is_effect = |kind: Kind| kind.is_step() && !kind.waits();
    narrow(&mut found, |at| !is_effect(commands[*at].kind));
    found
}

/// Whether `shop/orders.js:14` is `14`, `orders.js:14` or itself.
fn is_at(line: &str, what: &str) -> bool {
    let rest = line.strip_suffix(what);
    rest.is_some_and(|rest| rest.is_empty() || rest.ends_with([':', '/']))
}

//! What an author can do so that workers move that stay, in the words that a deploy takes.
//!
//! Before it: a plan, and why workers stay. After it: people. Leaves to others: whether the remedy is right.

use super::commands::{Command, commands};
use super::{Accepted, Plan, Stays};
use crate::program::Program;

/// Waits that are named of those that look alike.
const NAMED: usize = 3;

impl Plan {
    /// What helps workers that stay at a line of the old program, which is `FILE:LINE`.
    #[must_use]
    pub fn remedy(&self, old: &Program, new: &Program, at: &str, why: &Stays) -> Option<String> {
        let remedy = match why {
            Stays::Gone => return self.other_waits(old, new, at),
            Stays::Again(_) | Stays::Never(_) | Stays::Around(_) => {
                "if that is right: --accept order"
            }
            Stays::Lost(_) => {
                "if it is not needed any more: --accept lost; if it has another name: --place OLD=NEW"
            }
            Stays::Unclear(_) => {
                "or: --place OLD=NEW, with the names of both; if it is not needed any more: --accept lost"
            }
            Stays::Shape(_) => {
                "raise its `version`, with `migrate` where old values do not fit; or keep them as they are: --accept shape"
            }
            Stays::Later(_) => "or keep it as it is: --accept shape",
            Stays::Ambiguous { old: from, .. } => {
                return Some(format!(
                    "if it is another step, say where the old one is now: --place {}=LINE, or name both with `as`; if it has moved: --accept order",
                    short(old, from)
                ));
            }
            Stays::Attempt | Stays::NewKey { .. } => {
                "deploy again when the attempt is over; if the request may be repeated: --accept keys"
            }
            Stays::UndoNotRecorded(_) => "if these runs need not undo that step: --accept undo",
            Stays::Deadline => "migrate it again when the call has ended",
            Stays::Inside(_) | Stays::Branches | Stays::Undo => {
                "deploy again when it is past this wait, or begin it anew: --restart"
            }
            Stays::Unfit(_) | Stays::Failed(_) => return None,
        };
        Some(remedy.to_owned())
    }

    /// Whether a deploy accepts a pair, and can move the runs at a line with it, perhaps after an `--accept`.
    fn helps(&self, old: &Program, new: &Program, at: &str, pair: &str) -> bool {
        let plan = pair.parse().ok().and_then(|pair| {
            Plan::placed(old, new, &self.worker, Accepted::default(), &[pair]).ok()
        });
        let waits = plan.map(|plan| plan.waits(old, new)).unwrap_or_default();
        waits.iter().any(|(line, to)| {
            line == at && to.as_ref().err().is_none_or(|why| why.word().is_some())
        })
    }

    /// Which waits of the new program a wait may be now.
    fn other_waits(&self, old: &Program, new: &Program, at: &str) -> Option<String> {
        let (before, after) = (old.worker(&self.worker)?, new.worker(&self.worker)?);
        let waits = |command: &Command| command.kind.waits();
        let mut was = commands(old, before);
        was.retain(|command| waits(command) && old.line_of(before, command.at) == at);
        let is_alike = |command: &Command| {
            was.iter().any(|old| {
                let is_same_inside = old.inside != 0 && old.inside == command.inside;
                old.kind == command.kind && (old.own == command.own || is_same_inside)
            })
        };
        let now = commands(new, after);
        let alike = now
            .iter()
            .filter(|command| waits(command) && is_alike(command));
        let mut alike: Vec<String> = alike
            .map(|command| new.line_of(after, command.at))
            .collect();
        alike.dedup();
        let from = short(old, at);
        let has_lookalikes = !alike.is_empty();
        alike.retain(|to| self.helps(old, new, at, &format!("{from}={}", short(new, to))));
        let mut pairs = alike
            .iter()
            .map(|to| format!("--place {from}={}", short(new, to)));
        Some(match alike.as_slice() {
            [] if has_lookalikes => {
                "no wait that looks alike can take over: deploy again when it is past this wait, or --restart".to_owned()
            }
            [] => {
                format!("say which wait it is now: --place {from}=LINE; or begin anew: --restart")
            }
            [only] => format!("if it is the wait at {only} now: {}", pairs.next()?),
            several => format!(
                "these waits look alike: {}. Say which it is: {}",
                several[..several.len().min(NAMED)].join(", "),
                pairs.take(NAMED).collect::<Vec<_>>().join(" or ")
            ),
        })
    }
}

/// A line as `--place` takes it: its number alone where the program has one file.
fn short<'a>(program: &Program, at: &'a str) -> &'a str {
    match program.sources().len() {
        1 => at.rsplit(':').next().unwrap_or(at),
        _ => at,
    }
}

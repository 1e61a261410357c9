//! Suggests the deploy options and the edits that would let blocked runs migrate.

use super::Plan;
use crate::program::Program;
use crate::protocol::migration::{AcceptedRisks, Blocker};
use crate::trees::migration::commands::{Command, commands};

/// The maximum number of similar waits that a remedy lists.
const LISTED_MAX: usize = 3;

impl Plan {
    /// Returns a remedy for the runs that are blocked at `FILE:LINE` of the old program.
    #[must_use]
    pub fn remedy(
        &self,
        old: &Program,
        new: &Program,
        at: &str,
        reason: &Blocker,
    ) -> Option<String> {
        Some(match reason {
            Blocker::NoMatch if self.tasks.is_some() => format!(
                "give the new line of this wait with --place {}=LINE, or deploy again after the run has passed it",
                short(old, at)
            ),
            Blocker::NoMatch => self.other_waits(old, new, at)?,
            Blocker::Ambiguous { old: from, .. } => format!(
                "if these are different steps, give the old step's new line with --place {}=LINE, or name \
                 both with `as`; if the step has moved, use --accept order",
                short(old, from)
            ),
            Blocker::Differs { accept, .. } => {
                let meanings: Vec<&str> = accept.split(',').map(meaning_of).collect();
                format!("with --accept {accept}, {}", meanings.join("; "))
            }
            other => Plan::general_remedy(other)?.to_owned(),
        })
    }

    fn general_remedy(reason: &Blocker) -> Option<&'static str> {
        Some(match reason {
            Blocker::Unchecked => {
                "check the running instances with `troupe deploy --dry-run`, or recorded ones with `toSurvive`"
            }
            Blocker::MovedStep(_) => {
                "let these runs finish on their program; if the step should run again, give it another name"
            }
            Blocker::MovedIntoStep(_) => {
                "migrate these runs after that step has finished, or deploy the move without other changes"
            }
            Blocker::Outdated(_) => {
                "convert such values with a new `version` and `migrate`; if the new code handles them, use --accept shape"
            }
            Blocker::Repeated(_) | Blocker::Skipped(_) | Blocker::MovedAcrossBlock(_) => {
                "if this is intended, use --accept order"
            }
            Blocker::Lost(_) => {
                "if it is no longer needed, use --accept lost; if it was renamed, use --place OLD=NEW"
            }
            Blocker::AmbiguousState(_) => {
                "alternatively, pair the two names with --place OLD=NEW; if it is no longer needed, use --accept \
                 lost"
            }
            Blocker::Shape(_) => {
                "increase its `version` and add `migrate` to convert old values, or keep them unchanged with \
                 --accept shape"
            }
            Blocker::LaterVersion(_) => "alternatively, keep it unchanged with --accept shape",
            Blocker::Attempt | Blocker::NewKey { .. } => {
                "deploy again after the attempt has ended; if the request is safe to repeat, use --accept keys"
            }
            Blocker::UndoNotRecorded(_) => {
                "if these runs do not need to undo that step, use --accept undo"
            }
            Blocker::Deadline => "migrate again after the call has ended",
            Blocker::Form(..) => "use --restart, which passes the states to a new run",
            Blocker::Variable { .. } => {
                "if it was renamed, use --place OLD=NEW; otherwise compute it after the wait"
            }
            Blocker::Reference(_) => {
                "keep it under its old name; for a function, give its old and new line with --place OLD=NEW"
            }
            Blocker::Field(_) => {
                "give the field an initialiser, or increase `version` and set it in `migrate`; to leave it \
                 undefined, use --accept shape"
            }
            Blocker::Inside(_) | Blocker::Branches | Blocker::Undo | Blocker::Changed(_) => {
                "deploy again after the run has passed this wait, or restart it with --restart"
            }
            _ => return None,
        })
    }

    /// Returns whether the `--place` value `pair` lets the runs at line `at` migrate, possibly with an `--accept`.
    fn helps(&self, old: &Program, new: &Program, at: &str, pair: &str) -> bool {
        let plan = pair.parse().ok().and_then(|pair| {
            Plan::with_pairs(old, new, &self.worker, AcceptedRisks::default(), &[pair]).ok()
        });
        let waits = plan.map(|plan| plan.waits(old, new)).unwrap_or_default();
        waits.iter().any(|(line, to)| {
            line == at
                && to
                    .as_ref()
                    .err()
                    .is_none_or(|reason| reason.accept_value().is_some())
        })
    }

    /// Suggests new waits that may correspond to an unpaired old one.
    fn other_waits(&self, old: &Program, new: &Program, at: &str) -> Option<String> {
        let (before, after) = (old.worker(&self.worker)?, new.worker(&self.worker)?);
        let waits = |command: &Command| command.kind.waits();
        let mut was = commands(old, before);
        was.retain(|command| waits(command) && old.line_of(before, command.at) == at);
        let is_alike = |command: &Command| {
            was.iter().any(|old| {
                let is_same_inside = old.inside != 0 && old.inside == command.inside;
                old.kind == command.kind && (old.arguments == command.arguments || is_same_inside)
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
                "no similar wait is compatible; deploy again after the run has passed this wait, or use --restart".to_owned()
            }
            [] => {
                format!("give the new line of this wait with --place {from}=LINE, or restart the run with --restart")
            }
            [only] => format!("if this wait is now at {only}, use {}", pairs.next()?),
            several => format!(
                "similar waits are at {}; choose one with {}",
                several[..several.len().min(LISTED_MAX)].join(", "),
                pairs.take(LISTED_MAX).collect::<Vec<_>>().join(" or ")
            ),
        })
    }
}

/// Returns what the source of an actor must say so that its instances can move with their data.
#[must_use]
pub fn source_remedy(blocker: &Blocker) -> &'static str {
    match blocker {
        Blocker::Lost(_) => {
            "if it was renamed, add the option `formerly: { NEW: \"OLD\" }`; to drop it, raise `version` and add `migrate`, \
             which must delete it from any nested object, and must not repeat an earlier conversion"
        }
        Blocker::Field(_) => {
            "give the field an initializer instead, or raise the option `version`, and set the field in `migrate`"
        }
        Blocker::Failed(_) | Blocker::Table(_) => "then deploy again",
        Blocker::Form(..) => {
            "deploy it under a new name, or keep only its state with `troupe deploy --restart`"
        }
        Blocker::Reference(value) | Blocker::Changed(value)
            if value.contains("npm:") || value.contains("troupe:") =>
        {
            "if the field holds data, raise `version` and build it again in `migrate`; if it holds only a client, list \
             it in the option `transient`, which discards its value"
        }
        Blocker::Reference(value) if value.starts_with("a value") => {
            "if it was renamed, add `const OLD = NEW` after its declaration; otherwise, or if another class has \
             taken its place, keep it for this deploy, raise \
             `version`, and replace the stored values in a `migrate` that refers to it, as in `value instanceof OLD`"
        }
        Blocker::Reference(_) | Blocker::Variable { .. } => {
            "raise `version` and replace the stored function in `migrate`; if a field holds only that function, you can \
             list it in the option `transient`, which discards its value"
        }
        _ => "raise the option `version`, and convert the fields with `migrate`",
    }
}

/// Returns what the source of a workflow must say so that its runs can move in `upgrade()`.
#[must_use]
pub fn upgrade_remedy(blocker: &Blocker) -> &'static str {
    match blocker {
        Blocker::Lost(_) | Blocker::Incompatible(_) => {
            "keep the variable under its old name; a rename must not also change how it is computed"
        }
        Blocker::Variable { .. } => {
            "if it was renamed, keep its old name; otherwise declare it without a value, and set it after `upgrade()` \
             with `??=`"
        }
        Blocker::Shape(_) => {
            "keep its initial value, and add the properties after `upgrade()` with `??=`"
        }
        _ => "keep the loop and its call of `upgrade()` in the same function",
    }
}

/// Says what happens to a run if the user accepts a kind of difference.
fn meaning_of(accept: &str) -> &'static str {
    match accept {
        "order" => {
            "a step that now precedes the wait never runs, and one that now follows it runs again"
        }
        "requests" => "past requests stand as they were sent",
        "values" => "variables keep their values (--accept recompute takes the new ones instead)",
        "keys" => "a retry may repeat a request",
        "undo" => "the undos are as described",
        "recompute" => "variables get the values of the replay",
        _ => "runs continue unchecked, with the values that they have",
    }
}

/// Formats a line for `--place`, omitting the file name if the program has only one file besides the runtime's.
fn short<'a>(program: &Program, at: &'a str) -> &'a str {
    let files = program.sources().iter();
    match files
        .filter(|file| !file.name.starts_with("troupe:"))
        .count()
    {
        1 => at.rsplit(':').next().unwrap_or(at),
        _ => at,
    }
}

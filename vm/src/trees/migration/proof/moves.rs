//! Checks that no step has moved to another [`Zone`], for example from before the run's position to after it.
//!
//! Within each zone, old and new steps are matched by `--place`, name or `key`, then by equal text. The rest were
//! removed, added or edited. An unmatched old step and an unmatched new step with the same target but different zones
//! might be one step that was edited and moved, so each such pair blocks the migration unless it can be ruled out.

use std::cmp::Ordering;
use std::collections::BTreeSet;

use super::view::{Comparison, Step, Zone};
use crate::protocol::migration::Blocker;
use crate::trees::migration::commands::{Command, Kind};

pub(super) struct Matching<'a> {
    comparison: &'a Comparison<'a>,
    /// The old and new steps that are the same and have the same zone.
    kept: Vec<(Step<'a>, Step<'a>)>,
    /// The unmatched steps of the old program.
    removed: Vec<Step<'a>>,
    /// The unmatched steps of the new program.
    added: Vec<Step<'a>>,
    /// The names of all message targets in the old program, and in the new program.
    targets: [BTreeSet<&'a str>; 2],
}

impl<'a> Matching<'a> {
    pub(super) fn new(comparison: &'a Comparison<'a>) -> Matching<'a> {
        let (removed, added) = (comparison.old.steps(), comparison.new.steps());
        let targets = |steps: &[Step<'a>]| {
            steps
                .iter()
                .filter_map(|step| step.command.receiver())
                .collect()
        };
        let mut matching = Matching {
            comparison,
            kept: Vec::new(),
            targets: [targets(&removed), targets(&added)],
            removed,
            added,
        };
        matching.cancel(Matching::is_named_alike);
        matching.cancel(|matching, old, new| {
            let is_named_elsewhere = matching
                .added
                .iter()
                .any(|other| matching.is_named_alike(old, other));
            !is_named_elsewhere && is_equal(old.command, new.command)
        });
        matching
    }

    fn cancel(&mut self, is_same: impl Fn(&Self, &Step<'a>, &Step<'a>) -> bool) {
        for old in std::mem::take(&mut self.removed) {
            match self
                .added
                .iter()
                .position(|new| new.zone == old.zone && is_same(self, &old, new))
            {
                Some(at) => self.kept.push((old, self.added.remove(at))),
                None => self.removed.push(old),
            }
        }
    }

    /// Returns whether the user has marked two steps as the same, through `--place`, an `as` name or a `key`.
    fn is_named_alike(&self, old: &Step<'a>, new: &Step<'a>) -> bool {
        let is_paired = old
            .index
            .zip(new.index)
            .is_some_and(|pair| self.comparison.manual_pairs.contains(&pair));
        let (old, new) = (old.command, new.command);
        is_paired
            || old.name.is_some() && old.name == new.name
            || old.key.is_some() && old.key == new.key
    }

    pub(super) fn check(&self) -> Result<(), Blocker> {
        for old in &self.removed {
            let elsewhere = self
                .added
                .iter()
                .filter(|new| new.zone != old.zone && old.index.or(new.index).is_some());
            for new in elsewhere {
                if self.is_named_alike(old, new) || is_equal(old.command, new.command) {
                    return Err(moved(old, new));
                }
                if self.may_be_edit(old, new) && !self.is_ruled_out(old, new) {
                    return Err(self.ambiguous(old, new));
                }
            }
        }
        Ok(())
    }

    /// Returns the indices of the new commands that the old command at index `old` may have become, in the same worker.
    pub(super) fn successors(&self, old: usize) -> Vec<usize> {
        let is_old = |step: &Step<'_>| step.index == Some(old);
        if let Some((_, new)) = self.kept.iter().find(|(old, _)| is_old(old)) {
            return new.index.into_iter().collect();
        }
        let edits = self
            .removed
            .iter()
            .filter(|old| is_old(old))
            .flat_map(|old| self.edits_of(old));
        edits.filter_map(|new| new.index).collect()
    }

    /// Returns the added steps that may be edited versions of the removed step `old` and are in the same zone.
    fn edits_of<'s>(&'s self, old: &'s Step<'a>) -> impl Iterator<Item = &'s Step<'a>> {
        self.added
            .iter()
            .filter(move |new| new.zone == old.zone && self.may_be_edit(old, new))
    }

    /// Returns the removed steps that may be earlier versions of the added step `new` and are in the same zone.
    fn originals_of<'s>(&'s self, new: &'s Step<'a>) -> impl Iterator<Item = &'s Step<'a>> {
        self.removed
            .iter()
            .filter(move |old| old.zone == new.zone && self.may_be_edit(old, new))
    }

    fn may_be_edit(&self, old: &Step<'a>, new: &Step<'a>) -> bool {
        let (old, new) = (old.command, new.command);
        let have_other_names = old
            .name
            .as_ref()
            .zip(new.name.as_ref())
            .is_some_and(|(old, new)| old != new);
        if have_other_names || family(old.kind).is_none() || family(old.kind) != family(new.kind) {
            return false;
        }
        let (Some(was), Some(is)) = (old.receiver(), new.receiver()) else {
            // A target that is computed at run time could equal any other target.
            return true;
        };
        let is_renamed = !self.targets[1].contains(was) && !self.targets[0].contains(is);
        was == is || is_renamed && !shared(old, new).is_empty()
    }

    /// Returns whether `new` can be ruled out as a moved and edited `old`. It can if a step that stayed in its zone is
    /// a better match, measured by the names and literals that the arguments have in common.
    fn is_ruled_out(&self, old: &Step<'a>, new: &Step<'a>) -> bool {
        let crossing = shared(old.command, new.command);
        let edits: Vec<_> = self
            .edits_of(old)
            .map(|edit| shared(old.command, edit.command))
            .collect();
        let originals: Vec<_> = self
            .originals_of(new)
            .map(|original| shared(original.command, new.command))
            .collect();
        let covers = |words: &BTreeSet<&str>| words.is_superset(&crossing);
        if edits
            .iter()
            .chain(&originals)
            .any(|words| covers(words) && words.len() > crossing.len())
        {
            return true;
        }
        // On a tie, require that each zone has as many similar steps removed as added, so that none has moved.
        let is_balanced = |zone: Zone<'_>| {
            let removed = self
                .removed
                .iter()
                .filter(|other| other.zone == zone && self.may_be_edit(other, new));
            let added = self
                .added
                .iter()
                .filter(|other| other.zone == zone && self.may_be_edit(old, other));
            removed.count() == added.count()
        };
        let is_output = old.command.receiver() == Some("outbox");
        edits.iter().any(covers)
            && is_balanced(old.zone)
            && (is_output || is_balanced(new.zone) && originals.iter().any(covers))
    }

    fn ambiguous(&self, old: &Step<'a>, new: &Step<'a>) -> Blocker {
        match old.index.zip(new.index) {
            Some((was, is)) => Blocker::Ambiguous {
                step: old.command.described(),
                old: self.comparison.old.line(was),
                new: self.comparison.new.line(is),
            },
            None => moved(old, new),
        }
    }
}

fn is_equal(old: &Command, new: &Command) -> bool {
    let have_other_names = old
        .name
        .as_ref()
        .zip(new.name.as_ref())
        .is_some_and(|(old, new)| old != new);
    let kind = |command: &Command| family(command.kind).unwrap_or(command.kind);
    !have_other_names
        && (kind(old), &old.arguments, &old.target) == (kind(new), &new.arguments, &new.target)
}

/// Returns one representative for kinds that an edit can turn into each other, such as `send` and `call`. Returns
/// `None` for waits: they have no side effect, so an edited wait can safely count as a new one.
const fn family(kind: Kind) -> Option<Kind> {
    match kind {
        Kind::Send | Kind::Call => Some(Kind::Send),
        Kind::Spawn | Kind::Run => Some(Kind::Spawn),
        Kind::Reply | Kind::Kill | Kind::Update => Some(kind),
        _ => None,
    }
}

/// Returns the names and literals that occur in the arguments of both commands.
fn shared<'a>(old: &'a Command, new: &'a Command) -> BTreeSet<&'a str> {
    let words = |command: &'a Command| -> BTreeSet<&'a str> {
        let words = command
            .body
            .split(|character: char| !character.is_alphanumeric());
        words.filter(|word| !word.is_empty()).collect()
    };
    &words(old) & &words(new)
}

fn moved(old: &Step<'_>, new: &Step<'_>) -> Blocker {
    let step = old.command.described();
    match (old.zone, new.zone) {
        (
            Zone::Own {
                side: was, region, ..
            },
            Zone::Own {
                side: is,
                region: other,
                ..
            },
        ) if region == other => match was.cmp(&is) {
            Ordering::Less => Blocker::Repeated(step),
            Ordering::Greater => Blocker::Skipped(step),
            Ordering::Equal => Blocker::MovedAcrossBlock(step),
        },
        _ => Blocker::MovedAcrossBlock(step),
    }
}

//! Pairs the waits of an old function with those of its counterpart, and plans the move of a call from each.

use std::collections::BTreeMap;

use super::bodies::{Body, Step, StepKind};
use super::flow::Flow;
use super::fresh::plan_variables;
use super::functions::is_identical;
use super::plan::FrameMove;
use super::registers;
use super::registers::Place;
use super::script::Script;
use super::terms::{Kind, Term};
use crate::protocol::migration::{AcceptedRisks, Blocker, ManualPair, PlanError, align, is_at};

/// The outcome for each `Suspend` instruction of a function.
type Moves = Vec<(u32, Result<FrameMove, Blocker>)>;

pub(super) struct FramePlanner<'a> {
    pub(super) old: &'a Script<'a>,
    pub(super) new: &'a Script<'a>,
    pub(super) accepted: AcceptedRisks,
    pub(super) manual: &'a [ManualPair],
    /// The worker's old function, if only the runtime calls it.
    pub(super) main: Option<u32>,
    /// A variable of each old function that may have exchanged its name with another.
    pub(super) doubts: &'a BTreeMap<u32, String>,
}

fn is_wait(step: &Step) -> bool {
    matches!(step.kind, StepKind::Wait(_))
}

/// Returns 0 for steps that cannot correspond. An identical step outweighs many that only have the same target.
fn similarity(old: &Step, new: &Step) -> u32 {
    if let Some((before, after)) = old.term.step_name().zip(new.term.step_name()) {
        return 1000 * u32::from(before == after && is_wait(old) == is_wait(new));
    }
    let is_comparable = std::mem::discriminant(&old.kind) == std::mem::discriminant(&new.kind)
        && old.term.label == new.term.label;
    match (is_comparable, old.term.hash == new.term.hash) {
        (false, _) => 0,
        (true, true) => 100,
        (true, false) => u32::from(!matches!(old.kind, StepKind::Closure(_))),
    }
}

/// Returns the index of the counterpart of each old step.
fn pair_steps(old: &Body, new: &Body) -> Vec<Option<usize>> {
    let (olds, news) = (&old.steps, &new.steps);
    let mut pairs = align(olds.len(), news.len(), |row, column| {
        similarity(&olds[row], &news[column])
    });
    // A wait that occurs once on each side pairs wherever it has moved. A replay checks the order of steps.
    for (row, step) in olds.iter().enumerate().filter(|(_, step)| is_wait(step)) {
        let twins = |all: &[Step]| -> Vec<usize> {
            let twins = all
                .iter()
                .enumerate()
                .filter(|(_, other)| is_wait(other) && other.term.hash == step.term.hash);
            twins.map(|(at, _)| at).collect()
        };
        if let ([_], [column]) = (&twins(olds)[..], &twins(news)[..]) {
            force(&mut pairs, row, *column);
        }
    }
    pairs
}

fn force(pairs: &mut [Option<usize>], row: usize, column: usize) {
    for (at, pair) in pairs.iter_mut().enumerate() {
        *pair = if at == row {
            Some(column)
        } else {
            pair.filter(|other| *other != column)
        };
    }
}

/// Returns whether the new code can handle every outcome of a wait that the old code has begun.
fn accepts_outcomes(old: &Term, new: &Term) -> bool {
    let (Kind::Call(callee, before), Kind::Call(_, after)) = (&old.kind, &new.kind) else {
        return true;
    };
    let options = |arguments: &[std::rc::Rc<Term>], name: &str| {
        arguments
            .last()
            .is_some_and(|last| last.property(name).is_some())
    };
    let has_predicate = |arguments: &[std::rc::Rc<Term>]| {
        arguments
            .first()
            .is_some_and(|first| !matches!(first.kind, Kind::Object(_) | Kind::Literal(_)))
    };
    // A function literal is replaced by its counterpart. Any other predicate stays the one that was passed.
    let keeps_predicate = match (before.first(), after.first()) {
        _ if !has_predicate(before) || !has_predicate(after) => {
            has_predicate(before) == has_predicate(after)
        }
        (Some(old), Some(new)) => {
            old.label == new.label
                && (matches!(old.kind, Kind::Function(_)) || old.hash == new.hash)
        }
        _ => false,
    };
    let keeps_timeout = !options(before, "timeout")
        || (options(after, "timeout")
            && options(before, "otherwise") == options(after, "otherwise"));
    match callee.label.as_str() {
        _ if !matches!(callee.kind, Kind::Api) => true,
        "receive" | "until" => keeps_predicate && keeps_timeout,
        _ => keeps_timeout,
    }
}

impl FramePlanner<'_> {
    pub(super) fn plan(&self, from: u32, to: u32) -> Result<Moves, PlanError> {
        let (old, new) = (self.old, self.new);
        let (before, after) = (old.body(from), new.body(to));
        let functions = old.unit.function(from).zip(new.unit.function(to));
        let Some((was, is)) = functions.filter(|_| before.waits().next().is_some()) else {
            return Ok(Vec::new());
        };
        let is_identical = is_identical((old.unit, from), (new.unit, to)) && self.manual.is_empty();
        // Identical instructions can create other closures, so the steps are still aligned by their contents.
        let mut pairs = pair_steps(before, after);
        self.pair_manually((from, to), &mut pairs)?;
        let flows = [
            Flow::new(old.unit.code, was.0, before),
            Flow::new(new.unit.code, is.0, after),
        ];
        let plan = |wait: &Step, other: &Step| {
            if was.1.kind != is.1.kind {
                return Err(Blocker::Changed(old.unit.describe_function(from)));
            }
            if wait.kind != other.kind || !accepts_outcomes(&wait.term, &other.term) {
                return Err(Blocker::Changed(format!(
                    "the expression at {}",
                    old.unit.line_at(from, wait.at)
                )));
            }
            let mut frame = FrameMove {
                function: to,
                instruction: other.at,
                registers: None,
                dropped_states: Vec::new(),
                shifts: Vec::new(),
            };
            if !is_identical || wait.at != other.at {
                let old = Place::new(old, (from, was), &flows[0], wait.at);
                let new = Place::new(new, (to, is), &flows[1], other.at);
                let (mut registers, dropped) =
                    registers::plan(old, new, self.accepted, self.main == Some(from))?;
                if self.new.upgrades(to).any(|at| at == other.at) {
                    self.check_names(from)?;
                    plan_variables(old, new, self.accepted.back, &mut registers);
                }
                (frame.registers, frame.dropped_states) = (Some(registers), dropped);
            }
            Ok(frame)
        };
        let waits = before
            .steps
            .iter()
            .zip(pairs)
            .filter(|(step, _)| is_wait(step));
        let moves = waits.map(|(wait, pair)| {
            let other = pair
                .and_then(|at| after.steps.get(at))
                .ok_or(Blocker::NoMatch);
            (wait.at, other.and_then(|other| plan(wait, other)))
        });
        Ok(moves.collect())
    }

    fn check_names(&self, function: u32) -> Result<(), Blocker> {
        match self.doubts.get(&function) {
            Some(name) if self.manual.is_empty() => Err(Blocker::Incompatible(format!(
                "another variable is computed as `{name}` was, so their values could be exchanged"
            ))),
            _ => Ok(()),
        }
    }

    fn pair_manually(
        &self,
        (from, to): (u32, u32),
        pairs: &mut [Option<usize>],
    ) -> Result<(), PlanError> {
        let waits_at = |script: &Script<'_>, function: u32, line: &str| -> Vec<usize> {
            let steps = script.body(function).steps.iter().enumerate();
            let found = steps.filter(|(_, step)| {
                is_wait(step) && is_at(&script.unit.line_at(function, step.at), line)
            });
            found.map(|(at, _)| at).collect()
        };
        let is_own = self.old.unit.function(from).is_some_and(|(_, details)| {
            details.origin == js::bytecode::standard::FileOrigin::Script
        });
        for pair in self
            .manual
            .iter()
            .filter(|pair| is_own && pair.pairs_lines())
        {
            let (rows, columns) = (
                waits_at(self.old, from, &pair.old),
                waits_at(self.new, to, &pair.new),
            );
            if !rows.is_empty() && rows.len() != columns.len() {
                return Err(PlanError::InvalidPair(format!(
                    "`{pair}` must name lines of the same function that have the same number of waits; the old line \
                     has {}, and the new one has {}",
                    rows.len(),
                    columns.len()
                )));
            }
            rows.into_iter()
                .zip(columns)
                .for_each(|(row, column)| force(pairs, row, column));
        }
        Ok(())
    }
}

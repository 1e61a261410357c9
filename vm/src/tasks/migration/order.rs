//! Finds the steps that each side of a wait has gained or lost.
//!
//! A step counts with the steps of the functions that it calls or creates, so extracting code into a helper neither
//! hides a move nor looks like one. Steps are compared both whole and by target, which finds one that was also edited.

use std::collections::{BTreeMap, BTreeSet};

use super::bodies::{Step, StepKind};
use super::plan::Shift;
use super::script::Script;
use super::terms::{Kind, hash};

/// A step within a function's own code or the code that it calls.
struct Occurrence<'a> {
    /// The instruction of the outermost function through which it is reached.
    at: u32,
    function: u32,
    step: &'a Step,
}

/// The steps of a function, including those of its callees.
pub(super) struct Sequence<'a> {
    script: &'a Script<'a>,
    steps: Vec<Occurrence<'a>>,
}

/// Returns the functions of the script that a step runs, judging by name.
fn callees(script: &Script<'_>, step: &Step) -> Vec<u32> {
    match (&step.kind, &step.term.kind) {
        (StepKind::Closure(function), _)
            if script.functions_named("").binary_search(function).is_ok() =>
        {
            vec![*function]
        }
        (StepKind::Call, Kind::Call(callee, _)) => {
            let name = match &callee.kind {
                Kind::Member(holder, name)
                    if holder.label == "this" || matches!(holder.kind, Kind::Module(_)) =>
                {
                    name
                }
                _ => &callee.label,
            };
            script.functions_named(name).to_vec()
        }
        _ => Vec::new(),
    }
}

impl<'a> Sequence<'a> {
    pub(super) fn of(script: &'a Script<'a>, function: u32) -> Sequence<'a> {
        let mut steps = Vec::new();
        for outer in &script.body(function).steps {
            let (mut open, mut seen) = (vec![(function, outer)], BTreeSet::from([function]));
            while let Some((function, step)) = open.pop() {
                for callee in callees(script, step)
                    .into_iter()
                    .filter(|callee| seen.insert(*callee))
                {
                    open.extend(script.body(callee).steps.iter().map(|step| (callee, step)));
                }
                if !matches!(step.kind, StepKind::Closure(_)) {
                    steps.push(Occurrence {
                        at: outer.at,
                        function,
                        step,
                    });
                }
            }
        }
        Sequence { script, steps }
    }

    /// Groups the steps by key and by whether they precede the wait.
    fn groups(&self, wait: &Step) -> BTreeMap<(u64, bool), Vec<&Occurrence<'a>>> {
        let mut groups = BTreeMap::<_, Vec<_>>::new();
        for occurrence in self
            .steps
            .iter()
            .filter(|occurrence| !std::ptr::eq(occurrence.step, wait))
        {
            let term = &occurrence.step.term;
            let keys = match occurrence.step.kind {
                StepKind::Wait(_) => vec![hash(&term.label, [0])],
                _ => vec![hash(&term.label, []), term.hash],
            };
            let name = term.step_name().map(|name| hash(name, [keys.len() as u64]));
            for key in keys.into_iter().chain(name) {
                groups
                    .entry((key, occurrence.at < wait.at))
                    .or_default()
                    .push(occurrence);
            }
        }
        groups
    }
}

/// Compares the steps around a wait with those around its counterpart.
pub(super) fn shifts(sequences: [&Sequence<'_>; 2], waits: [&Step; 2]) -> Vec<Shift> {
    let groups = [sequences[0].groups(waits[0]), sequences[1].groups(waits[1])];
    let mut shifts = Vec::new();
    for side in [0, 1] {
        for (&(key, is_before), occurrences) in &groups[side] {
            let others = groups[1 - side].get(&(key, is_before)).map_or(0, Vec::len);
            let Some(Occurrence { at, function, step }) = occurrences.get(others) else {
                continue;
            };
            let is_nested = (waits[side].term.start..waits[side].at).contains(at);
            shifts.push(Shift {
                key,
                step: match step.kind {
                    StepKind::Assignment => format!("the assignment to `{}`", step.term.label),
                    _ => format!("`{}`", step.term.label),
                },
                at: sequences[side].script.unit.line_at(*function, step.at),
                is_before,
                is_added: side == 1,
                is_wait: matches!(step.kind, StepKind::Wait(_)) && !is_nested,
                is_nested,
            });
        }
    }
    shifts
}

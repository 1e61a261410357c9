//! Decides where each slot of a suspended call gets its value in the new function.
//!
//! Variables pair by name. The compiler's temporaries pair by their role, such as the iterator of a loop.

use super::bodies::{Body, key, variable_at};
use super::captures::is_assigned;
use super::flow::Flow;
use super::plan::{Register, Source};
use super::script::Script;
use super::states;
use super::terms::{Kind, Term};
use crate::protocol::migration::{AcceptedRisks, Blocker};
use js::bytecode::standard::{Details, Variable};
use js::bytecode::{Function, Instruction};
use js::data::Data;

/// A function at one of its waits.
#[derive(Clone, Copy)]
pub(super) struct Place<'a> {
    pub(super) script: &'a Script<'a>,
    pub(super) index: u32,
    pub(super) function: &'a Function,
    pub(super) details: &'a Details,
    pub(super) flow: &'a Flow<'a>,
    pub(super) at: u32,
}

/// The purpose of a slot that has no name.
#[derive(Debug, PartialEq)]
enum Role<'a> {
    Loop(&'a str),
    /// The reason why a `finally` block runs.
    Completion,
    /// The error that a `catch` or `finally` block handles.
    Caught,
    Value(Vec<u64>),
}

impl<'a> Place<'a> {
    pub(super) fn new(
        script: &'a Script<'a>,
        (index, (function, details)): (u32, (&'a Function, &'a Details)),
        flow: &'a Flow<'a>,
        at: u32,
    ) -> Place<'a> {
        Place {
            script,
            index,
            function,
            details,
            flow,
            at,
        }
    }

    pub(super) fn body(&self) -> &'a Body {
        self.script.body(self.index)
    }

    fn slots(&self) -> std::ops::Range<u16> {
        match self.function.instructions.get(self.at as usize) {
            Some(Instruction::Suspend { slots, .. }) => 0..*slots,
            _ => 0..0,
        }
    }

    /// Returns the variables in scope with their names, outermost first.
    pub(super) fn variables(&self) -> Vec<(String, &'a Variable)> {
        let variables = self
            .slots()
            .filter_map(|slot| variable_at(self.details, slot, self.at));
        variables
            .map(|variable| (self.script.name_in(self.index, variable.name), variable))
            .collect()
    }

    fn is_parameter(&self, variable: &Variable) -> bool {
        variable.slot < self.function.parameters + u16::from(self.function.has_rest)
            || variable.start == 0
    }

    /// Returns the initialiser of a variable if it precedes the wait.
    pub(super) fn initialiser(&self, variable: &Variable) -> Option<&'a Term> {
        let first = self.body().writes_to(variable).next();
        first
            .filter(|(at, _)| *at < self.at)
            .map(|(_, term)| &**term)
    }

    pub(super) fn has_value(&self, variable: &Variable) -> bool {
        self.is_parameter(variable) || self.initialiser(variable).is_some()
    }

    /// Returns whether a variable is declared with `let` or `const`, and so is uninitialised at first.
    pub(super) fn is_lexical(&self, variable: &Variable) -> bool {
        let first = self.function.instructions.get(variable.start as usize);
        matches!(first, Some(Instruction::ClearSlot(slot) | Instruction::ClearCell(slot)) if *slot == variable.slot)
    }

    pub(super) fn is_needed(&self, variable: &Variable) -> bool {
        variable.is_shared || self.flow.is_live(variable.slot, self.at)
    }

    /// Returns the temporaries that hold a value which the function still needs.
    fn temporaries(&self) -> Vec<(u16, Role<'a>)> {
        let unnamed = self
            .slots()
            .filter(|slot| variable_at(self.details, *slot, self.at).is_none());
        let roles = unnamed
            .filter(|slot| self.flow.is_live(*slot, self.at))
            .filter_map(|slot| {
                let terms = self.flow.reaching(slot, self.at);
                let all = |test: fn(&Kind) -> bool| {
                    !terms.is_empty() && terms.iter().all(|term| test(&term.kind))
                };
                let role = match terms[..] {
                    _ if all(|kind| matches!(kind, Kind::Literal(Data::Undefined))) => return None,
                    [only] if matches!(only.kind, Kind::Cursor) => Role::Loop(&only.label),
                    [_, _, ..] if all(|kind| matches!(kind, Kind::Literal(Data::Number(_)))) => {
                        Role::Completion
                    }
                    _ if terms.iter().any(|term| matches!(term.kind, Kind::Thrown)) => Role::Caught,
                    _ => Role::Value(terms.iter().map(|term| term.hash).collect()),
                };
                Some((slot, role))
            });
        roles.collect()
    }

    /// Returns the value of a variable that only the new code initialises before the wait.
    fn initial(&self, variable: &Variable, is_main: bool) -> Option<Source> {
        let constant = |variable| self.script.constant(variable);
        let Some(term) = self.initialiser(variable) else {
            // The first parameter of a workflow is its input.
            let takes_self = is_main && !self.script.unit.program.rules().has_workflows();
            return (takes_self && variable.slot == 0).then_some(Source::Itself);
        };
        match &term.kind {
            _ if self.is_parameter(variable) => None,
            Kind::Function(function) => Some(Source::Closure(*function)),
            Kind::Member(holder, name) if is_main && matches!(holder.kind, Kind::Parameter(1)) => {
                match name.as_str() {
                    "config" => Some(Source::Config),
                    "outbox" => Some(Source::Outbox),
                    _ => None,
                }
            }
            _ if !self.is_lexical(variable) => None,
            _ => match states::Declaration::of(self.script, term) {
                Some(state) => Some(Source::State(
                    state.initial.literal(&constant)?,
                    state.name?,
                    state.version?,
                )),
                None => term.literal(&constant).map(Source::Literal),
            },
        }
    }

    /// Returns whether a variable accumulates data, which would be lost without it.
    pub(super) fn is_stateful(&self, name: &str, variable: &Variable) -> bool {
        let is_reassigned = self.body().writes_to(variable).nth(1).is_some()
            || (variable.is_shared && is_assigned(self.script, self.index, name));
        self.has_value(variable)
            && (is_reassigned || self.initialiser(variable).is_some_and(Term::is_container))
    }
}

/// Returns the source of each new slot, and the old slots of the states that are dropped.
pub(super) fn plan(
    old: Place<'_>,
    new: Place<'_>,
    accepted: AcceptedRisks,
    is_main: bool,
) -> Result<(Vec<Register>, Vec<u16>), Blocker> {
    let undefined = Register {
        source: Source::Literal(Data::Undefined),
        is_shared: false,
        cell: None,
    };
    let mut registers = vec![undefined; new.slots().len()];
    let (olds, news) = (old.variables(), new.variables());
    let mut dropped_states = Vec::new();
    for (name, variable) in olds
        .iter()
        .filter(|(name, _)| news.iter().all(|(other, _)| other != name))
    {
        if old.is_stateful(name, variable) && !accepted.lost {
            let name = key(old.script.unit.code, variable.name);
            return Err(Blocker::Lost(format!("the variable `{name}`")));
        }
        if old
            .initialiser(variable)
            .is_some_and(|term| term.arguments_of("state").is_some())
        {
            dropped_states.push(variable.slot);
        }
    }
    for (name, variable) in &news {
        let named = |all: &'_ [(String, &Variable)]| -> Vec<Variable> {
            all.iter()
                .filter(|(other, _)| other == name)
                .map(|(_, variable)| **variable)
                .collect()
        };
        let (before, after) = (named(&olds), named(&news));
        if !before.is_empty() && before.len() != after.len() {
            return Err(Blocker::Changed(format!(
                "the scope of the variable `{name}`"
            )));
        }
        let previous = before
            .iter()
            .zip(&after)
            .find(|(_, other)| other == variable)
            .map(|(previous, _)| previous);
        let source = source((old, previous), (new, variable), accepted, is_main)?;
        registers[usize::from(variable.slot)] = Register {
            source,
            is_shared: variable.is_shared,
            cell: previous
                .filter(|previous| previous.is_shared && variable.is_shared)
                .map(|previous| previous.slot),
        };
    }
    pair_temporaries(old, new, &mut registers)?;
    Ok((registers, dropped_states))
}

fn pair_temporaries(
    old: Place<'_>,
    new: Place<'_>,
    registers: &mut [Register],
) -> Result<(), Blocker> {
    let (olds, news) = (old.temporaries(), new.temporaries());
    for at in 0..olds.len().max(news.len()) {
        match (olds.get(at), news.get(at)) {
            (Some((from, before)), Some((to, after))) if before == after => {
                registers[usize::from(*to)].source = match after {
                    Role::Completion => Source::Completion(*from),
                    _ => Source::Old(*from, None),
                };
            }
            (Some((_, role)), _) => return Err(Blocker::Changed(describe(role))),
            (None, role) => {
                return Err(Blocker::Inside(
                    role.map(|(_, role)| describe(role)).unwrap_or_default(),
                ));
            }
        }
    }
    Ok(())
}

fn source(
    (old, previous): (Place<'_>, Option<&Variable>),
    (new, variable): (Place<'_>, &Variable),
    accepted: AcceptedRisks,
    is_main: bool,
) -> Result<Source, Blocker> {
    let name = new.script.name(variable.name);
    if !new.has_value(variable) {
        // A loop can carry the value of a `var` back to a wait that precedes its declaration.
        return Ok(match previous {
            _ if new.is_lexical(variable) => Source::Uninitialised,
            Some(previous) if !old.is_lexical(previous) => Source::Old(previous.slot, None),
            _ => Source::Literal(Data::Undefined),
        });
    }
    if let Some(previous) = previous.filter(|previous| old.has_value(previous)) {
        let (before, after) = (old.initialiser(previous), new.initialiser(variable));
        let keys = before.and_then(Term::keys).zip(after.and_then(Term::keys));
        let has_new_keys =
            keys.is_some_and(|(before, after)| after.iter().any(|key| !before.contains(key)));
        let is_state =
            |term: Option<&Term>| term.is_some_and(|term| term.arguments_of("state").is_some());
        if (has_new_keys || is_state(before) != is_state(after))
            && new.is_needed(variable)
            && !accepted.shape
        {
            return Err(Blocker::Shape(format!("the variable `{name}`")));
        }
        // A declaration in a `switch` may precede the wait without having run.
        let is_required = new.is_needed(variable) && !old.is_needed(previous);
        return Ok(Source::Old(previous.slot, is_required.then_some(name)));
    }
    match new.initial(variable, is_main) {
        Some(source) => Ok(source),
        None if !new.is_needed(variable) => Ok(Source::Uninitialised),
        None => Ok(Source::Replayed),
    }
}

fn describe(role: &Role<'_>) -> String {
    match role {
        Role::Loop(label) => format!("a loop `for (… {label})`"),
        Role::Completion => "a `finally` block".to_owned(),
        Role::Caught => "a `catch` or `finally` block".to_owned(),
        Role::Value(_) => "an expression".to_owned(),
    }
}

//! [`TaskPlan`]: the decisions of a migration. Plans are stored in the log, so fields and variants are only appended.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::protocol::migration::{AcceptedRisks, Blocker};
use js::data::Data;
use js::data::value::HeapId;
use js::image::Key;

/// The hidden field that marks the objects that have a class's private methods.
pub(super) const BRAND: &str = "#instance brand";

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct TaskPlan {
    pub(super) accepted: AcceptedRisks,
    /// The reason why no run can migrate.
    pub(crate) refusal: Option<Blocker>,
    /// The counterpart of each node of the old base.
    pub(super) links: Vec<Link>,
    /// The counterpart of each old function.
    pub(super) functions: Vec<FunctionMove>,
    /// The counterpart of each `Suspend`, by function and instruction, sorted. Unchanged packages have no entries.
    pub(super) frames: Vec<((u32, u32), Result<FrameMove, Blocker>)>,
    /// The classes whose fields have changed, and the worker's class if it is converted.
    pub(super) classes: Vec<ClassMove>,
    /// The calls of `state` whose version or shape has changed.
    pub(super) states: Vec<StateMove>,
    /// The old function of the worker, if only the runtime calls it. A run then has one call of it.
    pub(super) main: Option<u32>,
    /// The `migrate` function of the worker's class and the old version, if the instance must be converted.
    pub(super) conversion: Option<(HeapId, u32)>,
    /// `None` in plans from before semantics version 5, which apply to every run. It is encoded after the plan.
    #[serde(skip)]
    pub(crate) checks: Option<Checks>,
    /// Present in a move to earlier code. It is encoded after `checks`.
    #[serde(skip)]
    pub(crate) reversal: Option<Reversal>,
}

/// The decisions of a move to earlier code. Its functions and slots belong to the program that runs leave.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Reversal {
    pub(super) revert: Option<Revert>,
    /// The `revert` functions of each state in the order of their calls, by its position in [`TaskPlan::states`].
    pub(super) states: Vec<(u32, Vec<Converter>)>,
    pub(super) variables: Vec<AddedVariables>,
    /// The fields of the worker's class that are known to have replaced no other.
    pub(super) added: BTreeSet<String>,
}

/// The conversion of the worker's object to an earlier version.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct Revert {
    pub(super) function: HeapId,
    pub(super) version: u32,
    /// The fields before the conversion.
    pub(super) fields: Vec<Field>,
}

/// The variables that are set aside at a wait.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct AddedVariables {
    pub(super) wait: (u32, u32),
    pub(super) slots: Vec<(u16, String)>,
    /// The initial values of those slots that are declared with a literal.
    pub(super) literals: Vec<(u16, Data)>,
    /// The reason why a run could not move otherwise.
    pub(super) blocker: Blocker,
}

/// The conditions under which a run may follow the plan.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Checks {
    pub(super) unchanged: Unchanged,
    pub(super) shapes: Shapes,
    /// The old waits at which a loop receives its next message.
    pub(super) message_loops: Vec<(u32, u32)>,
    /// The names that `--place` has paired, and the old and new lines that it has paired.
    pub(super) renames: BTreeMap<String, String>,
    pub(super) lines: Vec<(String, String)>,
    pub(super) accepts_requests: bool,
    pub(super) accepts_values: bool,
    pub(super) accepts_history: bool,
    pub(super) accepts_recompute: bool,
}

/// The parts of a worker that are unchanged, including all that they use.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct Unchanged {
    pub(super) is_all: bool,
    /// The waits before which nothing has changed, by old function and instruction, sorted.
    pub(super) waits: Vec<(u32, u32)>,
    pub(super) handlers: Vec<String>,
}

/// The stored values that the new code would misread.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct Shapes {
    /// Whether the user has taken care of them, with a new `version` or `--accept shape`.
    pub(super) is_waived: bool,
    /// The old keys of each object literal that has gained a property, and a description.
    pub(super) literals: Vec<(Vec<String>, String)>,
    pub(super) members: Vec<Member>,
}

/// A member of an enum whose value has changed.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct Member {
    pub(super) name: String,
    pub(super) before: Data,
    pub(super) after: Data,
}

#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub(super) enum Link {
    Missing,
    /// Unchanged code has created the node, so an instance keeps its changes to it.
    Kept(HeapId),
    /// The node has the same name, but is initialised again.
    Renewed(HeapId),
}

impl Link {
    pub(super) fn target(self) -> Option<HeapId> {
        match self {
            Link::Missing => None,
            Link::Kept(id) | Link::Renewed(id) => Some(id),
        }
    }
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) enum FunctionMove {
    Missing,
    /// A function of a package or of the runtime whose code is identical.
    Same(u32),
    Paired(u32, Vec<Capture>),
    Blocked(Box<Blocker>),
}

/// The source of one capture of a new function.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct Capture {
    pub(super) source: CaptureOrigin,
    pub(super) sharing: Sharing,
}

#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub(super) enum CaptureOrigin {
    /// A capture of the old closure.
    Old(u16),
    /// A slot of the migrated call of the worker's function.
    Main(u16),
}

/// How the new code stores a captured variable.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub(super) enum Sharing {
    /// Closures copy its value, so it must be initialised.
    Copied,
    /// Closures share it, but nothing assigns it, so a copy is equivalent.
    Shared,
    /// It is assigned, so a copy would become stale.
    Assigned,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct FrameMove {
    pub(super) function: u32,
    pub(super) instruction: u32,
    /// The source of each slot that is in scope, or `None` if the code is identical.
    pub(super) registers: Option<Vec<Register>>,
    /// The old slots of the states that the new code does not have.
    pub(super) dropped_states: Vec<u16>,
    pub(super) shifts: Vec<Shift>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct Register {
    pub(super) source: Source,
    pub(super) is_shared: bool,
    /// The old slot of the variable if closures share it. They keep referring to its node, even if it is initialised now.
    pub(super) cell: Option<u16>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) enum Source {
    Uninitialised,
    /// An old slot. If the new code reads it, this has its name, and it must be initialised.
    Old(u16, Option<String>),
    /// The old slot that records why a `finally` block runs. The numbers of pending jumps depend on the code.
    Completion(u16),
    Literal(Data),
    /// A new state, with its name and version.
    State(Data, Option<String>, u32),
    /// A new closure of this function.
    Closure(u32),
    /// An argument of the worker's function.
    Itself,
    Config,
    Outbox,
    /// A new variable whose value only a replay can give.
    Replayed,
    /// A new variable, with the instructions of its initialiser.
    Computed(std::ops::Range<u32>),
}

/// A step that one side of a wait has gained or lost. Only the logged plans of semantics version 4 have these.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct Shift {
    /// A hash of the step's target, or of the whole step.
    pub(super) key: u64,
    pub(super) step: String,
    /// `FILE:LINE` in the program that has the step.
    pub(super) at: String,
    pub(super) is_before: bool,
    pub(super) is_added: bool,
    /// Whether it is awaited, so that it may correspond to an awaited step with another target.
    pub(super) is_wait: bool,
    /// Whether it belongs to a call that the wait awaits. That call is suspended too, and knows whether it has run.
    pub(super) is_nested: bool,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct ClassMove {
    /// The prototype in the old base.
    pub(super) prototype: HeapId,
    pub(super) name: String,
    /// The fields in the new program, in the order of their initialisation.
    pub(super) fields: Vec<Field>,
    /// The old fields that the new class does not have, each with its private name in the old base.
    pub(super) removed: Vec<(String, Option<HeapId>)>,
    /// The properties that only the new constructor assigns.
    pub(super) assigned: Vec<String>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct Field {
    pub(super) name: String,
    pub(super) private_name: Option<HeapId>,
    /// The function that initialises it when called with its name.
    pub(super) initialiser: Option<HeapId>,
    pub(super) is_new: bool,
    /// The removed field whose value it takes.
    pub(super) renames: Option<String>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct StateMove {
    pub(super) name: Option<String>,
    /// The old function and slot of the variable that holds the state.
    pub(super) variable: Option<(u32, u16)>,
    /// The old version, if it is a constant.
    pub(super) version: Option<u32>,
    pub(super) change: Result<(u32, Option<Converter>), Blocker>,
}

/// A `migrate` or `revert` function of a state.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub(super) enum Converter {
    /// A function without captures.
    Function(u32),
    Node(HeapId),
}

impl Field {
    pub(super) fn key(&self) -> Key {
        self.private_name
            .map_or_else(|| Key::from(self.name.as_str()), Key::symbol)
    }
}

impl ClassMove {
    pub(super) fn private_fields(&self) -> impl DoubleEndedIterator<Item = &Field> {
        self.fields
            .iter()
            .filter(|field| field.private_name.is_some() && field.name != BRAND)
    }
}

impl TaskPlan {
    /// Returns a plan that keeps every run in its program.
    pub(crate) fn refusing(reason: Blocker) -> TaskPlan {
        TaskPlan {
            refusal: Some(reason),
            ..TaskPlan::default()
        }
    }

    /// Removes the reversal, which nodes of earlier releases would ignore, and blocks the runs that need it.
    pub(crate) fn remove_reversal(&mut self) {
        if self.reverts() {
            let reason = "`revert` cannot run until all nodes are upgraded";
            self.refusal = Some(Blocker::Failed(reason.to_owned()));
        }
        for added in self.reversal.take().into_iter().flat_map(|it| it.variables) {
            if let Some((_, frame)) = self.frames.iter_mut().find(|(wait, _)| *wait == added.wait) {
                *frame = Err(added.blocker);
            }
        }
    }

    /// Returns whether `revert` converts the worker's object.
    pub(super) fn reverts(&self) -> bool {
        self.reversal.as_ref().is_some_and(|it| it.revert.is_some())
    }

    pub(super) fn all_accepted(&self) -> AcceptedRisks {
        self.checks
            .as_ref()
            .map_or(self.accepted, |checks| AcceptedRisks {
                requests: checks.accepts_requests,
                values: checks.accepts_values,
                history: checks.accepts_history,
                recompute: checks.accepts_recompute,
                ..self.accepted
            })
    }

    /// Returns whether the version or the declared shape of one of a run's states has changed.
    pub(super) fn converts(&self, tasks: &crate::tasks::Tasks) -> bool {
        self.conversion.is_some()
            || self.reverts()
            || !(self.states.is_empty() || tasks.table().states.is_empty())
    }

    pub(super) fn link(&self, id: HeapId) -> Link {
        let link = self.links.get(id.index() as usize);
        link.copied().unwrap_or(Link::Missing)
    }

    pub(super) fn function(&self, index: u32) -> &FunctionMove {
        let function = self.functions.get(index as usize);
        function.unwrap_or(&FunctionMove::Missing)
    }

    pub(super) fn frame(&self, function: u32, at: u32) -> Option<&Result<FrameMove, Blocker>> {
        let found = self
            .frames
            .binary_search_by_key(&(function, at), |(key, _)| *key);
        self.frames.get(found.ok()?).map(|(_, frame)| frame)
    }
}

/// Fails if the shifts of a run's suspended calls show that a step has crossed a wait.
pub(super) fn check_order(shifts: &[&Shift]) -> Result<(), Blocker> {
    let crossings = || {
        let removed = shifts.iter().filter(|shift| !shift.is_added);
        removed.flat_map(|old| {
            let added = shifts
                .iter()
                .filter(|new| new.is_added && new.is_before != old.is_before);
            added.map(move |new| (old, new))
        })
    };
    if let Some((old, _)) = crossings().find(|(old, new)| old.key == new.key) {
        let step = format!("{} at {}", old.step, old.at);
        return Err(if old.is_before {
            Blocker::Repeated(step)
        } else {
            Blocker::Skipped(step)
        });
    }
    match crossings().find(|(old, new)| old.is_wait && new.is_wait) {
        Some((old, new)) => Err(Blocker::Ambiguous {
            step: old.step.clone(),
            old: old.at.clone(),
            new: new.at.clone(),
        }),
        None => Ok(()),
    }
}

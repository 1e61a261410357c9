//! Records whether the function of a step has changed data that is older than its try, because another try would change it again.
//!
//! Nodes are numbered by age, so data is older than a try if its node precedes the try's scope. A change by the script needs a
//! decision before the function runs again, whereas a literal and the change of a library are [undone](undo_log) if possible. The write barrier
//! charges nothing, because stored programs pass it too.

mod assignments;
mod authors;
mod originals;
mod overtaking;
mod records;
mod sharing;
mod undo_log;

use self::authors::{Author, Call, author_of, is_module_state_of_package};
use self::originals::Original;
use self::records::{LIBRARY_CHANGE_AT, Try, WRITES, WRITTEN};
use self::sharing::Risk;
use super::Scheduler;
use super::methods::{keep_original, originals_of};
use super::tries::{property, set};
use super::writes::{Write, method_of, scopes_from};
use crate::program::Program;
use js::bytecode::standard::FileOrigin;
use js::data::value::HeapId;
use js::error::Trap;
use js::image::layout::{scope, symbol, wait};
use js::image::{Class, Flags, Slot};
use js::machine::Machine;
use js::machine::host::Interest;

/// Continues to watch for the code that closes an undo log of an earlier turn.
pub(super) fn resume_undo_log(machine: &mut Machine<'_>) {
    if undo_log::logging_try(machine).is_some() {
        machine.set_has_undo_log(true);
    }
}

/// Returns which writes of the current scope matter.
pub(super) fn interest(machine: &Machine<'_>) -> Interest {
    let innermost = Try::around(machine, machine.state.scope).next();
    let other = undo_log::logging_try(machine).filter(|it| Some(*it) != innermost);
    let latest = overtaking::latest_mark(machine);
    let boundary = match innermost {
        Some(innermost) => {
            let has_younger = latest.is_some_and(|it| Some(it) != innermost.node(machine, "mark"));
            (has_younger || is_watched(machine, innermost)).then_some(innermost.scope)
        }
        None => (retried_method(machine).into_iter().chain(latest)).max_by_key(|it| it.index()),
    };
    Interest {
        boundary,
        is_try: innermost.is_some(),
        logging_try: other.map(|it| it.scope),
    }
}

fn is_watched(machine: &Machine<'_>, innermost: Try) -> bool {
    innermost.node(machine, WRITES).is_some()
        || Try::around(machine, Some(innermost.scope)).any(|it| it.is_unchanged(machine))
}

fn retried_method(machine: &Machine<'_>) -> Option<HeapId> {
    originals_of_retry(machine).and_then(|_| method_of(machine, machine.state.scope))
}

/// Outside steps, only the retry of a dead letter keeps the earlier values.
fn originals_of_retry(machine: &Machine<'_>) -> Option<HeapId> {
    let mut scopes = scopes_from(machine, machine.state.scope);
    let task = scopes.find_map(|id| machine.node(id).slot(scope::TASK).as_node())?;
    originals_of(machine, task)
}

/// Notes that the running code is about to modify a node that is older than its try or its method.
pub(super) fn note_write(
    machine: &mut Machine<'_>,
    program: &Program,
    instance: HeapId,
    target: HeapId,
) {
    if !machine.node(target).is_data() {
        return;
    }
    let Some(author) = author_of(machine, target) else {
        return;
    };
    let innermost = Try::around(machine, machine.state.scope).next();
    if author == Author::Script {
        overtaking::note_write(machine, innermost);
    }
    match (innermost, author) {
        (Some(innermost), Author::Script) => {
            note_own_write(machine, program, instance, innermost, target);
        }
        (Some(innermost), Author::Library) if !is_watched(machine, innermost) => {}
        (Some(innermost), Author::Library) => {
            note_library_write(machine, program, instance, innermost, target);
        }
        (None, _) => {
            if let Some(originals) = originals_of_retry(machine)
                && retried_method(machine).is_some_and(|it| target.index() < it.index())
                && let Some(write) = Write::of(machine, target)
            {
                keep_original(machine, program, originals, &write);
            }
        }
    }
}

/// Notes that the script or a package is about to modify a node that is younger than its try, but that other code may have seen.
pub(super) fn note_young_write(machine: &mut Machine<'_>, target: HeapId) {
    let is_new = |it: &Try| it.is_unchanged(machine) && !it.has_member(machine, WRITTEN, target);
    let tries = Try::around(machine, machine.state.scope).filter(is_new);
    for each in Vec::from_iter(tries) {
        each.add_member(machine, WRITTEN, target);
    }
}

/// Closes the undo log if the running code, which is outside its try, may come to depend on the logged changes.
pub(super) fn note_outside_write(machine: &mut Machine<'_>, program: &Program, target: HeapId) {
    let Some(owner) = undo_log::logging_try(machine) else {
        return;
    };
    if assignments::has(machine, owner, target, None) && author_of(machine, target).is_some() {
        let key = Write::of(machine, target).and_then(|it| it.key);
        if assignments::has(machine, owner, target, key.as_ref()) {
            return undo_log::close(machine, program, owner);
        }
    }
    // A package may have checked that something is initialised, and rely on that after its next `await`.
    if machine.running_origin() == Some(FileOrigin::Package)
        || originals::has(machine, owner, target)
    {
        undo_log::close_originals(machine, program, owner);
    }
}

/// Does so too if the script, which is running outside that try, can see the change of a library.
pub(super) fn note_outside_script(machine: &mut Machine<'_>, program: &Program) {
    let Some(owner) = undo_log::logging_try(machine) else {
        return;
    };
    let is_visible = |it: &Original| {
        !is_module_state_of_package(machine, it.target) && originals::differs(machine, it, owner)
    };
    if originals::all(machine, owner).iter().any(is_visible) {
        undo_log::close_originals(machine, program, owner);
    }
}

fn note_own_write(
    machine: &mut Machine<'_>,
    program: &Program,
    instance: HeapId,
    innermost: Try,
    target: HeapId,
) {
    if !is_watched(machine, innermost) {
        return;
    }
    let Some(write) = Write::of(machine, target) else {
        return;
    };
    if let Some(writes) = innermost.node(machine, WRITES) {
        describe_write(machine, writes, &write, instance);
    }
    let unchanged = Try::around(machine, Some(innermost.scope));
    let unchanged: Vec<Try> = unchanged.filter(|it| it.is_unchanged(machine)).collect();
    for each in unchanged {
        let is_change = if each == innermost {
            !log_assignment(machine, program, innermost, &write)
        } else {
            // Another try of this step gets the inner step's result, but recreates the changed data.
            !each.is_younger_than(target.index())
        };
        if is_change {
            each.note_change(machine, write.place(program));
        }
    }
}

/// Returns whether the undo log covers a write by the script.
fn log_assignment(machine: &mut Machine<'_>, program: &Program, owner: Try, write: &Write) -> bool {
    let Some(key) = &write.key else {
        return false;
    };
    if assignments::has(machine, owner, write.target, Some(key)) {
        return true;
    }
    if !write.is_literal || !assignments::has_room(machine, owner, write.target) {
        return false;
    }
    if !originals::has(machine, owner, write.target) && is_running(machine, owner) {
        undo_log::open(machine, program, owner);
        assignments::add(
            machine,
            owner,
            write.target,
            key.clone(),
            write.place(program),
        );
    }
    true
}

fn note_library_write(
    machine: &mut Machine<'_>,
    program: &Program,
    instance: HeapId,
    innermost: Try,
    target: HeapId,
) {
    if originals::has(machine, innermost, target) {
        return;
    }
    let call = Call::running(machine);
    let offset = call.map(|it| it.offset);
    let is_in_module = (target.index() as usize) < machine.heap.nodes.base().nodes.len();
    let writes = innermost.node(machine, WRITES).filter(|_| !is_in_module);
    if let Some((writes, call)) = writes.zip(call.filter(|it| it.is_own)) {
        let write = Write::by_library(target, call.offset);
        describe_write(machine, writes, &write, instance);
    }
    // After a lasting change, a log can only show whether an outer step is affected too.
    let has_lasting_change = |it: Try| property(machine, it.record, LIBRARY_CHANGE_AT).is_some();
    if Try::around(machine, Some(innermost.scope)).all(has_lasting_change)
        || !is_running(machine, innermost)
    {
        return;
    }
    undo_log::open(machine, program, innermost);
    // The scheduler keeps its own flags in the node of the instance.
    if target == instance || !originals::add(machine, innermost, target, offset) {
        originals::note_lasting_change(machine, program, innermost, target, offset);
    }
}

/// The timers and background work of a package continue in the scope of a try whose step has ended.
fn is_running(machine: &Machine<'_>, current: Try) -> bool {
    let state = (current.node(machine, "step")).and_then(|step| property(machine, step, "state"));
    state == Some(&Slot::from("running"))
}

/// Records the facts about a completed step that the retry of a dead letter needs.
fn describe_write(machine: &mut Machine<'_>, writes: HeapId, write: &Write, instance: HeapId) {
    let method = method_of(machine, machine.state.scope);
    if method.is_some_and(|it| write.target.index() < it.index()) {
        set(machine, writes, "hasChangedState", true.into());
        if write.target != instance || write.key.is_none() {
            set(machine, writes, "hasChangedObjects", true.into());
        }
    } else if machine.node(write.target).class != Class::Variable {
        set(machine, writes, "hasChangedLocals", true.into());
    }
    let name = match &write.key {
        Some(Slot::Symbol(private)) => machine.node(*private).slot(symbol::DESCRIPTION).as_text(),
        key => key.as_ref().and_then(Slot::as_text),
    };
    let keys = property(machine, writes, "keys").and_then(Slot::as_node);
    if let (Some(keys), Some(name)) = (keys, name.map(|it| it.to_string_lossy()))
        && property(machine, keys, &name) != Some(&Slot::Boolean(true))
    {
        set(machine, keys, &name, write.is_update.into());
    }
}

impl Scheduler<'_, '_> {
    /// Implements the operation `checkChanges`.
    pub(super) fn check_changes(
        &mut self,
        current: Option<HeapId>,
        body: Option<HeapId>,
    ) -> Result<(), Trap> {
        let machine = &mut *self.machine;
        let current = current.and_then(|it| Try::of(machine, it));
        let Some(current) = current.filter(|it| it.is_unchanged(machine)) else {
            return Ok(());
        };
        let used = sharing::used_by_others(machine, current);
        if used.found.is_some() {
            undo_log::close(machine, self.setting.program, current);
        }
        let stored = self.setting.tasks.iter().flat_map(|it| it.image.overlay());
        let base_length = machine.heap.nodes.base().nodes.len() as u32;
        let written = machine.heap.nodes.written_indices();
        let modified = stored.map(|(index, _)| *index).chain(written);
        let modified = modified.filter(|index| *index < base_length);
        let roots = body.into_iter().chain([self.changes.root]);
        let shared = sharing::shared_with_next_try(machine, current, roots, modified);
        if let Some(risk) = shared.found {
            let location = match risk {
                Risk::Written => "data that other code has added meanwhile",
                Risk::Callback => "the callback of a promise that is still pending",
            };
            current.note_change(machine, location.into());
        }
        machine.spend_on_scan(used.work + shared.work)
    }

    /// Implements the operation `hasPackageTimer`.
    pub(super) fn has_package_timer(&self, scope: Option<HeapId>) -> bool {
        let machine = &*self.machine;
        self.changes.table.timers.iter().any(|timer| {
            let terms = machine.node(timer.terms);
            let mut scopes = scopes_from(machine, terms.slot(wait::SCOPE).as_node());
            terms.has(Flags::OF_PACKAGE) && scopes.any(|it| Some(it) == scope)
        })
    }

    /// Implements the operation `closeUndoLog`.
    pub(super) fn close_undo_log(&mut self, current: Option<HeapId>) {
        if let Some(current) = current.and_then(|it| Try::of(self.machine, it)) {
            undo_log::close(self.machine, self.setting.program, current);
        }
    }

    /// Implements the operation `applyUndoLog`.
    pub(super) fn apply_undo_log(&mut self, current: Option<HeapId>) -> bool {
        let current = current.and_then(|it| Try::of(self.machine, it));
        current.is_some_and(|it| undo_log::apply(self.machine, it))
    }
}

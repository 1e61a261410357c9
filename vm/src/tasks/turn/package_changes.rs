//! Distinguishes the changes that a package makes for the script from the bookkeeping of its clients, which are made to be used again.
//!
//! A change during the script's call counts, as in `merge(this.totals, row)` or `queue.shift()`. The exception is module-level data
//! in a call whose result is used, such as a schema's cache. A change after the package has waited counts only if the script holds
//! the data itself. That needs a search, so a try lists such nodes, and they are examined only if its function may run again.

use std::collections::BTreeSet;

use super::Scheduler;
use super::tries::property;
use super::writes::is_own;
use js::bytecode::Instruction;
use js::bytecode::standard::FileOrigin;
use js::data::FunctionIndex;
use js::data::value::HeapId;
use js::error::Trap;
use js::image::{Class, HeapNode, Slot};
use js::machine::Machine;

/// The property of a try that lists the older nodes which packages have changed after a wait.
pub(super) const TOUCHED: &str = "touched";

/// The occasion of a package's write to older data.
pub(super) enum Occasion {
    /// The script has called for it, at this offset in the source.
    Call(u32),
    /// The package has continued by itself.
    Continuation,
    Bookkeeping,
}

impl Occasion {
    pub(super) fn of(machine: &Machine<'_>, target: HeapId) -> Occasion {
        let is_in_module = (target.index() as usize) < machine.heap.nodes.base().nodes.len();
        let sites = machine.call_sites();
        let Some(&(function, site)) = sites.iter().find(|(it, _)| is_own(machine, *it)) else {
            return if is_in_module {
                Occasion::Bookkeeping
            } else {
                Occasion::Continuation
            };
        };
        let instructions = &machine.code.function(function).instructions;
        let is_result_used = instructions.get(site as usize + 1) != Some(&Instruction::Pop);
        if is_in_module && is_result_used {
            return Occasion::Bookkeeping;
        }
        Occasion::Call(machine.code.offset_of(function, site).unwrap_or(0))
    }
}

pub(super) fn is_of_package(machine: &Machine<'_>, function: FunctionIndex) -> bool {
    (machine.code.details(function)).is_some_and(|it| it.origin == FileOrigin::Package)
}

/// Returns whether a node is plain data, or an object or closure of the script's own code.
fn is_held_by_script(machine: &Machine<'_>, node: &HeapNode) -> bool {
    match node.class {
        Class::Closure => is_own(machine, FunctionIndex(node.word)),
        Class::Object | Class::Array | Class::Map | Class::Set => {
            let class = (node.prototype).and_then(|it| property(machine, it, "constructor"));
            let class = class.and_then(Slot::as_node).map(|it| machine.node(it));
            !class.is_some_and(|it| {
                it.class == Class::Closure && is_of_package(machine, FunctionIndex(it.word))
            })
        }
        Class::Variable | Class::Date | Class::ArrayBuffer => true,
        _ => false,
    }
}

impl Scheduler<'_, '_> {
    /// Implements the operation `hasPackageChanged`.
    pub(super) fn has_package_changed(
        &mut self,
        current: Option<HeapId>,
        body: Option<HeapId>,
    ) -> Result<bool, Trap> {
        let machine = &*self.machine;
        let list = current.and_then(|it| property(machine, it, TOUCHED)?.as_node());
        let Some(list) = list else {
            return Ok(false);
        };
        let slots = machine.node(list).slots.iter();
        let touched: Vec<HeapId> = slots.filter_map(Slot::reference).collect();
        let first_own = machine.heap.nodes.base().nodes.len();
        let mut seen = BTreeSet::new();
        let mut unread: Vec<HeapId> = body.into_iter().chain([self.changes.root]).collect();
        while let Some(id) = unread.pop() {
            let node = machine.node(id);
            let is_new = id.index() as usize >= first_own && seen.insert(id.index());
            if !is_new || !is_held_by_script(machine, node) {
                continue;
            }
            if touched.contains(&id) {
                return Ok(true);
            }
            node.for_each_reference(|it| unread.push(it));
        }
        self.machine.spend_on_scan(seen.len()).map(|()| false)
    }
}

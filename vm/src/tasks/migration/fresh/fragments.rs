//! Runs the initialisers of the variables that a plan computes.

use std::collections::BTreeMap;
use std::ops::Range;

use crate::tasks::migration::plan::{Source, TaskPlan};
use crate::tasks::migration::relink::Heap;
use crate::tasks::migration::script::Unit;
use js::bytecode::fragment::Fragment;
use js::codes;
use js::data::value::{HeapId, Value};
use js::error::Trap;
use js::image::layout::coroutine;
use js::machine::Machine;

/// The initialisers that the calls of one run need, by function and last instruction.
pub(in crate::tasks::migration) struct Fragments(BTreeMap<(u32, u32), Fragment>);

impl Fragments {
    pub(in crate::tasks::migration) fn of(new: Unit<'_>, heap: &Heap<'_>) -> Fragments {
        let mut all = BTreeMap::new();
        // Objects get their new fields after the variables, so an initialiser could find them incomplete.
        if heap.instances.iter().any(|it| it.object != heap.root) {
            return Fragments(all);
        }
        for (_, frame) in &heap.frames {
            for register in frame.registers.iter().flatten() {
                if let Source::Computed(range) = &register.source
                    && let Some(fragment) = Fragment::new(new.code, frame.function, range)
                {
                    all.insert((frame.function, range.end), fragment);
                }
            }
        }
        Fragments(all)
    }

    /// Returns the value of an initialiser in a suspended call of `function`.
    pub(in crate::tasks::migration) fn run<'p>(
        &'p self,
        machine: &mut Machine<'p>,
        call: HeapId,
        function: u32,
        range: &Range<u32>,
    ) -> Result<Value<'p>, Trap> {
        let fragment = self.0.get(&(function, range.end)).ok_or_else(|| {
            let message = "a new variable cannot be computed while the fields of a class change; declare it after `upgrade()`";
            Trap::fatal(codes::STAGE, message)
        })?;
        let slots = coroutine::REGISTERS..machine.node(call).slots.len();
        let slots: Vec<Value<'p>> = slots.map(|at| machine.field(call, at)).collect();
        let closure = machine.field(call, coroutine::FUNCTION);
        machine.call_fragment(fragment, closure, &slots)
    }
}

impl TaskPlan {
    /// Leaves the computed variables to a replay, for nodes that cannot decode their source.
    pub(crate) fn forget_computed_variables(&mut self) {
        let frames = self
            .frames
            .iter_mut()
            .filter_map(|(_, frame)| frame.as_mut().ok());
        for register in frames.flat_map(|frame| frame.registers.iter_mut().flatten()) {
            if matches!(register.source, Source::Computed(_)) {
                register.source = Source::Replayed;
            }
        }
    }
}

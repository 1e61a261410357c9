//! Compares the variables that the functions of two steps have captured.
//!
//! A retry returns the stored result of a completed step only if they agree. A name alone is not enough: concurrent
//! work reaches steps of one name in any order, and a loop may resume at a later item. If they disagree, the function
//! runs again, and its equal requests still have their old keys.

use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

use crate::tasks::table::{Signature, StepRecord, Tag};
use crate::tasks::turn::Scheduler;
use js::bytecode::standard::FileOrigin;
use js::data::FunctionIndex;
use js::data::value::HeapId;
use js::error::Trap;
use js::image::{Class, HeapNode, Slot};

/// The maximum number of pairs of objects that one comparison visits. Larger inputs count as different.
const PAIRS_MAX: usize = 256;

/// The number of values that a hash covers, nearest first, and the number that it takes from one object.
const HASHED_MAX: usize = 1024;
const HASHED_PER_OBJECT: usize = 128;

impl Scheduler<'_, '_> {
    fn current_value<'a>(&'a self, capture: &'a Slot) -> &'a Slot {
        match capture {
            Slot::Variable(id) => self.machine.node(*id).slot(0),
            value => value,
        }
    }

    /// Returns a record of each capture of a function, followed by its current value.
    pub(super) fn capture_inputs(&mut self, function: HeapId) -> Result<HeapId, Trap> {
        let captures = self.machine.node(function).slots.iter();
        let slots = captures.flat_map(|capture| [capture, self.current_value(capture)]);
        let slots: Vec<Slot> = slots.cloned().collect();
        self.machine
            .allocate(HeapNode::internal(Class::Record, slots))
    }

    pub(super) fn hash_of_inputs(&mut self, inputs: HeapId) -> Result<u64, Trap> {
        let captures = self.machine.node(inputs).slots.iter().step_by(2);
        self.hash_values(captures.cloned().collect())
    }

    /// Hashes the variables that the running functions of the script have captured.
    pub(super) fn hash_of_callers(&mut self) -> Result<u64, Trap> {
        let closures = self
            .machine
            .running_closures()
            .map(|id| self.machine.node(id));
        let own = closures.filter(|closure| {
            let details = self.machine.code.details(FunctionIndex(closure.word));
            details.is_some_and(|details| details.origin == FileOrigin::Script)
        });
        let captures = own
            .flat_map(|closure| closure.slots.iter().cloned())
            .collect();
        self.hash_values(captures)
    }

    pub(super) fn hash_of(&mut self, value: Slot) -> Result<u64, Trap> {
        self.hash_values(vec![value])
    }

    /// Hashes the contents of values, whatever their identity. Module objects and pending work are left out.
    fn hash_values(&mut self, mut values: Vec<Slot>) -> Result<u64, Trap> {
        let first_own = self.machine.heap.nodes.base().nodes.len();
        let (mut bytes, mut seen, mut next) = (Vec::new(), std::collections::BTreeSet::new(), 0);
        let mut gaps = 0;
        while let Some(value) = values.get(next).filter(|_| next < HASHED_MAX) {
            next += 1;
            match value {
                Slot::Number(number) => {
                    bytes.extend(self.machine.semantics.canonical(*number).to_le_bytes());
                }
                Slot::Boolean(flag) => bytes.push(u8::from(*flag)),
                Slot::Text(text) => bytes.extend(text.slice(0, 256).to_string_lossy().bytes()),
                _ => {}
            }
            bytes.push(0xff);
            let own = value
                .reference()
                .filter(|id| id.index() as usize >= first_own);
            let node = own
                .filter(|id| seen.insert(id.index()))
                .map(|id| self.machine.node(id));
            if let Some(node) = node.filter(|node| node.class != Class::Promise) {
                let size = node.slots.len()
                    + node.properties.len()
                    + node.entries().map_or(0, |entries| entries.len());
                bytes.extend((size as u64).to_le_bytes());
                gaps += node.gaps();
                let entries = node
                    .entries()
                    .into_iter()
                    .flat_map(|entries| entries.iter());
                let contents = node
                    .slots
                    .iter()
                    .chain(node.properties.iter().map(|entry| &entry.value));
                let contents = contents.chain(entries.flat_map(|entry| [&entry.key, &entry.value]));
                values.extend(contents.take(HASHED_PER_OBJECT).cloned());
            }
        }
        self.machine.scan_copy(2 * (bytes.len() + gaps));
        if self.machine.semantics.divides_all_turns() {
            self.count_lookups(seen.len());
        }
        self.machine
            .spend(values.len() as u64 / 4)
            .map(|()| xxh3_64(&bytes))
    }

    /// Forgets the first values of the variables that changed during a step, which are its outputs.
    pub(super) fn ignore_assigned_inputs(&mut self, inputs: HeapId) {
        for at in (0..self.machine.node(inputs).slots.len()).step_by(2) {
            let record = self.machine.node(inputs);
            if self.current_value(record.slot(at)) != record.slot(at + 1) {
                self.machine.set_field(inputs, at + 1, Slot::Empty);
            }
        }
    }

    /// Hashes what `has_same_inputs` compares directly, except for the inputs in `omitted` and those that are assigned.
    fn signature(&self, step: &StepRecord, omitted: u32) -> Signature {
        let mut signature = Signature { omitted, hash: 0 };
        let inputs = step
            .inputs
            .iter()
            .flat_map(|id| self.machine.node(*id).slots.iter());
        for (at, input) in (0..u32::BITS).zip(inputs) {
            signature.omitted |= u32::from(input.is_empty()) << at;
            let value = match input {
                _ if signature.omitted >> at & 1 == 1 => 0,
                Slot::Number(number) if !number.is_nan() => number.to_bits(),
                Slot::Text(text) => xxh3_64(text.slice(0, 256).to_string_lossy().as_bytes()),
                _ => 0,
            };
            signature.hash = xxh3_64_with_seed(&value.to_le_bytes(), signature.hash);
        }
        signature
    }

    /// Returns the tags in [`StepRecord::BY_SIGNATURE`] of the steps that may have the same path and inputs as `step`.
    pub(super) fn matching_signatures(&mut self, step: &StepRecord) -> Vec<Tag> {
        for id in self
            .ledger()
            .steps
            .ids(StepRecord::UNSIGNED, Tag::of(step.path))
        {
            let signature = self.signature(&self.ledger().steps[id], 0);
            self.ledger_mut().steps.cache_mut(id).signature.0 = Some(signature);
        }
        let omissions = self
            .ledger()
            .steps
            .variants(StepRecord::BY_OMISSIONS, step.path);
        self.count_lookups(16 * omissions.len());
        let signatures = omissions
            .iter()
            .map(|tag| self.signature(step, tag.variant));
        let mut tags: Vec<Tag> = signatures
            .map(|signature| signature.tag(step.path))
            .collect();
        tags.sort_unstable();
        tags.dedup();
        tags
    }

    /// Adds the work of the comparison to `compared`.
    pub(super) fn has_same_inputs(
        &self,
        old: &StepRecord,
        new: &StepRecord,
        compared: &mut u64,
    ) -> bool {
        let mut pairs = Vec::from_iter(old.inputs.zip(new.inputs));
        let mut next = 0;
        while let Some((old, new)) = pairs.get(next).copied() {
            let (old, new) = (self.machine.node(old), self.machine.node(new));
            let shape = |node: &HeapNode| {
                (
                    node.class,
                    node.word,
                    node.slots.len(),
                    node.properties.len(),
                )
            };
            *compared += 1 + (old.slots.len() + old.properties.len()) as u64 / 8;
            if shape(old) != shape(new) {
                return false;
            }
            let items =
                old.slots.len() + old.properties.len() + old.entries().map_or(0, |own| own.len());
            let steps = (items + old.gaps() + new.gaps()) * (8 + pairs.len() / 2)
                + old.byte_size() as usize / 16;
            if !self.machine.scan_copy(steps) || old.payload != new.payload {
                return false;
            }
            let slots = old.slots.iter().zip(new.slots.iter());
            let slots = slots.filter(|(old, _)| next > 0 || !old.is_empty());
            let properties = old.properties.iter().zip(new.properties.iter());
            let properties =
                properties.flat_map(|(old, new)| [(&old.key, &new.key), (&old.value, &new.value)]);
            for (old, new) in slots.chain(properties).filter(|(old, new)| old != new) {
                match old.reference().zip(new.reference()) {
                    Some(pair) if pairs.contains(&pair) => {}
                    Some(pair) if pairs.len() < PAIRS_MAX => pairs.push(pair),
                    _ => return false,
                }
            }
            next += 1;
        }
        next > 0
    }
}

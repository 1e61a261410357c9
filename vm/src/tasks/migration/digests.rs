//! Hashes code together with the functions and module values that it uses, to find out whether any of it has changed.
//!
//! A digest ignores comments, layout, types and the numbers of slots. It changes with the name of a variable.

use std::collections::BTreeMap;
use std::ops::Range;
use std::rc::Rc;

use xxhash_rust::xxh3::xxh3_64_with_seed;

use super::bodies::{key, token, variable_at};
use super::script::Unit;
use js::bytecode::standard::{Details, FileOrigin};
use js::bytecode::{Function, Instruction};
use js::image::{Class, INTRINSICS_MAX, Intrinsic, Payload, Slot};

/// A function, or a node of the base.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Item {
    Function(u32),
    Node(u32),
}

/// The contents of some code or of a node, without those of the items that it uses.
#[derive(Default)]
pub(super) struct Summary {
    pub(super) hash: u64,
    pub(super) uses: Vec<Item>,
    /// The variables and properties that the script's own code reads.
    pub(super) names: Vec<String>,
}

impl Summary {
    fn add(&mut self, token: &str) {
        self.hash = xxh3_64_with_seed(token.as_bytes(), self.hash);
    }

    fn add_name(&mut self, prefix: &str, name: String) {
        self.add(prefix);
        self.add(&name);
        self.names.push(name);
    }

    fn add_value(&mut self, value: &Slot) {
        match value.reference() {
            Some(id) => {
                self.add("node");
                self.uses.push(Item::Node(id.index()));
            }
            None => self.add(&format!("{value:?}")),
        }
    }
}

pub(super) fn combine(hash: u64, part: u64) -> u64 {
    xxh3_64_with_seed(&part.to_le_bytes(), hash)
}

/// Returns the instructions of the outermost loop around one, or only that one.
pub(super) fn loop_around(function: &Function, at: u32) -> Range<u32> {
    let jumps = (0..).zip(&function.instructions);
    let loops =
        jumps.filter_map(|(from, jump)| Some(jump.target().filter(|to| *to <= from)?..from + 1));
    let loops: Vec<Range<u32>> = loops.collect();
    let mut around = at..at + 1;
    // One loop may consist of several jumps that overlap.
    while let Some(other) = loops.iter().find(|other| {
        other.start < around.end
            && around.start < other.end
            && (other.start < around.start || other.end > around.end)
    }) {
        around = around.start.min(other.start)..around.end.max(other.end);
    }
    around
}

/// Returns the number of tokens of an instruction. Later code decides whether a variable is shared, and with that
/// which instructions declare and access it.
fn width(instruction: &Instruction) -> i64 {
    use Instruction::*;
    match instruction {
        ClearSlot(_) | MakeCell(_) | ClearCell(_) | RenewCell(_) => 0,
        GetSlotProperty { .. } => 2,
        _ => 1,
    }
}

pub(super) struct Digests<'a> {
    pub(super) unit: Unit<'a>,
    /// The functions of the script, by name.
    named: BTreeMap<String, Vec<u32>>,
    /// Whether code also uses the functions that it names. A handler reaches the other methods only through `this`.
    follows_names: bool,
    summaries: BTreeMap<Item, Rc<Summary>>,
    digests: BTreeMap<Item, u64>,
}

impl<'a> Digests<'a> {
    pub(super) fn new(unit: Unit<'a>, follows_names: bool) -> Digests<'a> {
        let mut named = BTreeMap::<String, Vec<u32>>::new();
        for (index, (function, details)) in unit.functions() {
            if details.origin == FileOrigin::Script && !function.name.is_empty() {
                let name = function.name.to_string();
                named
                    .entry(name.trim_start_matches("get ").to_owned())
                    .or_default()
                    .push(index);
            }
        }
        Digests {
            unit,
            named,
            follows_names,
            summaries: BTreeMap::new(),
            digests: BTreeMap::new(),
        }
    }

    pub(super) fn named(&self, name: &str) -> &[u32] {
        self.named.get(name).map_or(&[], Vec::as_slice)
    }

    /// Returns the digest of the code of a function that can run before it waits at `at`. The function that the
    /// instruction `callee` loads is left out.
    pub(super) fn before(&mut self, index: u32, at: u32, callee: Option<u32>) -> u64 {
        let Some((function, _)) = self.unit.function(index) else {
            return 0;
        };
        let position: i64 = function
            .instructions
            .iter()
            .take(at as usize)
            .map(width)
            .sum();
        let summary = self.summarise(index, 0..loop_around(function, at).end, callee);
        let own = combine(summary.hash, position as u64);
        summary
            .uses
            .iter()
            .fold(own, |hash, item| combine(hash, self.of(*item)))
    }

    /// Returns the digest of an item and of everything that it uses.
    pub(super) fn of(&mut self, first: Item) -> u64 {
        if let Some(known) = self.digests.get(&first) {
            return *known;
        }
        let (mut open, mut numbers, mut hash) = (vec![first], BTreeMap::from([(first, 0)]), 0);
        while let Some(item) = open.pop() {
            let summary = self.summary(item);
            hash = combine(hash, summary.hash);
            for used in &summary.uses {
                let next = numbers.len() as u64;
                let number = *numbers.entry(*used).or_insert(next);
                open.extend((number == next).then_some(*used));
                hash = combine(hash, number);
            }
        }
        self.digests.insert(first, hash);
        hash
    }

    fn summary(&mut self, item: Item) -> Rc<Summary> {
        if let Some(known) = self.summaries.get(&item) {
            return Rc::clone(known);
        }
        let summary = Rc::new(match item {
            Item::Function(index) => self.summarise(index, 0..u32::MAX, None),
            Item::Node(index) => self.summarise_node(index),
        });
        self.summaries.insert(item, Rc::clone(&summary));
        summary
    }

    fn summarise_node(&self, index: u32) -> Summary {
        let mut summary = Summary::default();
        let Some(node) = self.unit.base.nodes.get(index as usize) else {
            return summary;
        };
        if (index as usize) < INTRINSICS_MAX && index != Intrinsic::GlobalObject.id().index() {
            summary.hash = index.into();
            return summary;
        }
        summary.hash = node.class as u64;
        match node.class {
            Class::Closure => summary.uses.push(Item::Function(node.word)),
            _ => summary.hash = combine(summary.hash, node.word.into()),
        }
        summary.add_value(&node.prototype.into());
        node.slots.iter().for_each(|slot| summary.add_value(slot));
        for entry in node.properties.iter().chain(
            node.entries()
                .into_iter()
                .flat_map(|entries| entries.iter()),
        ) {
            summary.add_value(&entry.key);
            summary.add_value(&entry.value);
        }
        let bytes = match &node.payload {
            Payload::None | Payload::Entries(_) => Vec::new(),
            Payload::Bytes(bytes) => bytes.iter().copied().collect(),
            Payload::RegExp(expression) => js::data::Data::RegExp(expression.clone()).encode(),
            Payload::Data(data) => data.encode(),
        };
        summary.hash = xxh3_64_with_seed(&bytes, summary.hash);
        summary
    }

    /// Summarises a range of a function's instructions, except `skipped`.
    pub(super) fn summarise(&self, index: u32, range: Range<u32>, skipped: Option<u32>) -> Summary {
        let mut summary = Summary::default();
        let Some((function, details)) = self.unit.function(index) else {
            return summary;
        };
        if self.unit.is_step_runtime(function.span.start) {
            summary.add(&function.name.to_string());
            return summary;
        }
        if range.start == 0 {
            summary.hash = details.kind as u64;
            (0..function.parameters)
                .for_each(|slot| summary.add(&self.slot_name(details, slot, 0)));
        }
        let positions = function.instructions.iter().scan(0, |sum, instruction| {
            *sum += width(instruction);
            Some(*sum - width(instruction))
        });
        let positions: Vec<i64> = positions.collect();
        for (at, instruction) in (0..range.end)
            .zip(&function.instructions)
            .skip(range.start as usize)
        {
            if let Some(to) = instruction
                .target()
                .filter(|to| range.contains(to))
                .and_then(|to| positions.get(to as usize))
            {
                summary.hash = combine(summary.hash, (to - positions[at as usize]) as u64);
            }
            if Some(at) != skipped && width(instruction) > 0 {
                self.read(&mut summary, details, at, *instruction);
            }
        }
        if details.origin != FileOrigin::Script {
            summary.names = Vec::new();
        }
        if self.follows_names {
            let named = summary.names.iter().flat_map(|name| self.named(name));
            summary.uses.extend(
                named
                    .filter(|other| **other != index)
                    .map(|other| Item::Function(*other)),
            );
        }
        summary
    }

    fn slot_name(&self, details: &Details, slot: u16, at: u32) -> String {
        match variable_at(details, slot, at) {
            Some(variable) => key(self.unit.code, variable.name),
            None if details.origin == FileOrigin::Package => slot.to_string(),
            None => String::new(),
        }
    }

    fn read_property(&self, summary: &mut Summary, holder: Intrinsic, name: &str) {
        summary.add(name);
        if let Some(entry) = self
            .unit
            .node(holder.id())
            .and_then(|holder| holder.properties.get(&name.into()))
        {
            summary.add_value(&entry.value);
        }
    }

    fn read(
        &self,
        summary: &mut Summary,
        details: &Details,
        at: u32,
        mut instruction: Instruction,
    ) {
        use Instruction::*;
        let (code, name) = (self.unit.code, |slot| self.slot_name(details, slot, at));
        match instruction {
            GetSlot(slot) | GetSlotChecked { slot, .. } | GetCell { slot, .. } => {
                summary.add_name("", name(slot));
            }
            GetCapture { name, .. } => summary.add_name("", key(code, name)),
            GetSlotProperty {
                slot,
                key: property,
            } => {
                summary.add_name("", name(slot));
                summary.add_name(".", key(code, property));
            }
            GetProperty(property) | GetMethod(property) => {
                summary.add_name(".", key(code, property));
            }
            CallMethod {
                arguments,
                key: method,
            } => summary.add_name(&arguments.to_string(), key(code, method)),
            SetSlot(slot) | InitCell(slot) => summary.add(&format!("let {}", name(slot))),
            TeeSlot(slot) | SetSlotChecked { slot, .. } | SetCell { slot, .. } => {
                summary.add(&format!("{} =", name(slot)));
            }
            SetCapture { name, .. } => summary.add(&format!("{} =", key(code, name))),
            IncrementSlot(slot) => summary.add(&format!("{}++", name(slot))),
            IterateNext { .. } | IterateNextOrUndefined(_) => summary.add("next"),
            IterateRest(_) => summary.add("rest"),
            Suspend { .. } => summary.add("await"),
            Closure(inner) => {
                summary.add("function");
                summary.uses.push(Item::Function(inner));
            }
            // A renamed stub or helper is the same code. If it holds state, the plan initialises that again.
            GetModule(variable) => {
                summary.names.push(code.variable_name(variable).to_string());
                summary.add_value(
                    self.unit
                        .base
                        .variables
                        .get(variable as usize)
                        .unwrap_or(&Slot::Empty),
                );
            }
            GetGlobal(name) => {
                self.read_property(summary, Intrinsic::GlobalObject, &key(code, name));
            }
            // This is how code reads `process.env`, which holds the project's variables.
            CallNative { .. }
                if details.origin != FileOrigin::Runtime
                    && token(code, instruction) == "#runtime(0)" =>
            {
                self.read_property(summary, Intrinsic::Runtime, "process");
            }
            _ => {
                instruction.set_target(0);
                summary.add(&token(code, instruction));
            }
        }
    }
}

//! Rewrites the heap of a run for a new program, without running code.
//!
//! Own nodes keep their order. A reference that has no counterpart points to a *placeholder*: a revoked proxy, on which
//! every operation throws. The migration fails if one is still reachable at the end.

use std::collections::BTreeMap;

use super::overlay;
use super::plan::{
    Capture, CaptureOrigin, ClassMove, FrameMove, FunctionMove, Link, Register, Sharing, Shift,
    Source, StateMove, TaskPlan, check_order,
};
use super::script::Unit;
use crate::protocol::migration::Blocker;
use crate::tasks::table::Location;
use crate::tasks::{Table, Tasks};
use js::bytecode::Instruction;
use js::data::value::HeapId;
use js::image::layout::{coroutine, cursor};
use js::image::{Class, HeapNode, Image, Slot};

/// The maximum length of a prototype chain that is searched for a class.
const PROTOTYPES_MAX: usize = 64;

/// A heap in the new program, and the work that needs a machine.
pub(super) struct Heap<'p> {
    pub(super) image: Image,
    pub(super) table: Table,
    pub(super) root: HeapId,
    /// The suspended calls that have new variables.
    pub(super) frames: Vec<(HeapId, &'p FrameMove)>,
    /// The closures that take a capture from the call of the worker's function: the capture, and the slot there.
    pub(super) captures: Vec<(HeapId, usize, u16)>,
    pub(super) main: Option<HeapId>,
    pub(super) instances: Vec<Instance<'p>>,
    /// The changed states, by their position in the table.
    pub(super) states: Vec<(usize, &'p StateMove)>,
    pub(super) reset: Vec<String>,
    pub(super) is_converted: bool,
    /// The cost of the work that `complete` does not count.
    pub(super) instructions: u64,
    /// The placeholder for each old base node that has no counterpart.
    pub(super) placeholders: BTreeMap<u32, HeapId>,
    /// The reason for each placeholder, whose `word` is one more than its position here.
    blockers: Vec<Blocker>,
}

/// An object whose class has other fields now.
pub(super) struct Instance<'p> {
    pub(super) object: HeapId,
    pub(super) class: &'p ClassMove,
    /// The fields that were taken from it.
    pub(super) removed: Vec<(&'p str, Slot)>,
}

impl Heap<'_> {
    /// Returns a node that blocks the migration if it stays reachable.
    pub(super) fn placeholder(&mut self, blocker: Blocker) -> HeapNode {
        self.blockers.push(blocker);
        HeapNode::internal(Class::Proxy, [Slot::Null, Slot::Null])
            .with_word(self.blockers.len() as u32)
    }

    /// Removes the unreachable nodes, and fails if a placeholder remains.
    pub(super) fn collect(&mut self, new: Unit<'_>) -> Result<(), Blocker> {
        let mut roots = self.table.roots();
        roots.push(&mut self.root);
        self.image.collect(new.base, &mut roots);
        let mut proxies = self.image.nodes().filter(|node| node.class == Class::Proxy);
        let blocker =
            proxies.find_map(|node| self.blockers.get((node.word as usize).checked_sub(1)?));
        blocker.cloned().map_or(Ok(()), Err)
    }
}

pub(super) fn relink<'p>(
    (old, new): (Unit<'_>, Unit<'_>),
    plan: &'p TaskPlan,
    tasks: &Tasks,
) -> Result<Heap<'p>, Blocker> {
    let (mut image, mut table, mut root) = (tasks.image.clone(), tasks.table().clone(), tasks.root);
    let mut roots = table.roots();
    roots.push(&mut root);
    image.collect(old.base, &mut roots);
    let heap = Heap {
        image: Image::new(),
        table,
        root,
        frames: Vec::new(),
        captures: Vec::new(),
        main: None,
        instances: Vec::new(),
        states: Vec::new(),
        reset: Vec::new(),
        is_converted: false,
        instructions: 0,
        placeholders: BTreeMap::new(),
        blockers: Vec::new(),
    };
    let mut relinker = Relinker {
        old,
        new,
        plan,
        image: &image,
        heap,
        added: Vec::new(),
        shifts: Vec::new(),
    };
    let mut nodes = Vec::with_capacity(image.node_count());
    for (index, node) in (old.base.nodes.len() as u32..).zip(image.nodes()) {
        nodes.push(match relinker.node(HeapId::new(index, false), node) {
            Ok(node) => node,
            Err(blocker) if node.class == Class::AsyncCall => return Err(blocker),
            Err(blocker) => relinker.heap.placeholder(blocker),
        });
    }
    check_order(&relinker.shifts)?;
    relinker.find_states()?;
    let overlay = relinker.overlay()?;
    let mut table = std::mem::take(&mut relinker.heap.table);
    table
        .roots()
        .into_iter()
        .for_each(|id| *id = relinker.id(*id));
    for location in table.locations() {
        *location = Location::Line(location.line(old.program));
    }
    let root = relinker.id(root);
    nodes.append(&mut relinker.added);
    Ok(Heap {
        image: image.with_nodes(nodes, overlay),
        table,
        root,
        ..relinker.heap
    })
}

struct Relinker<'a, 'p> {
    old: Unit<'a>,
    new: Unit<'a>,
    plan: &'p TaskPlan,
    image: &'a Image,
    heap: Heap<'p>,
    /// The nodes that follow the run's own.
    added: Vec<HeapNode>,
    shifts: Vec<&'p Shift>,
}

impl<'a, 'p> Relinker<'a, 'p> {
    fn old_node(&self, id: HeapId) -> Option<&'a HeapNode> {
        self.image.node(self.old.base, id)
    }

    fn is_own(&self, id: HeapId) -> bool {
        id.index() as usize >= self.old.base.nodes.len()
    }

    fn add(&mut self, node: HeapNode, is_marked: bool) -> HeapId {
        let index = self.new.base.nodes.len() + self.image.node_count() + self.added.len();
        self.added.push(node);
        HeapId::new(index as u32, is_marked)
    }

    fn id(&mut self, id: HeapId) -> HeapId {
        if let Some(own) = id.index().checked_sub(self.old.base.nodes.len() as u32) {
            return HeapId::new(self.new.base.nodes.len() as u32 + own, id.is_marked());
        }
        if let Some(known) = self
            .plan
            .link(id)
            .target()
            .or_else(|| self.heap.placeholders.get(&id.index()).copied())
        {
            return known;
        }
        let node = self
            .heap
            .placeholder(Blocker::Reference(self.old.describe_node(id.index())));
        let placeholder = self.add(node, id.is_marked());
        self.heap.placeholders.insert(id.index(), placeholder);
        placeholder
    }

    fn slot(&mut self, slot: &Slot) -> Slot {
        match slot {
            Slot::Node(id) => Slot::Node(self.id(*id)),
            Slot::Symbol(id) => Slot::Symbol(self.id(*id)),
            Slot::Variable(id) => Slot::Variable(self.id(*id)),
            other => other.clone(),
        }
    }

    fn relocated(&mut self, node: &HeapNode) -> HeapNode {
        let mut node = node.clone();
        node.relocate(|id| self.id(id));
        node
    }

    /// Returns the value of a slot that may hold a shared variable.
    fn value(&self, slot: &'a Slot) -> &'a Slot {
        match slot {
            Slot::Variable(id) => self.old_node(*id).map_or(slot, |variable| variable.slot(0)),
            other => other,
        }
    }

    fn node(&mut self, id: HeapId, node: &'a HeapNode) -> Result<HeapNode, Blocker> {
        match node.class {
            Class::Closure => return self.closure(id, node),
            Class::AsyncCall | Class::Generator | Class::AsyncGenerator
                if node.slots.len() > coroutine::FUNCTION =>
            {
                return self.coroutine(id, node);
            }
            Class::Cursor | Class::ArrayIterator | Class::MapIterator | Class::SetIterator => {
                self.check_iteration(node)?;
            }
            _ => {}
        }
        let Some(class) = self.class_of(node) else {
            return Ok(self.relocated(node));
        };
        let mut node = node.clone();
        let mut removed = Vec::new();
        for (name, private_name) in &class.removed {
            let key = private_name.map_or_else(
                || js::image::Key::from(name.as_str()).slot().clone(),
                Slot::Symbol,
            );
            if let Some(value) = node.properties.get(&key).map(|entry| entry.value.clone()) {
                node.properties.remove(&key);
                removed.push((name.as_str(), self.slot(&value)));
            }
        }
        let object = self.id(id);
        self.heap.instances.push(Instance {
            object,
            class,
            removed,
        });
        Ok(self.relocated(&node))
    }

    /// Returns the changed class of which a node is an instance.
    fn class_of(&self, node: &HeapNode) -> Option<&'p ClassMove> {
        // The prototype of a subclass that the run has declared inherits from the class too.
        if self.plan.classes.is_empty() || node.properties.get(&"constructor".into()).is_some() {
            return None;
        }
        let chain = std::iter::successors(node.prototype, |id| self.old_node(*id)?.prototype);
        let prototype = chain.take(PROTOTYPES_MAX).find(|id| !self.is_own(*id))?;
        self.plan
            .classes
            .iter()
            .find(|class| class.prototype == prototype)
    }

    /// Fails if an iterator is partway through a module's collection that has other elements now.
    fn check_iteration(&mut self, iterator: &HeapNode) -> Result<(), Blocker> {
        let Some(id) = iterator
            .slot(cursor::SOURCE)
            .as_node()
            .filter(|id| !self.is_own(*id))
        else {
            return Ok(());
        };
        let before = match self.plan.link(id) {
            Link::Kept(_) => self.old.node(id),
            _ => self.old_node(id),
        };
        let before = before.map(|node| self.relocated(node));
        if before.as_ref() == self.plan.link(id).target().and_then(|id| self.new.node(id)) {
            Ok(())
        } else {
            Err(Blocker::Changed(format!(
                "a loop over {}",
                self.old.describe_node(id.index())
            )))
        }
    }

    fn unpaired(&self, function: u32) -> Blocker {
        match self.old.package_of(function) {
            Some(name) => Blocker::Changed(format!("the package {name}")),
            None => Blocker::Reference(self.old.describe_function(function)),
        }
    }

    fn closure(&mut self, id: HeapId, node: &'a HeapNode) -> Result<HeapNode, Blocker> {
        let (function, captures) = match self.plan.function(node.word) {
            FunctionMove::Missing => return Err(self.unpaired(node.word)),
            FunctionMove::Blocked(blocker) => return Err(Blocker::clone(blocker)),
            FunctionMove::Same(function) => return Ok(self.relocated(node).with_word(*function)),
            FunctionMove::Paired(function, captures) => (*function, captures),
        };
        let mut slots = Vec::with_capacity(captures.len());
        for (at, Capture { source, sharing }) in captures.iter().enumerate() {
            slots.push(match *source {
                CaptureOrigin::Old(from) => {
                    let slot = node.slot(usize::from(from));
                    let is_valid = match sharing {
                        Sharing::Copied => !self.value(slot).is_empty(),
                        Sharing::Shared => true,
                        Sharing::Assigned => matches!(slot, Slot::Variable(_)),
                    };
                    if !is_valid {
                        return Err(missing_capture(self.new, function, at));
                    }
                    self.slot(slot)
                }
                CaptureOrigin::Main(slot) => {
                    let closure = self.id(id);
                    self.heap.captures.push((closure, at, slot));
                    Slot::Empty
                }
            });
        }
        Ok(self.relocated(node).with_word(function).with_slots(slots))
    }

    fn coroutine(&mut self, id: HeapId, node: &'a HeapNode) -> Result<HeapNode, Blocker> {
        let closure = node
            .slot(coroutine::FUNCTION)
            .as_node()
            .ok_or(Blocker::NoMatch)?;
        let from = self.old_node(closure).ok_or(Blocker::NoMatch)?.word;
        let (to, frame) = match (self.plan.function(from), self.plan.frame(from, node.word)) {
            (FunctionMove::Same(to), _) => (*to, None),
            (_, Some(frame)) => frame
                .as_ref()
                .map(|frame| (frame.function, Some(frame)))
                .map_err(Blocker::clone)?,
            (_, None) => return Err(self.unpaired(from)),
        };
        // A closure of the base is paired by its path, which may lead to another function now.
        if !self.is_own(closure)
            && self
                .plan
                .link(closure)
                .target()
                .and_then(|id| self.new.function_of(id))
                != Some(to)
        {
            return Err(self.unpaired(from));
        }
        let (moved, id) = (self.relocated(node), self.id(id));
        if self.plan.main == Some(from) {
            self.heap.main = Some(id);
        }
        let Some(frame) = frame else { return Ok(moved) };
        self.shifts.extend(&frame.shifts);
        let Some(registers) = &frame.registers else {
            return Ok(moved);
        };
        let old = |slot: u16| node.slot(coroutine::REGISTERS + usize::from(slot));
        let mut slots: Vec<Slot> = moved
            .slots
            .iter()
            .take(coroutine::REGISTERS)
            .cloned()
            .collect();
        for register in registers {
            slots.push(self.register(node, to, register)?);
        }
        let instruction = self
            .old
            .function(from)
            .and_then(|(code, _)| code.instructions.get(node.word as usize));
        let Some(Instruction::Suspend { slots: count, .. }) = instruction else {
            return Err(Blocker::NoMatch);
        };
        slots.extend(
            moved
                .slots
                .iter()
                .skip(coroutine::REGISTERS + usize::from(*count))
                .cloned(),
        );
        for slot in &frame.dropped_states {
            let object = self.value(old(*slot)).as_node();
            self.heap
                .table
                .states
                .retain(|state| Some(state.object) != object);
        }
        self.heap.frames.push((id, frame));
        Ok(moved.with_word(frame.instruction).with_slots(slots))
    }

    /// Returns one slot of a call that moves to the function `to`. `complete` sets the values of new variables.
    fn register(
        &mut self,
        call: &'a HeapNode,
        to: u32,
        register: &Register,
    ) -> Result<Slot, Blocker> {
        let old = |slot: u16| call.slot(coroutine::REGISTERS + usize::from(slot));
        let slot = match &register.source {
            Source::Old(slot, Some(name)) if self.value(old(*slot)).is_empty() => {
                return Err(Blocker::Variable {
                    name: name.clone(),
                    function: self.new.describe_function(to),
                });
            }
            Source::Completion(slot) if old(*slot).as_number().is_some_and(|kind| kind > 1.0) => {
                let pending = "a function whose `finally` block has a pending `return`, `break` or `continue`";
                return Err(Blocker::Changed(pending.to_owned()));
            }
            Source::Old(slot, _) | Source::Completion(slot) => old(*slot),
            _ => register.cell.map_or(&Slot::Empty, old),
        };
        Ok(match (register.is_shared, self.slot(slot)) {
            (true, variable @ Slot::Variable(_)) => variable,
            (true, value) => {
                Slot::Variable(self.add(HeapNode::internal(Class::Variable, [value]), false))
            }
            (false, _) => self.slot(self.value(slot)),
        })
    }

    /// Finds the states that the plan changes. One without a name is recognised by the variable that holds it.
    fn find_states(&mut self) -> Result<(), Blocker> {
        let calls = || {
            self.image
                .nodes()
                .filter(|node| node.class == Class::AsyncCall)
        };
        let holds = |call: &'a HeapNode, slot: usize, object: HeapId| {
            self.value(call.slot(coroutine::REGISTERS + slot)).as_node() == Some(object)
        };
        let function_of = |call: &HeapNode| {
            Some(
                self.old_node(call.slot(coroutine::FUNCTION).as_node()?)?
                    .word,
            )
        };
        let mut found = Vec::new();
        for (at, state) in self.heap.table.states.iter().enumerate() {
            let mut candidates = self.plan.states.iter().filter(|change| {
                change.name == state.name
                    && change
                        .version
                        .is_none_or(|version| version == state.version)
            });
            let is_held_by = |(function, slot): (u32, u16)| {
                calls().any(|call| {
                    function_of(call) == Some(function)
                        && holds(call, usize::from(slot), state.object)
                })
            };
            if let Some(change) = candidates
                .clone()
                .find(|change| state.name.is_some() || change.variable.is_some_and(is_held_by))
            {
                found.push((at, change));
            } else if candidates.any(|change| {
                change.variable.is_none_or(|(function, _)| {
                    Some(function) != self.plan.main || self.heap.main.is_none()
                })
            }) {
                return Err(Blocker::AmbiguousState("a state without a name".to_owned()));
            }
        }
        self.heap.states = found;
        Ok(())
    }

    /// Returns the instance's copies of new base nodes.
    fn overlay(&mut self) -> Result<Vec<(u32, HeapNode)>, Blocker> {
        let mut copies = Vec::new();
        for (index, modified) in self.image.overlay() {
            let id = HeapId::new(*index, false);
            let link = self.plan.link(id);
            let Some((original, new)) = self
                .old
                .node(id)
                .zip(link.target().and_then(|id| self.new.node(id)))
            else {
                self.note_reset(*index);
                continue;
            };
            let [original, modified] = [original, &**modified].map(|node| match node.class {
                Class::Closure => {
                    let mut node = self.relocated(node).with_word(new.word);
                    node.slots = new.slots.clone();
                    node
                }
                _ => self.relocated(node),
            });
            let merged = match link {
                Link::Kept(_) => overlay::merge(&original, &modified, new),
                _ if overlay::owns_prototype(&original, &modified) => {
                    overlay::keep_prototype(&modified, new)
                }
                _ => {
                    self.note_reset(*index);
                    continue;
                }
            };
            match merged.zip(link.target()) {
                Some((merged, id)) => copies.push((id.index(), merged)),
                None if self.plan.accepted.lost => self.note_reset(*index),
                None => {
                    return Err(Blocker::Lost(format!(
                        "this run's changes to {}",
                        self.old.describe_node(*index)
                    )));
                }
            }
        }
        copies.sort_by_key(|(index, _)| *index);
        Ok(copies)
    }

    fn note_reset(&mut self, index: u32) {
        let description = self.old.describe_node(index);
        self.heap.is_converted = true;
        if !self.heap.reset.contains(&description) {
            self.heap.reset.push(description);
        }
    }
}

/// Returns the reason why a closure of a new function cannot get one of its captures.
pub(super) fn missing_capture(unit: Unit<'_>, function: u32, capture: usize) -> Blocker {
    let name = unit
        .function(function)
        .and_then(|(_, details)| details.captures.get(capture));
    Blocker::Variable {
        name: name
            .map(|name| super::bodies::key(unit.code, *name))
            .unwrap_or_default(),
        function: unit.describe_function(function),
    }
}

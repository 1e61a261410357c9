//! Decides whether code can reach a request or a message, without running it.
//!
//! A function can have an effect only through the values that it refers to. The search follows those references, through the heap
//! and through the variables and globals that its instructions name, until it meets a function of the scheduler. It may
//! find an effect that no execution has.

use std::collections::{BTreeSet, VecDeque};

use super::writes::is_own;
use js::builtins::standard::REALM;
use js::bytecode::Instruction;
use js::bytecode::standard::FileOrigin;
use js::data::FunctionIndex;
use js::data::value::HeapId;
use js::image::layout::{coroutine, promise};
use js::image::{Class, HeapNode, Intrinsic, Slot};
use js::machine::Machine;

/// The most nodes and instructions that one search visits.
const WORK_MAX: usize = 200_000;
/// The functions of the scheduler that only wait. The callback of a timer is found where it is created.
const WAITS: [&str; 6] = [
    "sleep",
    "until",
    "setTimeout",
    "setInterval",
    "clearTimeout",
    "clearInterval",
];

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Reach {
    Nothing,
    Effect,
    /// The search has exceeded its limit.
    Unknown,
}

pub(super) struct Search<'m, 'p> {
    machine: &'m Machine<'p>,
    nodes: BTreeSet<u32>,
    functions: BTreeSet<u32>,
    unread: VecDeque<HeapId>,
    has_effect: bool,
    /// The offset of the first code of the script that the search has entered.
    pub(super) offset: Option<u32>,
    pub(super) work: usize,
}

impl<'m, 'p> Search<'m, 'p> {
    pub(super) fn new(machine: &'m Machine<'p>) -> Self {
        Search {
            machine,
            nodes: BTreeSet::new(),
            functions: BTreeSet::new(),
            unread: VecDeque::new(),
            has_effect: false,
            offset: None,
            work: 0,
        }
    }

    /// Searches from a function or an object, or from the code that waits for a promise. Nodes of earlier searches are skipped.
    pub(super) fn from(&mut self, start: HeapId) -> Reach {
        self.offset = None;
        self.unread.push_back(start);
        while !self.has_effect {
            let Some(id) = self.unread.pop_front() else {
                return Reach::Nothing;
            };
            if self.work > WORK_MAX {
                return Reach::Unknown;
            }
            self.work += 1;
            if self.nodes.insert(id.index()) {
                self.visit(id);
            }
        }
        Reach::Effect
    }

    fn add(&mut self, slot: &Slot) {
        self.unread.extend(slot.reference());
    }

    fn origin(&self, function: FunctionIndex) -> Option<FileOrigin> {
        self.machine.code.details(function).map(|it| it.origin)
    }

    fn visit(&mut self, id: HeapId) {
        let node = self.machine.node(id);
        let is_built_in = (id.index() as usize) < REALM.len();
        match node.class {
            Class::Native if is_built_in => {
                let name = node.slot(0).as_text().and_then(|it| it.as_ascii());
                self.has_effect |= name.is_some_and(|it| !WAITS.contains(&it));
            }
            _ if id == Intrinsic::GlobalObject.id() || id == Intrinsic::Api.id() => {
                self.has_effect = true;
            }
            _ if is_built_in => {}
            Class::Scope | Class::Wait => {}
            Class::Promise if node.word == promise::PENDING => {
                node.slots
                    .iter()
                    .skip(promise::LISTENERS)
                    .for_each(|it| self.add(it));
            }
            Class::AsyncCall | Class::AsyncGenerator | Class::Generator => {
                self.visit_suspended(node);
            }
            Class::Closure => self.visit_closure(node),
            _ => node.for_each_reference(|it| self.unread.push_back(it)),
        }
    }

    fn visit_closure(&mut self, closure: &'m HeapNode) {
        let function = FunctionIndex(closure.word);
        self.note_location(function, 0);
        self.read_function(function);
        if self.origin(function) != Some(FileOrigin::Runtime) {
            // A class has its methods and its parent there.
            closure.for_each_reference(|it| {
                let is_capture = closure
                    .slots
                    .iter()
                    .any(|slot| slot.reference() == Some(it));
                self.unread.extend((!is_capture).then_some(it));
            });
            let instructions = &self.machine.code.function(function).instructions;
            return self.follow_variables(instructions, closure, &[]);
        }
        // The records of the runtime lead to every step, whereas its wrappers only pass control to functions and promises.
        for capture in closure.slots.iter().filter_map(Slot::reference) {
            let variable = self.machine.node(capture);
            let value = match variable.class {
                Class::Variable => variable.slot(0).reference(),
                _ => Some(capture),
            };
            let is_record = |it: &HeapId| {
                self.machine.node(*it).prototype == Some(Intrinsic::ObjectPrototype.id())
            };
            self.unread.extend(value.filter(|it| !is_record(it)));
        }
    }

    /// Follows what the rest of a suspended function uses, and the receiver of its result.
    fn visit_suspended(&mut self, call: &'m HeapNode) {
        self.add(call.slot(coroutine::RESULT));
        let Some(closure) = call.slot(coroutine::FUNCTION).as_node() else {
            return;
        };
        let closure = self.machine.node(closure);
        let function = FunctionIndex(closure.word);
        if self.origin(function) == Some(FileOrigin::Runtime) {
            return;
        }
        let all = &self.machine.code.function(function).instructions[..];
        let Some(&Instruction::Suspend { slots, .. }) = all.get(call.word as usize) else {
            return;
        };
        self.note_location(function, call.word);
        let rest = &all[call.word as usize..];
        let is_in_loop = rest
            .iter()
            .any(|it| it.target().is_some_and(|to| to < call.word));
        let rest = if is_in_loop { all } else { rest };
        self.read(function, rest);
        let mut registers: Vec<&Slot> = call.slots.iter().skip(coroutine::REGISTERS).collect();
        let operands = registers.split_off(registers.len().min(slots.into()));
        operands.into_iter().for_each(|it| self.add(it));
        self.follow_variables(rest, closure, &registers);
    }

    /// Follows the captured and local variables that some instructions read.
    fn follow_variables(
        &mut self,
        instructions: &[Instruction],
        closure: &HeapNode,
        locals: &[&Slot],
    ) {
        self.work += instructions.len();
        let local = |at: u16| locals.get(usize::from(at)).copied();
        for (at, instruction) in instructions.iter().enumerate() {
            let next_key = match instructions.get(at + 1) {
                Some(Instruction::GetProperty(key)) => Some(*key),
                _ => None,
            };
            match *instruction {
                Instruction::GetSlot(slot)
                | Instruction::GetSlotChecked { slot, .. }
                | Instruction::GetCell { slot, .. }
                | Instruction::IterateNext { slot, .. } => self.follow(local(slot), next_key),
                Instruction::GetSlotProperty { slot, key } => self.follow(local(slot), Some(key)),
                Instruction::GetCapture { capture, .. } => {
                    self.follow(Some(closure.slot(capture.into())), next_key);
                }
                // An inner function can capture any of them.
                Instruction::Closure(_) => {
                    (locals.iter().copied().chain(closure.slots.iter()))
                        .for_each(|it| self.add(it));
                }
                _ => {}
            }
        }
    }

    /// Follows a variable, or only the property that is read from it, as in `this.id`.
    fn follow(&mut self, variable: Option<&Slot>, key: Option<u32>) {
        let machine = self.machine;
        let value =
            variable
                .and_then(Slot::reference)
                .and_then(|id| match machine.node(id).class {
                    Class::Variable => machine.node(id).slot(0).reference(),
                    _ => Some(id),
                });
        let property = value
            .zip(key)
            .and_then(|(id, key)| self.own_property(id, key));
        // A getter can use the whole object.
        let is_data = |it: &&Slot| {
            it.reference()
                .is_none_or(|id| machine.node(id).class != Class::Accessor)
        };
        match property.filter(is_data) {
            Some(property) => self.add(property),
            None => self.unread.extend(value),
        }
    }

    fn own_property(&self, object: HeapId, key: u32) -> Option<&'m Slot> {
        let name: Slot = self.machine.code.keys.get(key as usize)?.clone().into();
        Some(&self.machine.node(object).properties.get(&name)?.value)
    }

    /// Follows a global. If that is the global object, and a property is read from it at once, follows only that.
    fn follow_global(&mut self, global: Option<HeapId>, next: Option<&Instruction>) {
        let object = Intrinsic::GlobalObject.id();
        match next {
            Some(Instruction::GetProperty(key) | Instruction::GetMethod(key))
                if global == Some(object) =>
            {
                self.unread
                    .extend(self.own_property(object, *key).and_then(Slot::reference));
            }
            _ => self.unread.extend(global),
        }
    }

    fn note_location(&mut self, function: FunctionIndex, site: u32) {
        if self.offset.is_none() && is_own(self.machine, function) {
            self.offset = self.machine.code.offset_of(function, site);
        }
    }

    fn read_function(&mut self, function: FunctionIndex) {
        if self.functions.insert(function.0) {
            self.read(function, &self.machine.code.function(function).instructions);
        }
    }

    /// Follows the module variables, globals and inner functions that some instructions name.
    fn read(&mut self, function: FunctionIndex, instructions: &[Instruction]) {
        let (machine, code) = (self.machine, self.machine.code);
        self.work += instructions.len();
        for (at, instruction) in instructions.iter().enumerate() {
            match *instruction {
                Instruction::GetModule(index) => {
                    let variables = &machine.heap.nodes.base().variables;
                    self.unread
                        .extend(variables.get(index as usize).and_then(Slot::reference));
                }
                Instruction::GetGlobal(key) => {
                    let global = self.own_property(Intrinsic::GlobalObject.id(), key);
                    self.follow_global(global.and_then(Slot::reference), instructions.get(at + 1));
                }
                Instruction::Closure(inner) => self.read_function(FunctionIndex(inner)),
                Instruction::CallNative { native, .. } => {
                    match code.natives.get(native as usize).map(String::as_str) {
                        Some("#runtime") => {
                            self.has_effect |=
                                self.is_effect_of_runtime(function, &instructions[at + 1..]);
                        }
                        Some("#global") => self.follow_global(
                            Some(Intrinsic::GlobalObject.id()),
                            instructions.get(at + 1),
                        ),
                        _ => {}
                    }
                }
                _ => {}
            }
        }
    }

    /// Returns whether the instructions after `runtime` select one of its functions that has an effect.
    fn is_effect_of_runtime(&self, function: FunctionIndex, rest: &[Instruction]) -> bool {
        let name_at = |at: usize| match rest.get(at) {
            Some(Instruction::GetProperty(key) | Instruction::GetMethod(key)) => {
                self.machine.code.keys.get(*key as usize)?.as_ascii()
            }
            _ => None,
        };
        match name_at(0) {
            Some("api") => name_at(1).is_none_or(|it| !WAITS.contains(&it)),
            // The script can also load a module through it.
            name => is_own(self.machine, function) && name != Some("process"),
        }
    }
}

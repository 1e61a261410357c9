//! Decides whether code can reach a request or a message, without running it.
//!
//! A function can have an effect only through the values that it refers to. The search follows those references, through the heap
//! and through the variables and globals that its instructions name, until it meets a function of the scheduler. It errs on one side
//! only: it may find an effect that no execution has.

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
    /// Whether the script's own functions are followed.
    includes_own_code: bool,
    nodes: BTreeSet<u32>,
    functions: BTreeSet<u32>,
    unread: VecDeque<HeapId>,
    has_effect: bool,
    /// The offset of the first code of the script that the search has entered.
    pub(super) offset: Option<u32>,
    pub(super) work: usize,
}

impl<'m, 'p> Search<'m, 'p> {
    pub(super) fn new(machine: &'m Machine<'p>, includes_own_code: bool) -> Self {
        Search {
            machine,
            includes_own_code,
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
                self.has_effect = true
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
                self.visit_suspended(node)
            }
            Class::Closure => self.visit_closure(node),
            _ => node.for_each_reference(|it| self.unread.push_back(it)),
        }
    }

    fn visit_closure(&mut self, closure: &'m HeapNode) {
        let function = FunctionIndex(closure.word);
        if is_own(self.machine, function) && !self.includes_own_code {
            return;
        }
        self.note_location(function, 0);
        self.read_function(function);
        if self.origin(function) != Some(FileOrigin::Runtime) {
            return closure.for_each_reference(|it| self.unread.push_back(it));
        }
        // The records of the runtime lead to every step, whereas its wrappers only pass control to functions and promises.
        for capture in closure.slots.iter().filter_map(Slot::reference) {
            let variable = self.machine.node(capture);
            let value = match variable.class {
                Class::Variable => variable.slot(0).reference(),
                _ => Some(capture),
            };
            let is_record = |it: &HeapId| self.machine.node(*it).class == Class::Object;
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
        let origin = self.origin(function);
        if origin == Some(FileOrigin::Runtime)
            || (origin == Some(FileOrigin::Script) && !self.includes_own_code)
        {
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
        let register = |at: u16| call.slot(coroutine::REGISTERS + usize::from(at));
        let operands = call
            .slots
            .iter()
            .skip(coroutine::REGISTERS + usize::from(slots));
        operands.for_each(|it| self.add(it));
        for instruction in rest {
            match *instruction {
                Instruction::GetSlot(slot)
                | Instruction::GetSlotChecked { slot, .. }
                | Instruction::GetSlotProperty { slot, .. }
                | Instruction::GetCell { slot, .. }
                | Instruction::IterateNext { slot, .. }
                    if slot < slots =>
                {
                    self.add(register(slot))
                }
                Instruction::GetCapture { capture, .. } => self.add(closure.slot(capture.into())),
                // An inner function can capture any of them.
                Instruction::Closure(_) => {
                    (0..slots).for_each(|it| self.add(register(it)));
                    closure.slots.iter().for_each(|it| self.add(it));
                }
                _ => {}
            }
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
                    let globals = &machine.node(Intrinsic::GlobalObject.id()).properties;
                    let name = code.keys.get(key as usize).map(|it| it.clone().into());
                    let global = name.and_then(|it: Slot| globals.get(&it));
                    self.unread
                        .extend(global.and_then(|it| it.value.reference()));
                }
                Instruction::Closure(inner) => self.read_function(FunctionIndex(inner)),
                Instruction::CallNative { native, .. }
                    if code
                        .natives
                        .get(native as usize)
                        .is_some_and(|it| it == "#runtime") =>
                {
                    self.has_effect |= self.is_effect_of_runtime(function, &instructions[at + 1..]);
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

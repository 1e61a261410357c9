//! Finds the calls that a run and its schedules can still make, for the check of a deploy.
//!
//! The search follows the control flow from each wait, and enters every function that this code or the heap can reach,
//! such as an undo. It takes both branches of a condition, and enters a method once any reached code names it.

use std::collections::{BTreeMap, BTreeSet};

use js::bytecode::standard::FileOrigin;
use js::bytecode::{Code, Instruction, verify};
use js::data::value::HeapId;
use js::data::{Data, FunctionIndex};
use js::image::layout::coroutine;
use js::image::{Class, HeapNode, Intrinsic, Key, Slot};
use js::text::Text;

use crate::methods::Signature;
use crate::program::Program;
use crate::tasks::Tasks;
use crate::worker::Worker;

/// Call expressions, each by the source offset of its end, which no two share.
pub type Calls = BTreeSet<u32>;

enum Item {
    Node(HeapId),
    /// The code of a function from an instruction on.
    Code {
        function: u32,
        from: u32,
    },
}

struct Search<'a> {
    code: &'a Code,
    tasks: Option<&'a Tasks>,
    /// The calls after which the run has left this program.
    exits: &'a Calls,
    open: Vec<Item>,
    nodes: BTreeSet<u32>,
    instructions: BTreeSet<(u32, u32)>,
    /// The properties that reached code reads.
    names: BTreeSet<String>,
    /// The methods whose names it has not read yet.
    methods: BTreeMap<String, Vec<HeapId>>,
    calls: Calls,
}

fn property<'n>(node: &'n HeapNode, name: &str) -> Option<&'n Slot> {
    Some(&node.properties.get(Key::from(name).slot())?.value)
}

impl<'a> Search<'a> {
    fn new(program: &'a Program, tasks: Option<&'a Tasks>, exits: &'a Calls) -> Search<'a> {
        Search {
            code: program.code(),
            tasks,
            exits,
            open: Vec::new(),
            nodes: Intrinsic::ALL.iter().map(|it| it.id().index()).collect(),
            instructions: BTreeSet::new(),
            names: BTreeSet::new(),
            methods: BTreeMap::new(),
            calls: Calls::new(),
        }
    }

    fn finish(mut self) -> Calls {
        while let Some(item) = self.open.pop() {
            match item {
                Item::Node(id) => self.visit_node(id),
                Item::Code { function, from } => self.visit_code(function, from),
            };
        }
        self.calls
    }

    fn node(&self, id: HeapId) -> Option<&'a HeapNode> {
        match self.tasks {
            Some(tasks) => tasks.node(id),
            None => self.code.shared_base().nodes.get(id.index() as usize),
        }
    }

    fn origin(&self, function: u32) -> Option<FileOrigin> {
        Some(self.code.details(FunctionIndex(function))?.origin)
    }

    fn add(&mut self, slot: &Slot) {
        self.open.extend(slot.reference().map(Item::Node));
    }

    fn add_name(&mut self, name: Option<&Text>) {
        if let Some(name) = name.map(ToString::to_string) {
            self.open.extend(
                self.methods
                    .remove(&name)
                    .into_iter()
                    .flatten()
                    .map(Item::Node),
            );
            self.names.insert(name);
        }
    }

    fn visit_node(&mut self, id: HeapId) -> Option<()> {
        let node = self.node(id).filter(|_| self.nodes.insert(id.index()))?;
        let is_shared = (id.index() as usize) < self.code.shared_base().nodes.len();
        match node.class {
            Class::AsyncCall | Class::Generator | Class::AsyncGenerator => {
                return self.visit_frame(node);
            }
            Class::Closure if self.origin(node.word) == Some(FileOrigin::Script) => {
                self.open.push(Item::Code {
                    function: node.word,
                    from: 0,
                });
            }
            // The modules of packages can be very large.
            Class::Closure if is_shared => return None,
            Class::Object => {
                self.visit_object(node);
                return None;
            }
            _ => {}
        }
        node.for_each_reference(|id| self.open.push(Item::Node(id)));
        Some(())
    }

    fn visit_object(&mut self, node: &HeapNode) {
        let is_prototype = property(node, "constructor").is_some();
        // The record of a step keeps its function beside its undo.
        let state = property(node, "generation")
            .and(property(node, "state"))
            .and_then(Slot::as_text);
        let is_finished_step = state.is_some_and(|it| *it == *"completed" || *it == *"refused");
        self.open.extend(node.prototype.map(Item::Node));
        for entry in node.properties.iter() {
            let Some(value) = entry.value.reference() else {
                continue;
            };
            match entry.key.as_text() {
                Some(name) if is_finished_step && *name == *"body" => {}
                Some(name) if is_prototype && !self.names.contains(&name.to_string()) => {
                    self.methods
                        .entry(name.to_string())
                        .or_default()
                        .push(value);
                }
                _ => self.open.push(Item::Node(value)),
            }
        }
    }

    fn visit_frame(&mut self, frame: &'a HeapNode) -> Option<()> {
        let is_open = frame.slot(coroutine::STATE).as_number() != Some(coroutine::ENDED.into());
        let closure = self
            .node(frame.slot(coroutine::FUNCTION).as_node()?)
            .filter(|_| is_open)?;
        self.open.push(Item::Code {
            function: closure.word,
            from: frame.word,
        });
        // The runtime holds the functions that it has already called, such as `run` and the body of a saga.
        let is_runtime = self.origin(closure.word) == Some(FileOrigin::Runtime);
        let own = frame
            .slots
            .iter()
            .enumerate()
            .filter(|(at, _)| *at != coroutine::FUNCTION);
        for slot in own.map(|(_, slot)| slot).chain(closure.slots.iter()) {
            let value = self.tasks.map_or(slot, |tasks| tasks.value_of(slot));
            let node = value.as_node().and_then(|id| self.node(id));
            if !(is_runtime && node.is_some_and(|it| it.class == Class::Closure)) {
                self.add(slot);
            }
        }
        Some(())
    }

    fn visit_code(&mut self, index: u32, from: u32) -> Option<()> {
        if self.origin(index)? != FileOrigin::Script || self.instructions.contains(&(index, from)) {
            return None;
        }
        let code = self.code;
        let function = code.functions.get(index as usize)?;
        let heights = verify::heights(code, index).ok()?;
        let mut open = vec![from];
        while let Some(at) = open.pop() {
            let instruction = *function.instructions.get(at as usize)?;
            if !self.instructions.insert((index, at))
                || !self.visit_instruction(instruction, function.span_of(at).end)
            {
                continue;
            }
            let handler = heights.get(at as usize).and_then(|it| it.as_ref()?.handler);
            open.extend(handler.and_then(|at| function.instructions.get(at as usize)?.target()));
            open.extend(instruction.target());
            if !matches!(
                instruction,
                Instruction::Jump(_) | Instruction::Return | Instruction::Throw
            ) {
                open.push(at + 1);
            }
        }
        Some(())
    }

    /// Returns whether the run continues in this program.
    fn visit_instruction(&mut self, instruction: Instruction, end: u32) -> bool {
        use Instruction::*;
        let code = self.code;
        match instruction {
            Closure(function) => self.open.push(Item::Code { function, from: 0 }),
            GetModule(at) => self.add(
                code.shared_base()
                    .variables
                    .get(at as usize)
                    .unwrap_or(&Slot::Empty),
            ),
            Constant(at) => self.add_name(code.constants.get(at as usize).and_then(Data::as_text)),
            GetProperty(key)
            | GetMethod(key)
            | GetSlotProperty { key, .. }
            | CallMethod { key, .. } => {
                self.add_name(code.keys.get(key as usize));
            }
            _ => {}
        }
        if !matches!(
            instruction,
            Call(_) | CallMethod { .. } | CallWithReceiver(_) | CallSpread | CallWithReceiverSpread
        ) {
            return true;
        }
        self.calls.insert(end);
        !self.exits.contains(&end)
    }
}

impl Program {
    /// Returns the calls that a new instance of a worker can execute.
    pub fn possible_calls(&self, worker: &str) -> Calls {
        let exits = Calls::new();
        let mut search = Search::new(self, None, &exits);
        if let Some(worker) = self.worker(worker) {
            search.names.insert("run".to_owned());
            search.names.extend(
                worker
                    .class()
                    .into_iter()
                    .flat_map(|it| it.handlers.clone()),
            );
            search
                .open
                .extend(worker.body_in(self.code().shared_base()).map(Item::Node));
        }
        search.finish()
    }
}

impl Worker {
    /// Returns the calls that the run can execute before it follows a deploy: at one of the `upgrades`, or, as an actor,
    /// at the end of its methods.
    pub fn future_calls(&self, program: &Program, upgrades: &Calls) -> Calls {
        let Some(definition) = program.definition(self.core.definition) else {
            return Calls::new();
        };
        let Some(tasks) = self.tasks.as_deref() else {
            return program.possible_calls(&definition.name);
        };
        let is_actor = program.rules().has_workflows() && !program.is_workflow(definition);
        if is_actor && !self.has_running_handler() {
            return Calls::new();
        }
        let mut table = tasks.table().clone();
        let none = Calls::new();
        let exits = if table.sagas.is_empty() {
            upgrades
        } else {
            &none
        };
        let mut search = Search::new(program, Some(tasks), exits);
        if let Some(class) = definition.class() {
            let callable = if is_actor {
                &class.concurrent
            } else {
                &class.handlers
            };
            search.names.extend(callable.iter().cloned());
        }
        search
            .open
            .extend(table.roots().into_iter().map(|id| Item::Node(*id)));
        search.open.push(Item::Node(tasks.root));
        search.finish()
    }

    /// Returns the signature for which the arguments of a schedule were given, if it has recorded one.
    pub fn schedule_signature(&self, name: &str) -> Option<Signature> {
        let tasks = self.tasks.as_deref()?;
        let schedule = property(tasks.node(schedules_of(tasks)?)?, name)?.as_node()?;
        let text = property(tasks.node(schedule)?, "signature")?.as_text()?;
        Some(Signature::parse(&text.to_string_lossy()))
    }

    /// Returns a message like those that each of an actor's schedules, and each part of their backlogs, will send.
    pub fn scheduled_calls(&self) -> Vec<Data> {
        let state = self
            .tasks
            .as_deref()
            .and_then(|tasks| Some(tasks.view(&Slot::Node(schedules_of(tasks)?))));
        let Some(Data::Object(schedules)) = &state else {
            return Vec::new();
        };
        let mut messages = Vec::new();
        for (_, schedule) in schedules.properties().iter() {
            let backlog = schedule
                .property("backlog")
                .and_then(Data::as_array)
                .unwrap_or_default();
            let has_next = schedule.property("next").is_some_and(|it| !it.is_nullish());
            messages.extend(
                backlog
                    .iter()
                    .chain(has_next.then_some(schedule))
                    .filter_map(due_time),
            );
        }
        messages
    }
}

fn schedules_of(tasks: &Tasks) -> Option<HeapId> {
    let mut states = tasks.states();
    Some(
        states
            .find(|(name, _)| name.is_some_and(|it| it == "schedules"))?
            .1,
    )
}

fn due_time(schedule: &Data) -> Option<Data> {
    let count = 1 + schedule.property("args")?.as_array()?.len();
    let message = Data::object_from([
        ("type", schedule.property("method")?.clone()),
        ("args", Data::array(vec![Data::Null; count]).ok()?),
        (
            "signature",
            schedule.property("signature").cloned().unwrap_or_default(),
        ),
    ]);
    message.ok()
}

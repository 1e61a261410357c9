//! [`Script`]: one side of a migration, with its functions analysed, and the names by which reports refer to them.

use std::collections::{BTreeMap, BTreeSet};

use super::bodies::{Body, Renames, StepKind, key};
use crate::commands::instruction;
use crate::commands::instruction::OperandIndex;
use crate::program::{Program, WorkerDefinition};
use crate::tasks::Tasks;
use crate::tasks::inspect::module_of;
use crate::tasks::table::Location;
use js::bytecode::standard::{Details, FileOrigin, Standard, Statement};
use js::bytecode::{Code, Function, Instruction};
use js::data::value::HeapId;
use js::data::{Capture, Data};
use js::image::layout::coroutine;
use js::image::{Base, Class, HeapNode, Slot};
use js::source::Lookup;

/// A standard program.
#[derive(Clone, Copy)]
pub(super) struct Unit<'a> {
    pub(super) program: &'a Program,
    pub(super) code: &'a Code,
    pub(super) standard: &'a Standard,
    pub(super) base: &'a Base,
}

impl<'a> Unit<'a> {
    pub(super) fn of(program: &'a Program) -> Option<Unit<'a>> {
        let code = program.code();
        Some(Unit {
            program,
            code,
            standard: code.standard.as_deref()?,
            base: code.base()?,
        })
    }

    pub(super) fn function(&self, index: u32) -> Option<(&'a Function, &'a Details)> {
        let index = index as usize;
        self.code
            .functions
            .get(index)
            .zip(self.standard.functions.get(index))
    }

    pub(super) fn functions(
        &self,
    ) -> impl Iterator<Item = (u32, (&'a Function, &'a Details))> + use<'a> {
        (0..).zip(self.code.functions.iter().zip(&self.standard.functions))
    }

    /// Returns the name of the package that defines a function.
    pub(super) fn package_of(&self, index: u32) -> Option<&'a str> {
        let (function, details) = self.function(index)?;
        let (source, _) = self.code.sources.locate(function.span.start)?;
        (details.origin == FileOrigin::Package).then(|| module_of(&source.name))
    }

    pub(super) fn node(&self, id: HeapId) -> Option<&'a HeapNode> {
        self.base.nodes.get(id.index() as usize)
    }

    /// Returns the function of a closure in the base.
    pub(super) fn function_of(&self, id: HeapId) -> Option<u32> {
        self.node(id)
            .filter(|node| node.class == Class::Closure)
            .map(|node| node.word)
    }

    /// Returns the function and the instruction of a node that is a suspended call of the script's own code.
    pub(super) fn wait_of(&self, tasks: &Tasks, call: &HeapNode) -> Option<(u32, u32)> {
        let is_call = matches!(
            call.class,
            Class::AsyncCall | Class::Generator | Class::AsyncGenerator
        );
        let function = tasks
            .node(
                call.slot(coroutine::FUNCTION)
                    .as_node()
                    .filter(|_| is_call)?,
            )?
            .word;
        (self.function(function)?.1.origin == FileOrigin::Script).then_some((function, call.word))
    }

    /// Returns the distinct places in the script's own code at which a run awaits something, sorted.
    pub(super) fn waits_of(&self, tasks: &Tasks) -> Vec<(u32, u32)> {
        let calls = tasks
            .table()
            .suspended
            .iter()
            .filter_map(|call| tasks.node(*call));
        let waits: BTreeSet<_> = calls.filter_map(|call| self.wait_of(tasks, call)).collect();
        Vec::from_iter(waits)
    }

    /// Returns the value of a module variable at deployment.
    pub(super) fn module_value(&self, variable: u32) -> Option<&'a Slot> {
        let id = self.base.variables.get(variable as usize)?.reference()?;
        Some(self.node(id)?.slot(0))
    }

    /// Returns the function that an operand of a worker refers to.
    pub(super) fn root(&self, worker: &WorkerDefinition, operand: OperandIndex) -> Option<HeapId> {
        match worker.constant(operand)? {
            Data::Function(function) if let [Capture::Cell(root)] = function.captures[..] => {
                self.base.roots.get(root as usize)?.as_node()
            }
            _ => None,
        }
    }

    /// Returns the function or class of a worker, and its `migrate` function.
    pub(super) fn roots(&self, worker: &WorkerDefinition) -> (Option<HeapId>, Option<HeapId>) {
        let found = worker
            .code
            .instructions
            .iter()
            .find_map(|instruction| match instruction {
                instruction::Instruction::RunTasks { body, migrate, .. } => Some((
                    self.root(worker, *body),
                    migrate.and_then(|migrate| self.root(worker, migrate)),
                )),
                _ => None,
            });
        found.unwrap_or_default()
    }

    /// Returns the name by which a file is paired. The entry file may have another name in each program.
    pub(super) fn file_key(&self, file: u32) -> &'a str {
        let file = self.code.sources.file(file as usize).filter(|_| file > 0);
        let name = file.map_or("", |(source, _)| source.name.as_str());
        // Stored programs have the code of `api/legacy` in the files of the same names in `api`.
        let mut directories = ["troupe:api/legacy", "troupe:api"].into_iter();
        let in_api = directories.find_map(|directory| name.strip_prefix(directory));
        in_api.unwrap_or(name)
    }

    /// Returns whether the code at an offset belongs to the runtime of steps. Each release of it accepts the records of
    /// earlier ones, so a change to it is no change to the program, and resets none of its state.
    pub(super) fn is_step_runtime(&self, offset: u32) -> bool {
        self.code
            .sources
            .file_at(offset)
            .is_some_and(|(source, _)| {
                source.name.starts_with("troupe:api/") || source.name == "troupe:web/abort.ts"
            })
    }

    pub(super) fn line(&self, offset: u32) -> String {
        Location::Offset(offset).line(self.program)
    }

    /// Returns the `FILE:LINE` of an instruction.
    pub(super) fn line_at(&self, function: u32, at: u32) -> String {
        self.line(
            self.function(function)
                .map_or(0, |(function, _)| function.span_of(at).start),
        )
    }

    pub(super) fn describe_function(&self, index: u32) -> String {
        let Some((function, details)) = self.function(index) else {
            return "an unknown function".to_owned();
        };
        let kind = if details.kind.is_class() {
            "class"
        } else {
            "function"
        };
        if function.name.is_empty() {
            format!("the {kind} at {}", self.line(function.span.start))
        } else {
            format!(
                "the {kind} `{}` at {}",
                function.name,
                self.line(function.span.start)
            )
        }
    }

    /// Returns the statement that has created a base node, or declared it if it is a module variable.
    pub(super) fn statement_of(&self, index: u32) -> Option<&'a Statement> {
        match self
            .base
            .origins
            .get(index as usize)?
            .statement
            .checked_sub(1)
        {
            Some(statement) => self.standard.statements.get(statement as usize),
            None => {
                let mut variables = self.base.variables.iter();
                let variable = variables
                    .position(|slot| slot.reference().is_some_and(|id| id.index() == index))?;
                let mut statements = self.standard.statements.iter();
                statements.rfind(|statement| statement.declares.contains(&(variable as u32)))
            }
        }
    }

    /// Describes a base node by the statement that has created it.
    pub(super) fn describe_node(&self, index: u32) -> String {
        let Some(statement) = self.statement_of(index) else {
            return "a built-in object".to_owned();
        };
        let file = self.code.sources.file(statement.file as usize);
        let file = file.map_or("", |(source, _)| &source.name);
        match (statement.origin, statement.declares.as_slice()) {
            (FileOrigin::Script, [variable]) => {
                format!(
                    "a value of `{}` at {}",
                    self.code.variable_name(*variable),
                    self.line(statement.span.start)
                )
            }
            (FileOrigin::Script, _) => {
                format!("a value created at {}", self.line(statement.span.start))
            }
            _ => format!("a value of {file}"),
        }
    }
}

pub(super) struct Script<'a> {
    pub(super) unit: Unit<'a>,
    pub(super) worker: &'a WorkerDefinition,
    /// The analysis of each function. It is empty in packages.
    bodies: Vec<Body>,
    renames: &'a Renames,
    /// The module variables that a function assigns.
    assigned: BTreeSet<u32>,
    creators: BTreeMap<u32, (u32, u32)>,
    empty: Body,
}

impl<'a> Script<'a> {
    pub(super) fn new(
        (program, worker): (&'a Program, &'a WorkerDefinition),
        renames: &'a Renames,
    ) -> Option<Script<'a>> {
        let unit = Unit::of(program)?;
        let mut bodies = Vec::new();
        for (index, parts) in unit.functions() {
            bodies.push(match parts.1.origin {
                FileOrigin::Package => Body::default(),
                _ => Body::of(unit.code, index, parts, &bodies, renames),
            });
        }
        let instructions = unit
            .code
            .functions
            .iter()
            .flat_map(|function| &function.instructions);
        let assigned = instructions.filter_map(|instruction| match instruction {
            Instruction::SetModule(variable) => Some(*variable),
            _ => None,
        });
        let mut creators = BTreeMap::new();
        for (index, body) in (0..).zip(&bodies) {
            for step in &body.steps {
                if let StepKind::Closure(inner) = step.kind {
                    creators.insert(inner, (index, step.at));
                }
            }
        }
        Some(Script {
            unit,
            worker,
            bodies,
            creators,
            renames,
            assigned: assigned.collect(),
            empty: Body::default(),
        })
    }

    pub(super) fn body(&self, function: u32) -> &Body {
        self.bodies.get(function as usize).unwrap_or(&self.empty)
    }

    /// Returns the function that creates closures of another, and the instruction that does.
    pub(super) fn creator(&self, function: u32) -> Option<(u32, u32)> {
        self.creators.get(&function).copied()
    }

    /// Returns the label of the call that receives a function as an argument.
    pub(super) fn context(&self, function: u32) -> Option<&str> {
        let contexts = &self.body(self.creator(function)?.0).contexts;
        contexts.get(&function).map(String::as_str)
    }

    /// Returns the name under which the new program knows a variable.
    pub(super) fn name(&self, name: u32) -> String {
        let name = key(self.unit.code, name);
        self.renames.get(&name).cloned().unwrap_or(name)
    }

    /// Returns the worker's function or constructor.
    pub(super) fn main(&self) -> Option<u32> {
        self.unit.function_of(self.unit.roots(self.worker).0?)
    }

    /// Returns the value of a module variable that is a primitive and is never assigned.
    pub(super) fn constant(&self, variable: u32) -> Option<Data> {
        let value = self
            .unit
            .module_value(variable)
            .filter(|_| !self.assigned.contains(&variable))?;
        let is_plain = matches!(
            value,
            Slot::Null | Slot::Boolean(_) | Slot::Number(_) | Slot::Text(_)
        );
        is_plain.then(|| js::image::view(&|_| None, value))
    }

    /// Returns whether the compiler has removed a function's code, because no worker of the program can reach it.
    pub(super) fn is_unreachable(&self, function: u32) -> bool {
        self.unit
            .function(function)
            .is_none_or(|(function, _)| function.spans.is_empty())
    }

    /// Returns whether `inner` is `outer` or lies within it.
    pub(super) fn is_within(&self, inner: u32, outer: u32) -> bool {
        let span = |index: u32| self.unit.function(index).map(|(function, _)| function.span);
        span(inner)
            .zip(span(outer))
            .is_some_and(|(inner, outer)| outer.start <= inner.start && inner.end <= outer.end)
    }

    /// Returns whether a function belongs to the code of another worker, which this worker never runs.
    pub(super) fn is_of_other_worker(&self, function: u32) -> bool {
        let others = self
            .unit
            .program
            .workers()
            .filter_map(|worker| self.unit.roots(worker).0);
        let is_named = |id: HeapId| {
            (0..self.unit.base.variables.len() as u32)
                .any(|at| self.unit.module_value(at) == Some(&Slot::Node(id)))
        };
        let mut others = others.filter_map(|id| {
            self.unit
                .function_of(id)
                .filter(|other| self.is_within(function, *other) && !is_named(id))
        });
        others.any(|other| Some(other) != self.main())
    }
}

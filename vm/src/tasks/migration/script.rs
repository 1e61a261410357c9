//! [`Script`]: one side of a migration, with its functions analysed, and the names by which reports refer to them.

use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet};

use super::bodies::{Body, Renames, key};
use super::terms::{Kind, Term};
use crate::commands::instruction;
use crate::commands::instruction::OperandIndex;
use crate::program::{Program, WorkerDefinition};
use crate::tasks::Tasks;
use crate::tasks::inspect::module_of;
use crate::tasks::table::Location;
use js::bytecode::standard::{Details, FileOrigin, Standard, Statement, Variable};
use js::bytecode::{Code, Function, Instruction, verify};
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

    /// Returns the function and the reachable instruction that create each closure outside packages.
    fn creators(&self) -> BTreeMap<u32, (u32, u32)> {
        let mut creators = BTreeMap::new();
        for (index, (function, details)) in self.functions() {
            let code = &function.instructions;
            if details.origin == FileOrigin::Package
                || !code.iter().any(|it| matches!(it, Instruction::Closure(_)))
            {
                continue;
            }
            let heights = verify::heights(self.code, index).unwrap_or_default();
            for (at, pair) in (0..).zip(code.iter().zip(&heights)) {
                if let (Instruction::Closure(inner), Some(_)) = pair {
                    creators.insert(*inner, (index, at));
                }
            }
        }
        creators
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

    /// Returns the name of the file that declares a module variable.
    pub(super) fn file_of(&self, variable: u32) -> &'a str {
        let declared = self.standard.variables.get(variable as usize);
        let file = declared.and_then(|it| self.code.sources.file(it.file as usize));
        file.map_or("", |(source, _)| source.name.as_str())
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

#[derive(Clone)]
pub(super) struct Script<'a> {
    pub(super) unit: Unit<'a>,
    pub(super) worker: &'a WorkerDefinition,
    /// The analysis of each function. It is empty in packages, and made on demand in the runtime.
    bodies: Vec<OnceCell<Body>>,
    renames: &'a Renames,
    /// The new names of module variables, and of the variables that each function declares.
    module_renames: Renames,
    local_renames: BTreeMap<u32, Renames>,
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
        let instructions = unit
            .code
            .functions
            .iter()
            .flat_map(|function| &function.instructions);
        let assigned = instructions.filter_map(|instruction| match instruction {
            Instruction::SetModule(variable) => Some(*variable),
            _ => None,
        });
        let script = Script {
            unit,
            worker,
            bodies: vec![OnceCell::new(); unit.code.functions.len()],
            creators: unit.creators(),
            renames,
            module_renames: Renames::new(),
            local_renames: BTreeMap::new(),
            assigned: assigned.collect(),
            empty: Body::default(),
        };
        // A hash includes those of inner functions, so it must not depend on whether a rename precedes its first use.
        for (index, (_, details)) in unit.functions().skip(1) {
            if details.origin == FileOrigin::Script {
                script.body(index);
            }
        }
        Some(script)
    }

    pub(super) fn body(&self, function: u32) -> &Body {
        match self.bodies.get(function as usize) {
            Some(body) => body.get_or_init(|| self.read(function, &Renames::new())),
            None => &self.empty,
        }
    }

    fn read(&self, function: u32, variables: &Renames) -> Body {
        let hash_of = |inner: u32| {
            if inner < function {
                self.body(inner).hash
            } else {
                0
            }
        };
        match self.unit.function(function) {
            Some(parts) if parts.1.origin != FileOrigin::Package => Body::of(
                self.unit.code,
                function,
                parts,
                &hash_of,
                self.renames,
                variables,
            ),
            _ => Body::default(),
        }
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

    /// Like `name`, for a variable that a function declares or captures, whose rename may have been recognised.
    pub(super) fn name_in(&self, function: u32, name: u32) -> String {
        let name = key(self.unit.code, name);
        let declared = self.renames.get(&name).cloned();
        declared
            .or_else(|| self.renames_in(function).remove(&name))
            .unwrap_or(name)
    }

    /// Returns the name under which the new program knows a module variable.
    pub(super) fn module_name(&self, variable: u32) -> String {
        let name = self.unit.code.variable_name(variable).to_string();
        self.module_renames.get(&name).cloned().unwrap_or(name)
    }

    /// Returns the name under which the new program knows a function, which may be that of its variable.
    pub(super) fn function_name(&self, function: u32) -> Option<String> {
        let name = self.unit.function(function)?.0.name.to_string();
        let renamed = self
            .creator(function)
            .and_then(|(outer, _)| self.local_renames.get(&outer)?.get(&name));
        Some(renamed.cloned().unwrap_or(name))
    }

    /// Returns the recognised renames of the variables that a function can see.
    fn renames_in(&self, function: u32) -> Renames {
        let Some((_, details)) = self
            .unit
            .function(function)
            .filter(|(_, it)| it.origin == FileOrigin::Script)
        else {
            return Renames::new();
        };
        let outer = self
            .creator(function)
            .filter(|(outer, _)| *outer > function);
        let mut all = outer
            .map(|(outer, _)| self.renames_in(outer))
            .unwrap_or_default();
        all.retain(|name, _| {
            details
                .captures
                .iter()
                .any(|it| key(self.unit.code, *it) == *name)
        });
        all.extend(self.module_renames.clone());
        all.extend(
            self.local_renames
                .get(&function)
                .cloned()
                .unwrap_or_default(),
        );
        all
    }

    pub(super) fn rename_module_variables(&mut self, renames: Renames) {
        if !renames.is_empty() {
            self.module_renames = renames;
            let own = self
                .unit
                .functions()
                .filter(|(_, (_, it))| it.origin == FileOrigin::Script);
            own.for_each(|(function, _)| self.analyse(function));
        }
    }

    /// Replaces the renames of the variables that a function declares.
    pub(super) fn rename_locals(&mut self, function: u32, renames: Renames) {
        self.local_renames.insert(function, renames);
        for inner in 0..=function {
            if self.is_within(inner, function) {
                self.analyse(inner);
            }
        }
    }

    pub(super) fn has_renamed_locals(&self) -> bool {
        self.local_renames.values().any(|it| !it.is_empty())
    }

    fn analyse(&mut self, function: u32) {
        let body = self.read(function, &self.renames_in(function));
        if let Some(cell) = self.bodies.get_mut(function as usize) {
            *cell = OnceCell::from(body);
        }
    }

    pub(super) fn variables_named(&self, function: u32, name: &str) -> Vec<&'a Variable> {
        let all = self
            .unit
            .function(function)
            .into_iter()
            .flat_map(|(_, it)| &it.variables);
        all.filter(|it| self.name_in(function, it.name) == name)
            .collect()
    }

    pub(super) fn captures(&self, function: u32, name: &str) -> bool {
        let mut all = self
            .unit
            .function(function)
            .into_iter()
            .flat_map(|(_, it)| &it.captures);
        all.any(|it| self.name_in(function, *it) == name)
    }

    /// Iterates over the instructions at which a function awaits `upgrade()`.
    pub(super) fn upgrades(&self, function: u32) -> impl Iterator<Item = u32> {
        let waits = self.body(function).waits();
        waits
            .filter(move |wait| self.is_upgrade(&wait.term))
            .map(|wait| wait.at)
    }

    fn is_upgrade(&self, term: &Term) -> bool {
        let Kind::Call(callee, _) = &term.kind else {
            return false;
        };
        let (holder, name) = match &callee.kind {
            Kind::Member(namespace, name) => (namespace, name),
            _ => (callee, &callee.label),
        };
        name == "upgrade"
            && matches!(holder.kind, Kind::Module(at) if self.unit.file_of(at).starts_with("troupe:"))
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

//! Describes an async or class worker for `troupe get` and the debugger. Nothing here runs script code.

use std::collections::BTreeMap;

use super::Worker;
use crate::program::Program;
use crate::tasks::inspect::{HeapSize, Variables, WaitingStack, module_of};
use js::data::Data;
use js::image::HeapNode;
use js::image::layout::coroutine;

impl Worker {
    /// Returns a copy of a private field of the instance. Its name begins with `#`.
    pub fn private_field(&self, name: &str) -> Option<Data> {
        let tasks = self.tasks.as_deref()?;
        let field = tasks.node(tasks.root)?.properties.iter().find(|entry| {
            let key = entry.key.reference().and_then(|id| tasks.node(id));
            let description =
                key.and_then(|it| it.slot(js::image::layout::symbol::DESCRIPTION).as_text());
            js::image::Key::of_entry(&entry.key).is_private()
                && description.is_some_and(|it| *it == *name)
        });
        Some(tasks.view(&field?.value))
    }

    /// Returns up to 100 waits of an async or class worker, or `None` for a command tree.
    pub fn stacks(&self, program: &Program) -> Option<Vec<WaitingStack>> {
        if !program.definition(self.core.definition)?.is_async() {
            return None;
        }
        let Some(tasks) = self.tasks.as_deref() else {
            return Some(Vec::new());
        };
        let stacks = tasks.chains(program).into_iter();
        Some(stacks.map(|chain| tasks.stack(program, chain)).collect())
    }

    /// Returns the variables of the suspended calls, then those of the script's modules. If several have the same name,
    /// the one of the oldest wait's innermost call is returned.
    pub fn variables(&self, program: &Program) -> Vec<(String, Data)> {
        let Some(tasks) = self.tasks.as_deref() else {
            return Vec::new();
        };
        let nodes = |id| tasks.node(id);
        let mut variables = Variables::new(program.code(), &nodes);
        for chain in tasks.chains(program) {
            for call in chain.calls.iter().filter_map(|id| tasks.node(*id)) {
                let closure = call.slot(coroutine::FUNCTION);
                variables.add_call(closure, call.word, |at| {
                    call.slot(coroutine::REGISTERS + at).clone()
                });
            }
        }
        if program
            .definition(self.core.definition)
            .is_some_and(|worker| worker.class().is_some())
        {
            variables.add("this", &tasks.root.into());
        }
        variables.with_modules()
    }

    /// Returns the size of the heap of an async or class worker.
    pub fn heap_size(&self, program: &Program) -> Option<HeapSize> {
        let (tasks, standard) = (self.tasks.as_deref()?, program.code().standard.as_deref()?);
        let variables = tasks.base.variables.iter().zip(&standard.variables);
        let variables = variables
            .filter_map(|(slot, variable)| Some((slot.reference()?.index(), variable.file)));
        let files_of_variables: BTreeMap<u32, u32> = variables.collect();
        let file_of = |index: u32| {
            let statement = tasks.base.origins.get(index as usize)?.statement;
            let file = match statement.checked_sub(1) {
                Some(statement) => standard.statements.get(statement as usize)?.file,
                None => *files_of_variables.get(&index)?,
            };
            program
                .sources()
                .file(file as usize)
                .map(|(source, _)| source)
        };
        let mut modules = BTreeMap::new();
        for (index, node) in tasks.image.overlay() {
            let source = file_of(*index).filter(|source| !source.is_runtime());
            let module = source.map_or("the built-ins", |source| module_of(&source.name));
            *modules.entry(module.to_owned()).or_default() += HeapNode::stored_bytes(node);
        }
        let bytes = tasks.image.stored_bytes() + tasks.table().stored_bytes();
        Some(HeapSize { bytes, modules })
    }

    /// Returns whether the worker is a class that has begun a handler which has not finished.
    pub fn has_running_handler(&self) -> bool {
        let tasks = self.tasks.as_deref();
        tasks.is_some_and(|tasks| tasks.message_handlers().next().is_some())
    }

    /// Returns whether the worker is an actor that handles a message although it is suspended.
    pub fn handles_while_suspended(&self, program: &Program, message: &js::data::Data) -> bool {
        let name = message.property("type").and_then(js::data::Data::as_text);
        let definition = program.definition(self.core.definition);
        let actor = definition.filter(|it| program.rules().has_workflows() && it.options.daemon);
        let concurrent = actor.and_then(|it| it.class()).map(|it| &it.concurrent);
        self.tasks.is_some()
            && concurrent
                .zip(name)
                .is_some_and(|(all, name)| all.iter().any(|it| *name == **it))
    }

    /// Returns whether a step waits for an operator's decision.
    pub fn awaits_decision(&self) -> bool {
        self.tasks
            .as_deref()
            .is_some_and(crate::tasks::Tasks::awaits_decision)
    }

    /// Returns whether a run that fails on a reply could make the request again. In a tree or a stored async `act`, only a retry can.
    pub fn can_repeat_request(&self, program: &Program) -> bool {
        let has_last_try = |tasks: &crate::tasks::Tasks| {
            let mut attempts = tasks.table().attempts.iter();
            tasks.kind == crate::tasks::Kind::Function && attempts.any(|it| it.is_in_last_try())
        };
        self.is_workflow(program) || self.tasks.as_deref().is_some_and(has_last_try)
    }

    /// Returns an id for each step that waits for its next try, with or without a failed request. Ids can repeat; a
    /// retry ends the oldest backoff that has its id.
    pub fn backoff_ids(&self) -> Vec<crate::CallId> {
        let tasks = self.tasks.as_deref();
        tasks.map_or_else(Vec::new, |it| it.backoff_ids(self.core.identity.run))
    }

    /// Returns the failed requests whose steps wait for their next try.
    pub fn backing_off_calls(&self) -> Vec<crate::BackingOffCall> {
        let tasks = self.tasks.as_deref();
        tasks.map_or_else(Vec::new, |it| it.backing_off_calls(self.core.identity.run))
    }

    /// Returns whether the worker is a workflow.
    pub fn is_workflow(&self, program: &Program) -> bool {
        let definition = program.definition(self.core.definition);
        definition.is_some_and(|it| program.is_workflow(it))
    }

    /// Describes the latest rejected promises that have never had a listener.
    pub fn unhandled_rejections(&self, _: &Program) -> Vec<String> {
        let Some(tasks) = &self.tasks else {
            return Vec::new();
        };
        let rejected = tasks.table().rejected.iter();
        rejected.map(|id| tasks.describe_rejection(*id)).collect()
    }
}

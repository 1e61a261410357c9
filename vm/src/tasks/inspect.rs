//! Describes an async or class worker for `troupe get` and the debugger: its suspended calls, variables and size.
//!
//! Nothing here runs script code, and the results never affect a turn.

use std::collections::{BTreeMap, BTreeSet};

use crate::program::Program;
use crate::tasks::Tasks;
use crate::tasks::table::{Call, Caller, Handler, Location, OpenWait};
use js::bytecode::Code;
use js::bytecode::standard::FileOrigin;
use js::data::value::HeapId;
use js::data::{Data, FunctionIndex};
use js::image::layout::{coroutine, promise, reaction, scope, wait};
use js::image::{Class, HeapNode, Slot, view};
use js::source::{PACKAGE_PREFIX, Position};

pub(crate) const STACKS_MAX: usize = 100;
const CALLS_MAX: usize = 50;
/// The maximum number of promises and scopes that are followed from one wait. A corrupt image may have cycles.
pub(crate) const LINKS_MAX: usize = 10_000;
/// The maximum length of a source line in characters. A package may be minified.
const LINE_CHARACTERS_MAX: usize = 200;
/// The total size after which no further variables are copied.
const VARIABLES_BYTES_MAX: u64 = 16 << 20;

/// A wait, and the suspended calls that depend on it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WaitingStack {
    /// The awaited event, such as `a message` or `a reply from Bank`.
    pub waits_for: String,
    /// The time at which the wait ends, in milliseconds since 1970.
    pub until_ms: Option<u64>,
    /// If the wait belongs to a handler whose result is awaited: the calling instance, or `client`.
    pub caller: Option<String>,
    /// The calls, innermost first, without those of the runtime.
    pub calls: Vec<WaitingCall>,
}

/// A suspended call.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WaitingCall {
    /// The name of the function; empty if it has none.
    pub function: String,
    /// The file of its `await`.
    pub file: String,
    /// The position of its `await`.
    pub position: Position,
    /// The text of that line.
    pub text: String,
}

/// The size of a run's heap.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HeapSize {
    /// The size that counts towards the state size limit.
    pub bytes: u64,
    /// The part of `bytes` in the run's copies of module objects, by package or file.
    pub modules: BTreeMap<String, u64>,
}

/// Returns `npm:NAME` for a file of a package, and the file itself otherwise.
pub(crate) fn module_of(file: &str) -> &str {
    let Some(path) = file.strip_prefix(PACKAGE_PREFIX) else {
        return file;
    };
    let end = path
        .match_indices('/')
        .nth(usize::from(path.starts_with('@')));
    end.map_or(file, |(at, _)| &file[..PACKAGE_PREFIX.len() + at])
}

/// A wait and the suspended calls that depend on it, innermost first.
pub(crate) struct Chain {
    pub(crate) waits_for: String,
    /// The terms of the wait.
    terms: Option<HeapId>,
    /// The source offset at which the wait began, for a wait that no call awaits.
    offset: Option<u32>,
    pub(crate) calls: Vec<HeapId>,
}

impl Tasks {
    pub(crate) fn field(&self, id: HeapId, at: usize) -> Option<HeapId> {
        self.node(id)?.slot(at).as_node()
    }

    /// Returns the names of the steps in which the run waits.
    pub(crate) fn waiting_steps(&self, program: &Program) -> std::collections::BTreeSet<String> {
        let property =
            |id: HeapId, name: &str| Some(&self.node(id)?.properties.get(&name.into())?.value);
        let innermost = self
            .chains(program)
            .into_iter()
            .filter_map(|it| self.field(it.terms?, wait::SCOPE));
        let scopes = innermost.flat_map(|first| {
            std::iter::successors(Some(first), |id| {
                self.field(*id, js::image::layout::scope::PARENT)
                    .filter(|it| it.index() < id.index())
            })
        });
        let names = scopes.filter_map(|id| {
            let task = self.field(id, js::image::layout::scope::TASK)?;
            let name = property(property(task, "step")?.as_node()?, "name")?.as_text()?;
            (!name.is_empty()).then(|| name.to_string_lossy())
        });
        names.collect()
    }

    pub(crate) fn chains(&self, program: &Program) -> Vec<Chain> {
        let (table, code) = (self.table(), program.code());
        let of_promise = |waits_for: String, id: HeapId, offset: Option<u32>| Chain {
            waits_for,
            terms: self.field(id, promise::WAIT),
            offset,
            calls: self.awaiters(id),
        };
        let waits = table.waits.iter();
        let waits = waits.map(|open| {
            let detail = self
                .field(open.promise, promise::WAIT)
                .and_then(|terms| self.field(terms, wait::DETAIL));
            let is_for_operator = open.kind == wait::SLEEP && detail.is_some();
            let waits_for = if is_for_operator {
                "an operator"
            } else {
                describe_wait(open)
            };
            of_promise(waits_for.to_owned(), open.promise, None)
        });
        let calls = self.calls().map(|call| {
            let offset = match call.at {
                Location::Offset(offset) => Some(offset),
                Location::Line(_) => None,
            };
            of_promise(describe_call(call), call.promise, offset)
        });
        let timers = (table.timers.iter()).filter_map(|timer| self.chain_of_timer(program, timer));
        let mut chains: Vec<Chain> = waits.chain(calls).chain(timers).take(STACKS_MAX).collect();
        // The remaining calls await a promise that script code resolves. A callee is newer than its caller.
        let mut listed: BTreeSet<u32> = chains
            .iter()
            .flat_map(|chain| &chain.calls)
            .map(|id| id.index())
            .collect();
        for id in table.suspended.iter().rev() {
            if chains.len() >= STACKS_MAX || listed.contains(&id.index()) {
                continue;
            }
            let mut calls = vec![*id];
            calls.extend(
                self.result_of(*id)
                    .map(|result| self.awaiters(result))
                    .unwrap_or_default(),
            );
            let new = calls.iter().filter(|id| listed.insert(id.index()));
            if new.filter_map(|id| self.site(code, *id)).count() > 0 {
                let waits_for = "a promise".to_owned();
                chains.push(Chain {
                    waits_for,
                    terms: None,
                    offset: None,
                    calls,
                });
            }
        }
        chains
    }

    fn chain_of_timer(&self, program: &Program, timer: &super::table::Timer) -> Option<Chain> {
        let (table, code) = (self.table(), program.code());
        let callback = self
            .field(timer.terms, wait::FUNCTION)
            .and_then(|id| self.node(id));
        let callback = callback.filter(|node| node.class == Class::Closure);
        let function = callback.and_then(|node| code.functions.get(node.word as usize));
        // The state of an actor shows its schedules.
        let file = function
            .and_then(|function| js::source::Lookup::file_at(&code.sources, function.span.start));
        let is_schedule = file.is_some_and(|(source, _)| source.name == "troupe:api/schedules.ts");
        (!is_schedule).then(|| Chain {
            waits_for: match timer.period_ms {
                Some(period_ms) => format!("an interval of {period_ms} ms"),
                None if Some(timer) == table.continuation() => "its next turn".to_owned(),
                None => "the timer of a `setTimeout`".to_owned(),
            },
            terms: Some(timer.terms),
            offset: function.map(|function| function.span.start),
            calls: Vec::new(),
        })
    }

    pub(crate) fn listeners(&self, id: HeapId) -> impl Iterator<Item = HeapId> {
        let slots = self.node(id).into_iter().flat_map(|node| node.slots.iter());
        slots
            .skip(promise::LISTENERS)
            .filter_map(|slot| slot.as_node())
    }

    pub(crate) fn is_coroutine(&self, listener: HeapId) -> bool {
        self.node(listener)
            .is_some_and(|node| node.class != Class::Reaction)
    }

    /// Returns the calls that depend on a promise through one listener, then that one's result, and so on.
    fn awaiters(&self, first: HeapId) -> Vec<HeapId> {
        // A callback that precedes an `await` may only observe the outcome.
        let listener_of = |id: HeapId| {
            let awaiter = self.listeners(id).find(|it| self.is_coroutine(*it));
            awaiter.or_else(|| self.field(id, promise::LISTENERS))
        };
        let listeners =
            std::iter::successors(listener_of(first), |id| listener_of(self.result_of(*id)?));
        listeners
            .take(LINKS_MAX)
            .filter(|id| self.is_coroutine(*id))
            .collect()
    }

    /// Returns the promise that a listener settles.
    pub(crate) fn result_of(&self, listener: HeapId) -> Option<HeapId> {
        const PROMISE_OF_REQUEST: usize = 2;
        match self.node(listener)?.class {
            Class::Reaction => self
                .field(listener, reaction::COMBINATOR)
                .or_else(|| self.resolved_by(self.field(listener, reaction::ON_FULFILLED)?))
                .or_else(|| self.field(listener, reaction::PROMISE)),
            Class::AsyncGenerator => {
                self.field(self.field(listener, coroutine::RESULT)?, PROMISE_OF_REQUEST)
            }
            _ => self.field(listener, coroutine::RESULT),
        }
    }

    /// Returns the promise of a `resolve` function, through which an async function adopts the promise that it returns.
    fn resolved_by(&self, function: HeapId) -> Option<HeapId> {
        let class = |id: HeapId| self.node(id).map(|node| node.class);
        let record = self
            .field(function, 0)
            .filter(|_| class(function) == Some(Class::Native))?;
        self.field(record, 0)
            .filter(|id| class(record) == Some(Class::Record) && class(*id) == Some(Class::Promise))
    }

    /// Returns the function and source offset at which a call is suspended, unless it belongs to the runtime.
    fn site(&self, code: &Code, call: HeapId) -> Option<(FunctionIndex, u32)> {
        let function = FunctionIndex(self.node(self.field(call, coroutine::FUNCTION)?)?.word);
        let is_visible = code.details(function)?.origin != FileOrigin::Runtime;
        let offset = code.offset_of(function, self.node(call)?.word)?;
        is_visible.then_some((function, offset))
    }

    /// Returns the handler that began a wait or a call.
    fn handler_of(&self, chain: &Chain) -> Option<&Handler> {
        let first = match chain.terms {
            Some(terms) => self.field(terms, wait::SCOPE),
            None => self.field(*chain.calls.first()?, coroutine::SCOPE),
        };
        let scopes = std::iter::successors(first, |id| self.field(*id, scope::PARENT));
        let handlers = &self.table().handlers;
        scopes
            .take(LINKS_MAX)
            .find_map(|id| handlers.iter().find(|handler| handler.scope == id))
    }

    pub(crate) fn stack(&self, program: &Program, chain: Chain) -> WaitingStack {
        let (code, handler) = (program.code(), self.handler_of(&chain));
        let sites = chain.calls.iter().filter_map(|id| self.site(code, *id));
        let sites =
            sites.map(|(function, offset)| (code.function(function).name.to_string(), offset));
        let mut sites: Vec<(String, u32)> = sites.take(CALLS_MAX).collect();
        if sites.is_empty() {
            let name = handler.map(|handler| handler.name.clone());
            sites.extend(
                chain
                    .offset
                    .map(|offset| (name.unwrap_or_default(), offset)),
            );
        }
        let deadline = chain
            .terms
            .and_then(|terms| self.node(terms)?.slot(wait::DEADLINE).as_number());
        let calls = sites
            .into_iter()
            .filter_map(|(function, offset)| waiting_call(program, function, offset));
        WaitingStack {
            waits_for: chain.waits_for,
            until_ms: deadline.map(|at_ms| at_ms as u64),
            caller: handler.and_then(|handler| handler.caller.as_ref()).map(
                |caller| match caller {
                    Caller::Worker(_, address) => address.to_string(),
                    Caller::Client(_) => "client".to_owned(),
                },
            ),
            calls: calls.collect(),
        }
    }
}

fn describe_wait(open: &OpenWait) -> &'static str {
    match open.kind {
        wait::RECEIVE => "a message",
        wait::SLEEP => "a timer",
        wait::UNTIL => "a condition",
        _ => "the value of a source",
    }
}

fn describe_call(call: &Call) -> String {
    let target = call.target_name();
    match &call.retries {
        _ if call.is_child => format!("the end of the child {target}"),
        Some(retries) if retries.is_backing_off => {
            format!("the next attempt of a call to {target}")
        }
        _ => format!("a reply from {target}"),
    }
}

pub(crate) fn waiting_call(
    program: &Program,
    function: String,
    offset: u32,
) -> Option<WaitingCall> {
    let (source, position) = program.sources().locate(offset)?;
    let line = source
        .text
        .lines()
        .nth((position.line as usize).saturating_sub(1));
    Some(WaitingCall {
        function,
        file: source.name.clone(),
        position,
        text: line
            .unwrap_or_default()
            .trim()
            .chars()
            .take(LINE_CHARACTERS_MAX)
            .collect(),
    })
}

/// Collects copies of variables. The first variable with a name hides later ones.
pub(crate) struct Variables<'v, 'n> {
    code: &'v Code,
    nodes: &'v dyn Fn(HeapId) -> Option<&'n HeapNode>,
    values: Vec<(String, Data)>,
    names: BTreeSet<String>,
    bytes: u64,
}

impl<'v, 'n> Variables<'v, 'n> {
    pub(crate) fn new(code: &'v Code, nodes: &'v dyn Fn(HeapId) -> Option<&'n HeapNode>) -> Self {
        Variables {
            code,
            nodes,
            values: Vec::new(),
            names: BTreeSet::new(),
            bytes: 0,
        }
    }

    /// Adds the variables that are in scope at an instruction of a closure. `register` reads a slot of its frame.
    pub(crate) fn add_call(
        &mut self,
        closure: &Slot,
        instruction: u32,
        register: impl Fn(usize) -> Slot,
    ) {
        let Some(closure) = closure.as_node().and_then(self.nodes) else {
            return;
        };
        let details = self.code.details(FunctionIndex(closure.word));
        let Some(details) = details.filter(|details| details.origin == FileOrigin::Script) else {
            return;
        };
        for variable in details.variables.iter().rev() {
            if (variable.start..variable.end).contains(&instruction) {
                self.add_by_key(variable.name, &register(usize::from(variable.slot)));
            }
        }
        for (at, name) in details.captures.iter().enumerate() {
            self.add_by_key(*name, closure.slot(at));
        }
    }

    fn add_by_key(&mut self, key: u32, value: &Slot) {
        if let Some(name) = self.code.keys.get(key as usize) {
            self.add(&name.to_string(), value);
        }
    }

    pub(crate) fn add(&mut self, name: &str, value: &Slot) {
        let is_identifier = name
            .chars()
            .all(|letter| letter.is_alphanumeric() || letter == '_' || letter == '$');
        if !is_identifier || self.bytes > VARIABLES_BYTES_MAX || !self.names.insert(name.to_owned())
        {
            return;
        }
        let value = match value {
            Slot::Variable(id) => (self.nodes)(*id).map_or(&Slot::Undefined, |node| node.slot(0)),
            value => value,
        };
        let value = view(self.nodes, value);
        self.bytes += u64::from(value.shape().byte_count);
        self.values.push((name.to_owned(), value));
    }

    /// Adds the top-level variables of the script's own files that a worker uses, and returns all variables.
    pub(crate) fn with_modules(mut self) -> Vec<(String, Data)> {
        let code = self.code;
        let variables = code
            .standard
            .iter()
            .flat_map(|standard| &standard.variables);
        for (variable, slot) in variables.zip(&code.shared_base().variables) {
            let file = code.sources.file(variable.file as usize);
            if !slot.is_empty() && file.is_some_and(|(source, _)| source.is_own()) {
                self.add_by_key(variable.name, slot);
            }
        }
        self.values
    }
}

#[cfg(test)]
mod tests {
    use super::module_of;

    #[test]
    fn the_files_of_a_package_form_one_module() {
        for (file, module) in [
            ("lib/money.ts", "lib/money.ts"),
            ("npm:zod/v4/core.js", "npm:zod"),
            ("npm:@scope/name/index.js", "npm:@scope/name"),
        ] {
            assert_eq!(module_of(file), module);
        }
    }
}

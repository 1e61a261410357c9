//! Divides a run into strands: the parts that wait independently, such as the running methods of an actor.

use std::collections::{BTreeMap, BTreeSet};

use crate::program::Program;
use crate::protocol::CallId;
use crate::tasks::Tasks;
use crate::tasks::inspect::LINKS_MAX;
use crate::tasks::table::{Call, Caller, Handler, OpenWait};
use crate::trees::Wait;
use crate::worker::Worker;
use js::bytecode::standard::FileOrigin;
use js::data::value::HeapId;
use js::data::{Address, FunctionIndex};
use js::image::Class;
use js::image::layout::{promise, scope, wait};

/// A running method, or the part of a run on which its end depends.
#[derive(Clone, Debug, Default)]
pub struct Strand {
    /// The calls whose replies alone can continue it. Empty if anything else can, such as a timeout.
    pub calls: Vec<AwaitedCall>,
    /// The calls of other workers that it has yet to answer.
    pub unanswered: Vec<CallId>,
    /// Whether the messages in the mailbox wait for its end.
    pub is_exclusive: bool,
}

/// A call without a timeout.
#[derive(Clone, Debug)]
pub struct AwaitedCall {
    /// Its id.
    pub id: CallId,
    /// The callee. A command tree stores only those of services and children.
    pub to: Option<Address>,
    /// Whether the reply is the result of a child.
    pub is_child: bool,
    /// Whether the callee may be a service.
    pub may_be_service: bool,
}

/// The waits of one strand.
#[derive(Default)]
struct Waits<'a> {
    calls: Vec<&'a Call>,
    /// Whether it is the `run` of a workflow, and waits for the end of the other methods.
    awaits_methods: bool,
    has_others: bool,
}

impl Worker {
    /// Returns the run's strands. The run's end depends on the first.
    pub fn strands(&self, program: &Program) -> Vec<Strand> {
        match self.tasks.as_deref() {
            Some(tasks) => {
                tasks.strands(program, self.core.identity.run, self.is_workflow(program))
            }
            None => vec![Strand {
                calls: self.blocking_calls_of_tree(),
                unanswered: self.unanswered().map(|(call, _)| call).collect(),
                is_exclusive: false,
            }],
        }
    }

    fn blocking_calls_of_tree(&self) -> Vec<AwaitedCall> {
        let mut waits = self.tree.branches.iter().map(|branch| &branch.wait);
        if waits.any(|it| it.is_for_input() && !matches!(it, Wait::Reply { timer: None, .. })) {
            return Vec::new();
        }
        let requests: BTreeMap<CallId, Address> = self.requests().into_iter().collect();
        let children: BTreeSet<String> = self
            .awaited_children()
            .iter()
            .map(ToString::to_string)
            .collect();
        let awaited = |id: CallId| {
            let to = requests.get(&id);
            let is_child = to.is_some_and(|to| children.contains(&to.to_string()));
            AwaitedCall {
                id,
                to: to.cloned(),
                is_child,
                may_be_service: to.is_some() && !is_child,
            }
        };
        self.calls().map(awaited).collect()
    }
}

impl Tasks {
    fn strands(&self, program: &Program, run: [u8; 16], is_workflow: bool) -> Vec<Strand> {
        let table = self.table();
        let mut strands = Vec::new();
        // Otherwise the first handler is the `run` of a workflow.
        if !is_workflow || table.handlers.is_empty() || table.ending.is_some() {
            let whole = Waits {
                calls: self.calls().collect(),
                awaits_methods: false,
                has_others: self.accepts_messages()
                    || !table.timers.is_empty()
                    || table.waits.iter().any(|open| !is_condition(open)),
            };
            strands.push(Strand {
                calls: whole.blocking(run),
                unanswered: table.questions.iter().map(|(call, _)| *call).collect(),
                is_exclusive: false,
            });
        }
        let mut all = self.waits_by_handler(program);
        for (handler, waits) in table.handlers.iter().zip(&mut all) {
            // A handler that awaits none of its calls waits for a promise, which other code may settle.
            let awaits_promise = !waits.awaits_methods
                && waits
                    .calls
                    .iter()
                    .all(|call| self.is_ignored(call, handler));
            waits.has_others |= awaits_promise || table.continuation().is_some();
        }
        if let Some((body, methods)) = all.split_first_mut()
            && body.awaits_methods
        {
            for method in methods {
                body.calls.extend_from_slice(&method.calls);
                body.has_others |= method.has_others;
            }
        }
        for (handler, waits) in table.handlers.iter().zip(all) {
            let calls = waits.blocking(run);
            // During a deletion, the mailbox waits for concurrent methods too.
            let is_exclusive = handler.is_exclusive || (self.is_deleting() && !calls.is_empty());
            strands.push(Strand {
                calls,
                unanswered: match &handler.caller {
                    Some(Caller::Worker(call, _)) => vec![*call],
                    _ => Vec::new(),
                },
                is_exclusive,
            });
        }
        strands
    }

    /// Assigns each wait to the handler in whose scope it began.
    fn waits_by_handler(&self, program: &Program) -> Vec<Waits<'_>> {
        let table = self.table();
        let handlers = table.handlers.iter().enumerate();
        let positions: BTreeMap<u32, usize> =
            handlers.map(|(at, it)| (it.scope.index(), at)).collect();
        let owner = |terms: HeapId| {
            let scopes = std::iter::successors(self.field(terms, wait::SCOPE), |id| {
                self.field(*id, scope::PARENT)
            });
            scopes
                .take(LINKS_MAX)
                .find_map(|id| positions.get(&id.index()).copied())
        };
        let mut all: Vec<Waits<'_>> = table.handlers.iter().map(|_| Waits::default()).collect();
        for call in self.calls() {
            if let Some(at) = self.field(call.promise, promise::WAIT).and_then(owner) {
                all[at].calls.push(call);
            }
        }
        for open in &table.waits {
            match self.field(open.promise, promise::WAIT).and_then(owner) {
                Some(0) if self.awaits_methods(program, open) => all[0].awaits_methods = true,
                Some(at) => all[at].has_others |= !self.is_step_timeout(open),
                None => {}
            }
        }
        for at in table.timers.iter().filter_map(|timer| owner(timer.terms)) {
            all[at].has_others = true;
        }
        all
    }

    /// Returns whether a handler has made a call without awaiting it. A step always waits for its calls.
    fn is_ignored(&self, call: &Call, handler: &Handler) -> bool {
        let terms = self.field(call.promise, promise::WAIT);
        if terms.and_then(|terms| self.field(terms, wait::SCOPE)) != Some(handler.scope) {
            return false;
        }
        let mut promises = vec![call.promise];
        for _ in 0..LINKS_MAX {
            let Some(id) = promises.pop() else {
                break;
            };
            for listener in self.listeners(id) {
                // The function that awaits the call itself may be the runtime's own.
                let is_awaited = id != call.promise && self.is_coroutine(listener);
                let result = self.result_of(listener);
                if is_awaited || result == Some(handler.promise) {
                    return false;
                }
                promises.extend(result);
            }
        }
        true
    }

    /// Returns whether a wait is a sleep in a step with a `timeout`. That does not end a call to a worker, but waits again.
    fn is_step_timeout(&self, open: &OpenWait) -> bool {
        let property = |object: HeapId, name: &str| {
            Some(&self.node(object)?.properties.get(&name.into())?.value)
        };
        let slots = [promise::WAIT, wait::SCOPE, scope::TASK];
        let task = slots
            .into_iter()
            .try_fold(open.promise, |id, at| self.field(id, at));
        let options = task
            .and_then(|task| property(property(task, "step")?.as_node()?, "options")?.as_node());
        open.kind == wait::SLEEP && options.is_some_and(|it| property(it, "timeout").is_some())
    }

    /// Returns whether a wait is `until(allMethodsFinished)` without a timeout.
    fn awaits_methods(&self, program: &Program, open: &OpenWait) -> bool {
        let terms = self
            .field(open.promise, promise::WAIT)
            .filter(|_| is_condition(open));
        let predicate = terms.and_then(|terms| self.node(self.field(terms, wait::FUNCTION)?));
        predicate
            .filter(|node| node.class == Class::Closure)
            .is_some_and(|node| {
                let function = FunctionIndex(node.word);
                let code = program.code();
                code.details(function)
                    .is_some_and(|it| it.origin == FileOrigin::Runtime)
                    && code.function(function).name.to_string().as_str() == "allMethodsFinished"
            })
    }
}

/// Returns whether only other code of the run can end a wait.
fn is_condition(open: &OpenWait) -> bool {
    open.kind == wait::UNTIL && open.timer.is_none()
}

impl Waits<'_> {
    fn blocking(&self, run: [u8; 16]) -> Vec<AwaitedCall> {
        if self.has_others || self.calls.iter().any(|call| call.timer.is_some()) {
            return Vec::new();
        }
        let awaited = self.calls.iter().map(|call| AwaitedCall {
            id: CallId {
                run,
                number: call.number,
            },
            to: call.address().cloned(),
            is_child: call.is_child,
            may_be_service: call.request.is_some(),
        });
        awaited.collect()
    }
}

//! The tables of commands, refs, addresses, workers and labels that a script creates when evaluated at deploy time.
//!
//! The script refers to each of them by its index. Callbacks that return commands are stored for `expand` to call.

use vm::commands::instruction::Handle;
use vm::commands::options::WorkerOptions;
use vm::data::Data;
use vm::data::value::{HostRef, Value};
use vm::source::Span;
use vm::text::Text;

use crate::trees::{FunctionId, Label, Prologue, RetryPolicy, UnmatchedPolicy};

/// The kinds of build-stage values, numbered as in `HostRef::kind`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    /// A script API function, by its index in `names::AMBIENT`.
    Function = 0,
    Command = 1,
    /// A value that exists only in a running worker.
    Ref = 2,
    /// An address that is known only in a running worker.
    Address = 3,
    /// The result of `act` or `reactive`.
    Worker = 4,
    /// The `loop` in `whileLoop(loop => …)`.
    Loop = 5,
    /// `done`, `loop.break` or `loop.continue`.
    Jump = 6,
    /// A helper function such as `complete`, from `act((self, helpers) => …)`.
    Helper = 7,
    /// The second parameter of a `forEach` callback.
    Item = 8,
}

impl Kind {
    const ALL: [Kind; 9] = [
        Kind::Function,
        Kind::Command,
        Kind::Ref,
        Kind::Address,
        Kind::Worker,
        Kind::Loop,
        Kind::Jump,
        Kind::Helper,
        Kind::Item,
    ];

    pub(super) fn of(value: HostRef) -> Option<Kind> {
        Kind::ALL.get(value.kind() as usize).copied()
    }
}

/// Creates the opaque script value that refers to entry `index` of the table for `kind`.
pub(super) fn host<'p>(kind: Kind, index: usize) -> Value<'p> {
    Value::Host(HostRef::new(kind as u8, index as u32))
}

#[derive(Debug, Default)]
pub(super) struct Tables<'p> {
    pub(super) commands: Vec<CommandSpec<'p>>,
    pub(super) refs: Vec<RefSpec>,
    pub(super) addresses: Vec<AddressSpec>,
    pub(super) workers: Vec<WorkerSpec<'p>>,
    pub(super) jumps: Vec<Jump>,
    /// Run-time functions, in the order in which they were passed to commands.
    pub(super) functions: Vec<FunctionSpec<'p>>,
    pub(super) handles: u32,
    pub(super) labels: u32,
}

/// A function that a worker calls at run time. It is frozen only later, once its captured variables are final.
#[derive(Clone, Copy, Debug)]
pub(super) struct FunctionSpec<'p> {
    /// Whether it is the body of an async or class worker, which the rules for the functions of trees do not bind.
    pub(super) is_body: bool,
    pub(super) value: Value<'p>,
    /// The span of the command that it was passed to.
    pub(super) span: Span,
}

/// A command created by a script.
#[derive(Debug)]
pub(super) struct CommandSpec<'p> {
    pub(super) action: Action<'p>,
    pub(super) span: Span,
    /// Whether the command is part of a tree.
    pub(super) used: bool,
}

/// A command and its arguments, before the callbacks that return its nested commands have been called.
#[derive(Clone, Debug)]
pub(super) enum Action<'p> {
    Noop,
    Sequence {
        body: Value<'p>,
    },
    Jump(Jump),
    /// `done(value)` of a `forEach`.
    ItemDone {
        label: Label,
        result: OperandSpec,
    },
    Send {
        target: OperandSpec,
        message: OperandSpec,
    },
    WaitFor(WaitSpec<'p>),
    Call(CallSpec<'p>),
    WaitForValue(ValueSpec<'p>),
    Reply {
        handle: HostRef,
        message: OperandSpec,
    },
    When {
        predicate: OperandSpec,
        matched: Value<'p>,
        otherwise: Option<Value<'p>>,
    },
    WhenState {
        condition: OperandSpec,
        then: Value<'p>,
        otherwise: Option<Value<'p>>,
    },
    WithState {
        initial: OperandSpec,
        body: Value<'p>,
        name: Option<String>,
        /// The state's version, and the function that migrates values of other versions.
        version: Option<(u32, Option<OperandSpec>)>,
    },
    ModifyState {
        handle: HostRef,
        updater: OperandSpec,
        two_steps: bool,
    },
    While {
        body: Value<'p>,
    },
    Attempt(AttemptSpec<'p>),
    Parallel {
        race: bool,
        branches: Value<'p>,
    },
    ForEach {
        items: OperandSpec,
        body: Value<'p>,
        /// Set unless this is a plain sequential loop.
        concurrent_each: Option<ConcurrentEachSpec<'p>>,
    },
    Saga {
        body: Value<'p>,
    },
    Compensate {
        body: Value<'p>,
        undo: Value<'p>,
    },
    Spawn(SpawnSpec<'p>),
    Kill {
        target: OperandSpec,
    },
    Cancel {
        target: OperandSpec,
        within: Option<OperandSpec>,
    },
    Delay {
        milliseconds: OperandSpec,
    },
    Complete {
        result: OperandSpec,
    },
    Fail {
        error: OperandSpec,
    },
}

#[derive(Clone, Debug)]
pub(super) struct CallSpec<'p> {
    pub(super) target: OperandSpec,
    pub(super) message: OperandSpec,
    pub(super) then: Option<Value<'p>>,
    pub(super) timeout: Option<TimeoutSpec<'p>>,
    pub(super) retry: Option<RetryPolicy>,
    pub(super) progress: Option<Value<'p>>,
}

#[derive(Clone, Debug)]
pub(super) struct WaitSpec<'p> {
    pub(super) predicate: OperandSpec,
    pub(super) then: Option<Value<'p>>,
    pub(super) timeout: Option<TimeoutSpec<'p>>,
    pub(super) others: UnmatchedPolicy,
    pub(super) debounce: Option<Debounce>,
}

/// The quiet period after which a wait continues with the last matching message.
#[derive(Clone, Copy, Debug)]
pub(super) struct Debounce {
    pub(super) quiet_ms: u64,
    /// The time after which the wait continues even if messages keep arriving.
    pub(super) max_ms: Option<u64>,
}

#[derive(Clone, Debug)]
pub(super) struct ValueSpec<'p> {
    pub(super) source: OperandSpec,
    pub(super) predicate: OperandSpec,
    pub(super) then: Option<Value<'p>>,
    pub(super) timeout: Option<TimeoutSpec<'p>>,
}

#[derive(Clone, Debug)]
pub(super) struct AttemptSpec<'p> {
    pub(super) body: Value<'p>,
    pub(super) retry: Option<RetryPolicy>,
    pub(super) otherwise: Option<Value<'p>>,
}

#[derive(Clone, Debug)]
pub(super) struct SpawnSpec<'p> {
    pub(super) worker: u32,
    pub(super) config: OperandSpec,
    pub(super) then: Option<Value<'p>>,
    pub(super) watch: bool,
    /// The result handlers, if the parent waits for the child.
    pub(super) end: Option<EndSpec<'p>>,
}

/// The options `result`, `timeout` and `otherwise` of `spawn`.
#[derive(Clone, Debug)]
pub(super) struct EndSpec<'p> {
    pub(super) result: Value<'p>,
    pub(super) timeout: Option<OperandSpec>,
    pub(super) otherwise: Option<Value<'p>>,
}

/// The options `concurrency` and `results` of `forEach`.
#[derive(Clone, Debug)]
pub(super) struct ConcurrentEachSpec<'p> {
    pub(super) at_most: u32,
    pub(super) results: Option<Value<'p>>,
}

/// The options `timeout` and `otherwise` of a wait.
#[derive(Clone, Debug)]
pub(super) struct TimeoutSpec<'p> {
    pub(super) milliseconds: OperandSpec,
    pub(super) otherwise: Option<Value<'p>>,
}

/// A jump that exits a sequence or loop, or ends the current iteration.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Jump {
    /// Exits a sequence (`done()`) or a loop (`loop.break()`).
    Break(Label),
    Continue(Label),
    /// `done(value)` of a `forEach`.
    ItemDone(Label),
}

/// An operand before expansion.
#[derive(Clone, Debug)]
pub(super) enum OperandSpec {
    Constant(Data),
    Function(FunctionId),
    Host(HostRef),
    Array(Vec<OperandSpec>),
    Object(Vec<(Text, OperandSpec)>),
    /// A message paired with the `key` option of `call` or `send`, from which its idempotency key is derived.
    Step(Box<(OperandSpec, OperandSpec)>),
    /// A message paired with the `as` option of `call` or `send`, which names the command for migrations.
    Named(Box<OperandSpec>, String),
}

impl OperandSpec {
    /// Wraps a message with the `key` and `as` options of its command, if present.
    pub(super) fn in_step(self, key: Option<OperandSpec>, name: Option<String>) -> OperandSpec {
        let message = match key {
            Some(key) => OperandSpec::Step(Box::new((self, key))),
            None => self,
        };
        match name {
            Some(name) => OperandSpec::Named(Box::new(message), name),
            None => message,
        }
    }
}

/// A reference to a run-time value.
#[derive(Clone, Debug)]
pub(super) enum RefSpec {
    State(Handle),
    Message(Handle),
    /// The error of a failed command.
    Failure(Handle),
    /// The current item of a `forEach`.
    Item(Handle),
    Config,
    Read {
        source: OperandSpec,
        selector: FunctionId,
    },
    Compute {
        sources: Vec<OperandSpec>,
        combiner: FunctionId,
    },
    /// The `…Handle` shorthand: the most recent message in scope at the command that uses it.
    Closest {
        name: Text,
        span: Span,
    },
}

/// An address that is resolved at run time.
#[derive(Clone, Debug)]
pub(super) enum AddressSpec {
    Myself,
    Outbox,
    Child(Handle),
    Sender(HostRef),
    /// `worker("Name", ref)`
    Keyed {
        name: String,
        key: OperandSpec,
    },
}

/// The arguments of `act` or `reactive`.
#[derive(Clone, Debug)]
pub(super) struct WorkerSpec<'p> {
    pub(super) factory: Value<'p>,
    /// The body of a reactive function, which has no factory.
    pub(super) computes: Option<FunctionId>,
    /// The async function or class of a worker that has no command tree.
    pub(super) tasks: Option<crate::trees::Tasks>,
    pub(super) options: WorkerOptions,
    pub(super) key: Option<FunctionId>,
    /// The options that are compiled to instructions placed before the worker's body.
    pub(super) prologue: Prologue,
    pub(super) span: Span,
    /// The worker's name. It depends on the exports, so it is set only after the module has been evaluated.
    pub(super) name: String,
    pub(super) exported: bool,
    /// Whether the worker's waits drop or keep non-matching messages by default.
    pub(super) others: UnmatchedPolicy,
    /// Whether the `reuse` option is set explicitly.
    pub(super) has_explicit_reuse: bool,
}

impl<'p> Tables<'p> {
    /// Adds a command and returns its script value.
    pub(super) fn command(&mut self, action: Action<'p>, span: Span) -> Value<'p> {
        self.commands.push(CommandSpec {
            action,
            span,
            used: false,
        });
        host(Kind::Command, self.commands.len() - 1)
    }

    /// Adds a ref and returns its script value.
    pub(super) fn reference(&mut self, spec: RefSpec) -> Value<'p> {
        self.refs.push(spec);
        host(Kind::Ref, self.refs.len() - 1)
    }

    /// Adds an address and returns its script value.
    pub(super) fn address(&mut self, spec: AddressSpec) -> Value<'p> {
        self.addresses.push(spec);
        host(Kind::Address, self.addresses.len() - 1)
    }

    /// Adds a jump and returns the script function that creates its command.
    pub(super) fn jump(&mut self, jump: Jump) -> Value<'p> {
        self.jumps.push(jump);
        host(Kind::Jump, self.jumps.len() - 1)
    }

    /// Registers a run-time function.
    pub(super) fn function(&mut self, value: Value<'p>, span: Span) -> FunctionId {
        self.functions.push(FunctionSpec {
            value,
            span,
            is_body: false,
        });
        FunctionId(self.functions.len() as u32 - 1)
    }

    /// Registers the body of an async or class worker.
    pub(super) fn async_function(&mut self, value: Value<'p>, span: Span) -> FunctionId {
        self.functions.push(FunctionSpec {
            value,
            span,
            is_body: true,
        });
        FunctionId(self.functions.len() as u32 - 1)
    }

    pub(super) fn new_handle(&mut self) -> Handle {
        self.handles += 1;
        Handle(self.handles - 1)
    }

    pub(super) fn new_label(&mut self) -> Label {
        self.labels += 1;
        Label(self.labels - 1)
    }
}

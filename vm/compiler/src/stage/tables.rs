//! What the build stage owns: commands that scripts have made, refs, addresses, workers, labels.
//!
//! A script holds indices into these tables. Factories are kept as functions of the heap and called
//! when a worker's tree is expanded.

use vm::commands::instruction::Handle;
use vm::commands::options::WorkerOptions;
use vm::data::Data;
use vm::data::value::{HostRef, Value};
use vm::source::Span;
use vm::text::Text;

use crate::tree::{Beginning, FunctionId, Label, Others, Tries};

/// The kinds of build-stage values, as `HostRef::kind` numbers them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    /// A function of the language, by its place in the table of `names`.
    Function = 0,
    /// A command.
    Command = 1,
    /// A value that exists only in a running worker.
    Ref = 2,
    /// An address that exists only in a running worker, or the address of a name.
    Place = 3,
    /// What `act` returned.
    Worker = 4,
    /// What `whileLoop` gives its factory.
    Loop = 5,
    /// `done`, `loop.break` or `loop.continue`.
    Jump = 6,
    /// A function of `act`'s second parameter.
    Helper = 7,
    /// What `forEach` gives its function besides the item.
    Item = 8,
}

impl Kind {
    const ALL: [Kind; 9] = [
        Kind::Function,
        Kind::Command,
        Kind::Ref,
        Kind::Place,
        Kind::Worker,
        Kind::Loop,
        Kind::Jump,
        Kind::Helper,
        Kind::Item,
    ];

    /// The kind of a build-stage value.
    pub(super) fn of(value: HostRef) -> Option<Kind> {
        Kind::ALL.get(value.kind() as usize).copied()
    }
}

/// A build-stage value of a kind.
pub(super) fn host<'p>(kind: Kind, index: usize) -> Value<'p> {
    Value::Host(HostRef::new(kind as u8, index as u32))
}

/// All tables.
#[derive(Debug, Default)]
pub(super) struct Tables<'p> {
    pub(super) commands: Vec<CommandSpec<'p>>,
    pub(super) refs: Vec<RefSpec>,
    pub(super) places: Vec<PlaceSpec>,
    pub(super) workers: Vec<WorkerSpec<'p>>,
    pub(super) jumps: Vec<Jump>,
    /// Functions of the run stage, in the order in which commands took them.
    pub(super) functions: Vec<FunctionSpec<'p>>,
    pub(super) handles: u32,
    pub(super) labels: u32,
}

/// A function of the run stage, kept until all captured variables have their last value.
#[derive(Debug)]
pub(super) struct FunctionSpec<'p> {
    pub(super) value: Value<'p>,
    /// The command that took it.
    pub(super) span: Span,
}

/// A command that a script has made.
#[derive(Debug)]
pub(super) struct CommandSpec<'p> {
    pub(super) action: Action<'p>,
    pub(super) span: Span,
    /// Whether some tree contains it.
    pub(super) used: bool,
}

/// What a command does, with its factories not yet called.
#[derive(Clone, Debug)]
pub(super) enum Action<'p> {
    Noop,
    Sequence {
        body: Value<'p>,
    },
    Jump(Jump),
    /// `done(value)` of a `forEach`.
    Give {
        label: Label,
        result: Recipe,
    },
    Send {
        target: Recipe,
        message: Recipe,
    },
    WaitFor(WaitSpec<'p>),
    Call(CallSpec<'p>),
    WaitForValue(ValueSpec<'p>),
    Reply {
        handle: HostRef,
        message: Recipe,
    },
    When {
        predicate: Recipe,
        matched: Value<'p>,
        otherwise: Option<Value<'p>>,
    },
    WhenState {
        condition: Recipe,
        then: Value<'p>,
        otherwise: Option<Value<'p>>,
    },
    WithState {
        initial: Recipe,
        body: Value<'p>,
        name: Option<String>,
        /// The version of its value, and what makes one of it from another version.
        version: Option<(u32, Option<Recipe>)>,
    },
    ModifyState {
        handle: HostRef,
        updater: Recipe,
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
        items: Recipe,
        body: Value<'p>,
        /// How items run at a time, where they may.
        at_once: Option<AtOnceSpec<'p>>,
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
        target: Recipe,
    },
    Cancel {
        target: Recipe,
        within: Option<Recipe>,
    },
    Delay {
        milliseconds: Recipe,
    },
    Complete {
        result: Recipe,
    },
    Fail {
        error: Recipe,
    },
}

/// What `call` was given.
#[derive(Clone, Debug)]
pub(super) struct CallSpec<'p> {
    pub(super) target: Recipe,
    pub(super) message: Recipe,
    pub(super) then: Option<Value<'p>>,
    pub(super) timeout: Option<TimeoutSpec<'p>>,
    pub(super) retry: Option<Tries>,
    pub(super) progress: Option<Value<'p>>,
}

/// What `waitFor` was given.
#[derive(Clone, Debug)]
pub(super) struct WaitSpec<'p> {
    pub(super) predicate: Recipe,
    pub(super) then: Option<Value<'p>>,
    pub(super) timeout: Option<TimeoutSpec<'p>>,
    pub(super) others: Others,
    pub(super) debounce: Option<Debounce>,
}

/// How long no other message may come before a wait goes on with the last one.
#[derive(Clone, Copy, Debug)]
pub(super) struct Debounce {
    pub(super) quiet_ms: u64,
    /// After which time it goes on in any case.
    pub(super) most_ms: Option<u64>,
}

/// What `waitForValue` was given.
#[derive(Clone, Debug)]
pub(super) struct ValueSpec<'p> {
    pub(super) source: Recipe,
    pub(super) predicate: Recipe,
    pub(super) then: Option<Value<'p>>,
    pub(super) timeout: Option<TimeoutSpec<'p>>,
}

/// What `attempt` was given.
#[derive(Clone, Debug)]
pub(super) struct AttemptSpec<'p> {
    pub(super) body: Value<'p>,
    pub(super) retry: Option<Tries>,
    pub(super) otherwise: Option<Value<'p>>,
}

/// What `spawn` was given.
#[derive(Clone, Debug)]
pub(super) struct SpawnSpec<'p> {
    pub(super) worker: u32,
    pub(super) config: Recipe,
    pub(super) then: Option<Value<'p>>,
    pub(super) watch: bool,
    /// What is done with the result of the child, where that is waited for.
    pub(super) end: Option<EndSpec<'p>>,
}

/// The options `result`, `timeout` and `otherwise` of `spawn`.
#[derive(Clone, Debug)]
pub(super) struct EndSpec<'p> {
    pub(super) result: Value<'p>,
    pub(super) timeout: Option<Recipe>,
    pub(super) otherwise: Option<Value<'p>>,
}

/// The options of a `forEach` that keeps what its items give.
#[derive(Clone, Debug)]
pub(super) struct AtOnceSpec<'p> {
    pub(super) at_most: u32,
    pub(super) results: Option<Value<'p>>,
}

/// The options `timeout` and `otherwise` of a wait.
#[derive(Clone, Debug)]
pub(super) struct TimeoutSpec<'p> {
    pub(super) milliseconds: Recipe,
    pub(super) otherwise: Option<Value<'p>>,
}

/// What leads out of the middle of something.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Jump {
    /// `done()` of a sequence, `loop.break()`.
    Leave(Label),
    /// `loop.continue()`
    Repeat(Label),
    /// `done(value)` of a `forEach`.
    Give(Label),
}

/// An operand as the script gave it.
#[derive(Clone, Debug)]
pub(super) enum Recipe {
    Constant(Data),
    Function(FunctionId),
    Host(HostRef),
    Array(Vec<Recipe>),
    Object(Vec<(Text, Recipe)>),
    /// A message with the key that the script gives its step.
    Step(Box<(Recipe, Recipe)>),
    /// A message with the name that `as` gives its command.
    Named(Box<Recipe>, String),
}

impl Recipe {
    /// A message, with the key and the name of its step if the script gives them.
    pub(super) fn in_step(self, key: Option<Recipe>, name: Option<String>) -> Recipe {
        let message = match key {
            Some(key) => Recipe::Step(Box::new((self, key))),
            None => self,
        };
        match name {
            Some(name) => Recipe::Named(Box::new(message), name),
            None => message,
        }
    }
}

/// A value of a running worker, as the script described it.
#[derive(Clone, Debug)]
pub(super) enum RefSpec {
    State(Handle),
    Message(Handle),
    /// What an attempt failed with.
    Failure(Handle),
    /// The item that a `forEach` has come to.
    Item(Handle),
    Config,
    Read {
        source: Recipe,
        selector: FunctionId,
    },
    Compute {
        sources: Vec<Recipe>,
        combiner: FunctionId,
    },
    /// The shorthand `…Handle`: the closest message where the command stands that uses it.
    Closest {
        name: Text,
        span: Span,
    },
}

/// An address, as the script described it.
#[derive(Clone, Debug)]
pub(super) enum PlaceSpec {
    Myself,
    Outbox,
    Child(Handle),
    /// The sender of a message.
    Sender(HostRef),
    /// `worker("Name", ref)`
    Keyed {
        name: String,
        key: Recipe,
    },
}

/// What `act` or `reactive` was given.
#[derive(Clone, Debug)]
pub(super) struct WorkerSpec<'p> {
    pub(super) factory: Value<'p>,
    /// The function of a reactive function, which has no factory.
    pub(super) computes: Option<FunctionId>,
    pub(super) options: WorkerOptions,
    /// The function of the option `key`.
    pub(super) key: Option<FunctionId>,
    /// Other functions of its options.
    pub(super) beginning: Beginning,
    pub(super) span: Span,
    /// Set when the module has been evaluated.
    pub(super) name: String,
    pub(super) exported: bool,
    /// What its waits do with messages that they do not take, where they do not say it themselves.
    pub(super) others: Others,
    /// Whether the option `reuse` was given.
    pub(super) says_reuse: bool,
}

impl<'p> Tables<'p> {
    /// Adds a command and gives the value that stands for it.
    pub(super) fn command(&mut self, action: Action<'p>, span: Span) -> Value<'p> {
        self.commands.push(CommandSpec {
            action,
            span,
            used: false,
        });
        host(Kind::Command, self.commands.len() - 1)
    }

    /// Adds a ref and gives the value that stands for it.
    pub(super) fn reference(&mut self, spec: RefSpec) -> Value<'p> {
        self.refs.push(spec);
        host(Kind::Ref, self.refs.len() - 1)
    }

    /// Adds an address and gives the value that stands for it.
    pub(super) fn place(&mut self, spec: PlaceSpec) -> Value<'p> {
        self.places.push(spec);
        host(Kind::Place, self.places.len() - 1)
    }

    /// Adds a jump and gives the value that stands for the function that makes it.
    pub(super) fn jump(&mut self, jump: Jump) -> Value<'p> {
        self.jumps.push(jump);
        host(Kind::Jump, self.jumps.len() - 1)
    }

    /// Keeps a function of the run stage.
    pub(super) fn function(&mut self, value: Value<'p>, span: Span) -> FunctionId {
        self.functions.push(FunctionSpec { value, span });
        FunctionId(self.functions.len() as u32 - 1)
    }

    /// A new handle.
    pub(super) fn new_handle(&mut self) -> Handle {
        self.handles += 1;
        Handle(self.handles - 1)
    }

    /// A new label.
    pub(super) fn new_label(&mut self) -> Label {
        self.labels += 1;
        Label(self.labels - 1)
    }
}

//! The command tree, which the build stage produces and `lowering` converts to instructions.
//!
//! The tree is plain data. Handles and labels are numbers that are unique within a module; lowering assigns each handle
//! a position on the value stack.

pub(crate) mod lowering;

use vm::commands::instruction::{Handle, Retry, WorkerIndex};
use vm::data::Data;
use vm::source::Span;
use vm::text::Text;

/// Identifies the sequence or loop that `done()`, `loop.break()` or `loop.continue()` refers to.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Label(pub(crate) u32);

/// An index into the table of functions that workers call at run time. Trees hold indices because a function is frozen
/// only after all trees are built, when its captured variables have their final values.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct FunctionId(pub(crate) u32);

/// A command and its source location.
#[derive(Clone, Debug)]
pub(crate) struct Command {
    pub(crate) kind: CommandKind,
    /// The span of the call that created the command.
    pub(crate) span: Span,
}

/// A command's operation and operands.
#[derive(Clone, Debug)]
pub(crate) enum CommandKind {
    /// An async function or a class.
    Tasks(Tasks),
    Noop,
    /// Runs commands in order. `exit` is set if a `done()` refers to this sequence.
    Sequence {
        exit: Option<Label>,
        body: Vec<Command>,
    },
    /// Exits the labelled sequence or loop.
    Break {
        label: Label,
    },
    /// Starts the next iteration of the labelled loop.
    Continue {
        label: Label,
    },
    Send {
        target: Operand,
        message: Operand,
    },
    /// Consumes messages until one matches.
    WaitFor(WaitFor),
    /// Sends a message and waits for the reply.
    Call(Call),
    /// Waits until the value of a source matches.
    WaitForValue(WaitForValue),
    /// Reruns a function whenever a value that it read changes. This is the whole body of a reactive function.
    React {
        function: FunctionId,
    },
    /// Replies to the sender of a message.
    Reply {
        handle: Handle,
        message: Operand,
    },
    /// Consumes one message and runs one of two branches.
    When(When),
    /// Branches on whether a value is truthy.
    WhenState {
        condition: Operand,
        then: Box<Command>,
        otherwise: Box<Command>,
    },
    /// Runs a block with its own state.
    WithState {
        initial: Operand,
        handle: Handle,
        name: Option<String>,
        version: Option<Version>,
        body: Box<Command>,
    },
    /// Replaces a state. `message` is the first argument of a curried updater.
    ModifyState {
        handle: Handle,
        updater: Operand,
        message: Option<Handle>,
    },
    /// Overwrites the message in `handle` with the newer message in `by`. Debouncing uses this to keep the latest.
    Replace {
        handle: Handle,
        by: Handle,
    },
    While {
        label: Label,
        body: Box<Command>,
    },
    /// Runs the body, and retries it or runs `otherwise` if it fails.
    Attempt(Attempt),
    /// Runs branches concurrently until all have finished, or until the first has if `race` is set.
    Parallel {
        race: bool,
        branches: Vec<Command>,
    },
    /// Runs the body for each item of an array, bound to `handle`.
    ForEach {
        items: Operand,
        handle: Handle,
        body: Box<Command>,
    },
    /// Runs a command for each item of an array, with concurrency or results.
    ConcurrentEach(ConcurrentEach),
    /// Finishes the current item of the `forEach` with this label, and sets that item's result.
    ItemDone {
        label: Label,
        result: Operand,
    },
    /// Runs the body. If it fails, runs the undo commands that its completed `Compensate` steps registered.
    Saga {
        handle: Handle,
        body: Box<Command>,
    },
    /// Runs the body, then registers an undo command that runs if the enclosing saga fails.
    Compensate {
        body: Box<Command>,
        undo: Box<Command>,
    },
    /// Starts a child, then runs the continuation with its address.
    Spawn(Spawn),
    /// Terminates a worker.
    Kill {
        target: Operand,
    },
    /// Terminates a worker after its open sagas have been undone.
    Cancel {
        target: Operand,
        within: Option<Operand>,
    },
    /// Waits for a duration.
    Delay {
        milliseconds: Operand,
    },
    /// Ends this run with a result.
    Complete {
        result: Operand,
    },
    /// Ends this run with an error.
    Fail {
        error: Operand,
    },
}

/// The command to run next, and the handle through which it reads a value such as the received message.
#[derive(Clone, Debug)]
pub(crate) struct Continuation {
    pub(crate) handle: Handle,
    pub(crate) command: Box<Command>,
}

/// A wait for a matching message.
#[derive(Clone, Debug)]
pub(crate) struct WaitFor {
    pub(crate) predicate: Operand,
    /// A loop that waits for matching messages to stop arriving. It runs between the first match and `then`.
    pub(crate) debounce: Option<Box<Command>>,
    pub(crate) then: Continuation,
    pub(crate) timeout: Option<Timeout>,
    pub(crate) others: UnmatchedPolicy,
}

/// A wait's policy for messages that do not match.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum UnmatchedPolicy {
    /// Not specified; the messages are dropped.
    #[default]
    Unspecified,
    /// Drops the messages.
    Drop,
    /// Leaves the messages in the mailbox for a later wait.
    Keep,
}

/// A request that waits for its reply.
#[derive(Clone, Debug)]
pub(crate) struct Call {
    pub(crate) target: Operand,
    pub(crate) message: Operand,
    pub(crate) then: Continuation,
    pub(crate) timeout: Option<Timeout>,
    pub(crate) retry: Option<RetryPolicy>,
    /// The handler for the service's progress reports.
    pub(crate) progress: Option<Continuation>,
}

/// Worker options that are compiled to instructions before the root command.
#[derive(Clone, Debug, Default)]
pub(crate) struct Prologue {
    /// A predicate for errors after which the worker is not restarted.
    pub(crate) unless: Option<FunctionId>,
    /// Named functions that read the state.
    pub(crate) queries: Vec<(String, FunctionId)>,
    /// Computes an instance's labels from its state.
    pub(crate) labels: Option<FunctionId>,
    /// The default config for runs that are started without one.
    pub(crate) config: Option<Data>,
    /// For the `limit` option: the handle for the limiter's reply, and the limits that each run sends to the limiter.
    pub(crate) limit: Option<(Handle, Data)>,
    /// The options `onIdle` and `onChildTimeout`, unless both have their defaults.
    pub(crate) timeouts: Option<vm::commands::instruction::TimeoutOptions>,
    /// The option `formerNames`, until the worker is named.
    pub(crate) former_names: Option<Vec<String>>,
    /// The names after the first, if the worker has that option.
    pub(crate) later_names: Option<Vec<String>>,
    /// The option `budget`, unless it is 1.
    pub(crate) budget: Option<u32>,
    /// The option `version` of a workflow that is a function.
    pub(crate) version: Option<u32>,
    /// The options `transient` and `formerly`, if either is set.
    pub(crate) fields: Option<vm::commands::instruction::FieldOptions>,
}

/// The retry policy of a command.
#[derive(Clone, Copy, Debug)]
pub(crate) struct RetryPolicy {
    pub(crate) retry: Retry,
    /// A predicate for non-retryable errors.
    pub(crate) unless: Option<FunctionId>,
}

/// A wait until a changing value, such as the result of a reactive function, satisfies a predicate.
#[derive(Clone, Debug)]
pub(crate) struct WaitForValue {
    pub(crate) source: Operand,
    pub(crate) predicate: Operand,
    pub(crate) then: Continuation,
    pub(crate) timeout: Option<Timeout>,
}

/// A two-way branch on the next message.
#[derive(Clone, Debug)]
pub(crate) struct When {
    pub(crate) predicate: Operand,
    pub(crate) matched: Continuation,
    pub(crate) otherwise: Continuation,
    /// Whether the script has a second branch or `others: "drop"`, so that another message needs no dead letter.
    pub(crate) discards_others: bool,
}

/// A command whose failure is caught.
#[derive(Clone, Debug)]
pub(crate) struct Attempt {
    pub(crate) handle: Handle,
    pub(crate) body: Box<Command>,
    pub(crate) retry: Option<RetryPolicy>,
    /// The error handler.
    pub(crate) otherwise: Option<Continuation>,
}

/// A command that starts a child worker.
#[derive(Clone, Debug)]
pub(crate) struct Spawn {
    pub(crate) worker: WorkerIndex,
    pub(crate) config: Operand,
    pub(crate) watch: bool,
    /// Receives the child's address.
    pub(crate) then: Continuation,
    /// The result handlers, if the parent waits for the child.
    pub(crate) end: Option<ChildEnd>,
}

/// The handlers for the end of a child.
#[derive(Clone, Debug)]
pub(crate) struct ChildEnd {
    /// Receives the child's result.
    pub(crate) result: Continuation,
    pub(crate) timeout: Option<Operand>,
    /// Receives the error if the child produces no result.
    pub(crate) otherwise: Option<Continuation>,
}

/// A `forEach` with concurrency or results.
#[derive(Clone, Debug)]
pub(crate) struct ConcurrentEach {
    pub(crate) items: Operand,
    /// The handle of the block that spans the whole loop, as opposed to a single item.
    pub(crate) all: Handle,
    pub(crate) at_most: u32,
    /// The label that `done` refers to.
    pub(crate) label: Label,
    /// The body, which receives the item.
    pub(crate) item: Continuation,
    /// Receives the results of all items.
    pub(crate) results: Option<Continuation>,
}

/// The timeout of a wait. Without `otherwise`, the wait fails when it expires.
#[derive(Clone, Debug)]
pub(crate) struct Timeout {
    pub(crate) milliseconds: Operand,
    pub(crate) otherwise: Option<Box<Command>>,
    /// The handle of the error, if `otherwise` has a parameter.
    pub(crate) error: Option<Handle>,
}

/// A command operand: a constant, a run-time value, or a literal that contains run-time values.
#[derive(Clone, Debug)]
pub(crate) enum Operand {
    Value(Data),
    /// An entry of the function table.
    Function(FunctionId),
    /// The worker itself.
    Myself,
    /// The address that receives the worker's output.
    Outbox,
    /// The address of the limiter, which enforces the worker's `limit` option by admitting its runs.
    Limiter,
    /// A spawned child.
    Child(Handle),
    /// The sender of a message.
    Sender(Handle),
    /// The address of an instance whose key is evaluated when the command runs.
    Keyed {
        name: String,
        key: Box<Operand>,
    },
    /// The value of a state or a message.
    Handle(Handle),
    /// The config that the run was started with.
    Config,
    /// The result of applying a function to one operand (`readState`).
    Read {
        source: Box<Operand>,
        selector: FunctionId,
    },
    /// The result of applying a function to several operands (`computeState`).
    Compute {
        sources: Vec<Operand>,
        combiner: FunctionId,
    },
    /// An array literal with non-constant elements.
    Array(Vec<Operand>),
    /// An object literal with non-constant values.
    Object(Vec<(Text, Operand)>),
    /// A duration from a ref, which may be a string such as `"30s"`.
    Duration(Box<Operand>),
    /// A message paired with the `key` option of `call` or `send`, from which its idempotency key is derived.
    Step {
        message: Box<Operand>,
        key: Box<Operand>,
    },
    /// A message paired with the `as` option of `call` or `send`, which names the command for migrations.
    Named {
        message: Box<Operand>,
        name: String,
    },
}

/// The version of a state, used when migrating instances from another script.
#[derive(Clone, Debug)]
pub(crate) struct Version {
    /// The version number, starting at 1.
    pub(crate) number: u32,
    /// A function that converts a state saved under another version. If absent, the old state is used unchanged.
    pub(crate) migrate: Option<Operand>,
}

/// The body of an async or class worker.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Tasks {
    pub(crate) body: FunctionId,
    pub(crate) class: Option<vm::commands::instruction::ClassOptions>,
    pub(crate) migrate: Option<FunctionId>,
}

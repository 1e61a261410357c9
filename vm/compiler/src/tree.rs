//! The command tree, which the build stage produces and `lowering` converts to instructions.
//!
//! The tree is plain data. Handles and labels are numbers that are unique within a module; lowering assigns each handle
//! a position on the value stack.

use vm::commands::instruction::{Handle, Retry, WorkerIndex};
use vm::data::Data;
use vm::source::Span;
use vm::text::Text;

/// Identifies the sequence or loop that `done()`, `loop.break()` or `loop.continue()` refers to.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Label(pub(crate) u32);

/// An index into the function table that accompanies the trees. Functions are frozen only after all trees are built,
/// because they see the final values of their captures.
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
    /// A command that does nothing.
    Noop,
    /// Runs commands in order. `exit` is set if a `done()` refers to this sequence.
    Sequence {
        exit: Option<Label>,
        body: Vec<Command>,
    },
    /// Exits the labelled sequence or loop.
    Break { label: Label },
    /// Starts the next iteration of the labelled loop.
    Continue { label: Label },
    /// Sends a message.
    Send { target: Operand, message: Operand },
    /// Consumes messages until one matches.
    WaitFor(WaitFor),
    /// Sends a message and waits for the reply.
    Call(Call),
    /// Waits until the value of a source matches.
    WaitForValue(WaitForValue),
    /// Recomputes a function whenever its sources change. This is the whole body of a reactive function.
    React { function: FunctionId },
    /// Replies to the sender of a message.
    Reply { handle: Handle, message: Operand },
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
    /// Replaces the message in `handle` with the one in `by`, for debouncing.
    Replace { handle: Handle, by: Handle },
    /// Repeats the body.
    While { label: Label, body: Box<Command> },
    /// Runs the body, and retries it or runs `otherwise` if it fails.
    Attempt(Attempt),
    /// Runs branches concurrently until all have finished, or until the first has if `race` is set.
    Parallel { race: bool, branches: Vec<Command> },
    /// Runs the body for each item of an array, bound to `handle`.
    ForEach {
        items: Operand,
        handle: Handle,
        body: Box<Command>,
    },
    /// Runs a command for each item of an array, with concurrency or results.
    ConcurrentEach(ConcurrentEach),
    /// Finishes the labelled item with a result.
    ItemDone { label: Label, result: Operand },
    /// Runs the body and, if it fails, the recorded undos.
    Saga { handle: Handle, body: Box<Command> },
    /// Runs the body and then records its undo.
    Compensate {
        body: Box<Command>,
        undo: Box<Command>,
    },
    /// Starts a child, then runs the continuation with its address.
    Spawn(Spawn),
    /// Terminates a worker.
    Kill { target: Operand },
    /// Terminates a worker after its open sagas have been undone.
    Cancel {
        target: Operand,
        within: Option<Operand>,
    },
    /// Waits for a duration.
    Delay { milliseconds: Operand },
    /// Ends this run with a result.
    Complete { result: Operand },
    /// Ends this run with an error.
    Fail { error: Operand },
}

/// A command and the handle of the value that it receives.
#[derive(Clone, Debug)]
pub(crate) struct Continuation {
    pub(crate) handle: Handle,
    pub(crate) command: Box<Command>,
}

/// A wait for a matching message.
#[derive(Clone, Debug)]
pub(crate) struct WaitFor {
    pub(crate) predicate: Operand,
    /// The debounce loop, which runs before the continuation.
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
    /// The handle of the limiter's reply, and the rule sent to the limiter at the start of a run.
    pub(crate) limit: Option<(Handle, Data)>,
}

/// The retry policy of a command.
#[derive(Clone, Copy, Debug)]
pub(crate) struct RetryPolicy {
    pub(crate) retry: Retry,
    /// A predicate for non-retryable errors.
    pub(crate) unless: Option<FunctionId>,
}

/// A wait for a matching value of a source.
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

/// The start of a child.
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
    /// The handle of the block that encloses all items.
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
    /// A constant.
    Value(Data),
    /// An entry of the function table.
    Function(FunctionId),
    /// The worker itself.
    Myself,
    /// The address that receives the worker's output.
    Outbox,
    /// The limiter that admits the worker's runs.
    Limiter,
    /// A spawned child.
    Child(Handle),
    /// The sender of a message.
    Sender(Handle),
    /// The address of an instance whose key is evaluated when the command runs.
    Keyed { name: String, key: Box<Operand> },
    /// The value of a state or a message.
    Handle(Handle),
    /// The config that the run was started with.
    Config,
    /// A function of one operand.
    Read {
        source: Box<Operand>,
        selector: FunctionId,
    },
    /// A function of several operands.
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
    /// A message with the `key` option of its command.
    Step {
        message: Box<Operand>,
        key: Box<Operand>,
    },
    /// A message with the `as` option of its command.
    Named { message: Box<Operand>, name: String },
}

/// The version of a state, used when migrating instances from another script.
#[derive(Clone, Debug)]
pub(crate) struct Version {
    /// Starts at 1.
    pub(crate) number: u32,
    /// Converts a value of another version. Without it, old values are used unchanged.
    pub(crate) migrate: Option<Operand>,
}

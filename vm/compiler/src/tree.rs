//! Commands as data: the tree that the build stage makes and that lowering turns into instructions.
//!
//! The build stage comes before it, `lowering` after it. It is plain data, so any front end could make it.
//! Handles and labels are numbers that are unique in a module; lowering gives each handle its place on
//! the value stack and refuses one that is used outside its block.

use vm::commands::instruction::{Handle, Retry, WorkerIndex};
use vm::data::Data;
use vm::source::Span;
use vm::text::Text;

/// A sequence or loop that `done()`, `loop.break()` and `loop.continue()` refer to.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Label(pub(crate) u32);

/// The index of a function in the table that comes with a tree: functions are complete only when all
/// trees of a module are made, because they see the last values of what they capture.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct FunctionId(pub(crate) u32);

/// A command and the place in the source that made it.
#[derive(Clone, Debug)]
pub(crate) struct Command {
    /// What to do.
    pub(crate) kind: CommandKind,
    /// The call in the source.
    pub(crate) span: Span,
}

/// What a command does.
#[derive(Clone, Debug)]
pub(crate) enum CommandKind {
    /// A command that does nothing.
    Noop,
    /// Each in order; `exit` is there when some `done()` refers to it.
    Sequence {
        exit: Option<Label>,
        body: Vec<Command>,
    },
    /// Leaves the sequence or loop of the label.
    Break { label: Label },
    /// Begins the loop of the label again.
    Continue { label: Label },
    /// Sends a message.
    Send { target: Operand, message: Operand },
    /// Takes messages until one matches.
    WaitFor(WaitFor),
    /// Sends a message and waits for the reply.
    Call(Call),
    /// Waits until a source says a value that matches.
    WaitForValue(WaitForValue),
    /// Computes a function of sources for ever: all that a reactive function does.
    React { function: FunctionId },
    /// Answers the sender of a message.
    Reply { handle: Handle, message: Operand },
    /// Takes one message and runs one of two branches with it.
    When(When),
    /// Branches on the truth of a value.
    WhenState {
        condition: Operand,
        then: Box<Command>,
        otherwise: Box<Command>,
    },
    /// A block with state of its own.
    WithState {
        initial: Operand,
        handle: Handle,
        name: Option<String>,
        version: Option<Version>,
        body: Box<Command>,
    },
    /// Replaces a state; `message` is what an updater of two steps is applied to first.
    ModifyState {
        handle: Handle,
        updater: Operand,
        message: Option<Handle>,
    },
    /// Has a received message take the place of another one.
    Replace { handle: Handle, by: Handle },
    /// Repeats.
    While { label: Label, body: Box<Command> },
    /// Runs the body; a failure inside it is tried again, or given to `otherwise`.
    Attempt(Attempt),
    /// Runs the branches side by side, until all have ended or the first of a race has.
    Parallel { race: bool, branches: Vec<Command> },
    /// Runs the body for each item of an array, bound to `handle`.
    ForEach {
        items: Operand,
        handle: Handle,
        body: Box<Command>,
    },
    /// Runs a command for each item of an array, several at a time.
    AtOnce(AtOnce),
    /// Ends the item of the label, with what it gives.
    Give { label: Label, result: Operand },
    /// Runs the body; when it fails, what it has recorded is undone.
    Saga { handle: Handle, body: Box<Command> },
    /// Runs the body, then records how it is undone.
    Compensate {
        body: Box<Command>,
        undo: Box<Command>,
    },
    /// Starts a child, then runs the continuation with its address.
    Spawn(Spawn),
    /// Ends a worker.
    Kill { target: Operand },
    /// Has a worker undo what its sagas did, and end.
    Cancel {
        target: Operand,
        within: Option<Operand>,
    },
    /// Pauses.
    Delay { milliseconds: Operand },
    /// Ends this run with a result.
    Complete { result: Operand },
    /// Ends this run with an error.
    Fail { error: Operand },
}

/// A command and the handle of the value that it is given.
#[derive(Clone, Debug)]
pub(crate) struct Continuation {
    pub(crate) handle: Handle,
    pub(crate) command: Box<Command>,
}

/// A wait for a message that matches.
#[derive(Clone, Debug)]
pub(crate) struct WaitFor {
    pub(crate) predicate: Operand,
    /// What takes later messages in the place of the first one, before the continuation runs.
    pub(crate) settle: Option<Box<Command>>,
    pub(crate) then: Continuation,
    pub(crate) timeout: Option<Timeout>,
    pub(crate) others: Others,
}

/// What a wait does with messages that it does not take.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Others {
    /// It drops them, and nobody said so.
    #[default]
    Unsaid,
    /// It drops them.
    Drop,
    /// It leaves them in the mailbox for a later wait.
    Keep,
}

/// A question that waits for its reply.
#[derive(Clone, Debug)]
pub(crate) struct Call {
    pub(crate) target: Operand,
    pub(crate) message: Operand,
    pub(crate) then: Continuation,
    pub(crate) timeout: Option<Timeout>,
    pub(crate) retry: Option<Tries>,
    /// Given what the service tells of its progress.
    pub(crate) progress: Option<Continuation>,
}

/// Functions of a worker's options that stand before its commands.
#[derive(Clone, Debug, Default)]
pub(crate) struct Beginning {
    /// Says of an error whether the worker is not restarted after it.
    pub(crate) unless: Option<FunctionId>,
    /// By which others may look at its state.
    pub(crate) queries: Vec<(String, FunctionId)>,
    /// Gives the labels of an instance by its state.
    pub(crate) labels: Option<FunctionId>,
    /// What a run is configured with that was started without anything.
    pub(crate) config: Option<Data>,
    /// What its gate is told before a run begins; the handle is that of the answer.
    pub(crate) limit: Option<(Handle, Data)>,
}

/// How often something is tried.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Tries {
    pub(crate) retry: Retry,
    /// Says of an error whether no other try is of use.
    pub(crate) unless: Option<FunctionId>,
}

/// A wait for a value of a source that matches.
#[derive(Clone, Debug)]
pub(crate) struct WaitForValue {
    pub(crate) source: Operand,
    pub(crate) predicate: Operand,
    pub(crate) then: Continuation,
    pub(crate) timeout: Option<Timeout>,
}

/// One message, and one of two branches.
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
    pub(crate) retry: Option<Tries>,
    /// Given the error.
    pub(crate) otherwise: Option<Continuation>,
}

/// The start of a child.
#[derive(Clone, Debug)]
pub(crate) struct Spawn {
    pub(crate) worker: WorkerIndex,
    pub(crate) config: Operand,
    pub(crate) watch: bool,
    /// Given the address of the child.
    pub(crate) then: Continuation,
    /// What is done with its end, where that is waited for.
    pub(crate) end: Option<ChildEnd>,
}

/// What is done when a child has ended.
#[derive(Clone, Debug)]
pub(crate) struct ChildEnd {
    /// Given its result.
    pub(crate) result: Continuation,
    pub(crate) timeout: Option<Operand>,
    /// Given why there is none.
    pub(crate) otherwise: Option<Continuation>,
}

/// Commands for the items of an array, of which several run at a time.
#[derive(Clone, Debug)]
pub(crate) struct AtOnce {
    pub(crate) items: Operand,
    /// Of the block around all of them.
    pub(crate) all: Handle,
    pub(crate) at_most: u32,
    /// Of each item, for what ends it.
    pub(crate) label: Label,
    /// Given the item.
    pub(crate) item: Continuation,
    /// Given what all items gave.
    pub(crate) results: Option<Continuation>,
}

/// How long a wait lasts at most, and what is done when that time is over; without it the run fails.
#[derive(Clone, Debug)]
pub(crate) struct Timeout {
    pub(crate) milliseconds: Operand,
    pub(crate) otherwise: Option<Box<Command>>,
    /// The handle of the error, where `otherwise` takes it.
    pub(crate) error: Option<Handle>,
}

/// What a command is given: a constant, something that exists only in a running worker, or a literal with such parts.
#[derive(Clone, Debug)]
pub(crate) enum Operand {
    /// A constant.
    Value(Data),
    /// A function of the tree's table.
    Function(FunctionId),
    /// The worker itself.
    Myself,
    /// Where its output goes.
    Outbox,
    /// Where its runs wait until they may begin.
    Gate,
    /// A spawned child.
    Child(Handle),
    /// The sender of a message.
    Sender(Handle),
    /// The address of a name with a key that is read when the command runs.
    Keyed { name: String, key: Box<Operand> },
    /// The value of a state or a message.
    Handle(Handle),
    /// What the run was started with.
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
    /// An array literal with parts that are not constant.
    Array(Vec<Operand>),
    /// An object literal with parts that are not constant.
    Object(Vec<(Text, Operand)>),
    /// A time that a ref gives, which may be a text such as `"30s"`.
    Duration(Box<Operand>),
    /// A message with the key that the script gives its step.
    Step {
        message: Box<Operand>,
        key: Box<Operand>,
    },
    /// A message with the name that `as` gives its command.
    Named { message: Box<Operand>, name: String },
}

/// Which version of a state's value a script works with, for instances that come from an earlier script.
#[derive(Clone, Debug)]
pub(crate) struct Version {
    /// From 1 on.
    pub(crate) number: u32,
    /// Makes a value of it from one of another version; without it old values fit.
    pub(crate) migrate: Option<Operand>,
}

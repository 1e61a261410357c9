//! The instructions of the control level and the blocks that they open.
//!
//! Lowering makes them, the verifier checks them, `control` runs them. Every instruction is a point at
//! which a worker could be resumed. What functions compute is left to the expression level.

use crate::commands::options::Backoff;
use crate::data::Data;
use crate::text::Text;
use serde::{Deserialize, Serialize};

/// The index of a block in its worker's code.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct BlockIndex(pub u32);

/// The index of an operand in its worker's code.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OperandIndex(pub u32);

/// A state, a received message or a spawned child; stands for its value while its block is open.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Handle(pub u32);

/// The index of a worker in its program.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct WorkerIndex(pub u32);

/// One instruction of the control level.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[expect(
    missing_docs,
    reason = "the line of a variant says what its parts are for"
)]
pub enum Instruction {
    /// Opens a block without a value.
    BlockEnter { block: BlockIndex },
    /// Opens a block with state of its own.
    BlockEnterState {
        block: BlockIndex,
        initial: OperandIndex,
    },
    /// Waits for a message. A match opens `block`. Without `otherwise` another message is dropped and
    /// the wait goes on; with it, that block is opened with the message.
    BlockEnterAwait {
        block: BlockIndex,
        predicate: OperandIndex,
        otherwise: Option<BlockIndex>,
        timeout: Option<Timeout>,
    },
    /// Leaves the block and everything inside it.
    BlockBreak { block: BlockIndex },
    /// Leaves the block when the truth of the condition is `truth`.
    BlockBreakIf {
        block: BlockIndex,
        condition: OperandIndex,
        truth: bool,
    },
    /// Opens a loop.
    LoopEnter { block: BlockIndex },
    /// Begins the loop again.
    LoopContinue { block: BlockIndex },
    /// Leaves the loop.
    LoopExit { block: BlockIndex },
    /// Replaces a state by what the updater makes of it.
    StateUpdate {
        handle: Handle,
        updater: OperandIndex,
        message: Option<Handle>,
    },
    /// Sends a message.
    ActorSend {
        target: OperandIndex,
        message: OperandIndex,
    },
    /// Sends a message and waits for the reply, which opens `block`.
    ActorCall {
        block: BlockIndex,
        target: OperandIndex,
        message: OperandIndex,
        timeout: Option<Timeout>,
        retry: Option<Retry>,
    },
    /// Answers the sender of a message.
    ActorReply {
        handle: Handle,
        message: OperandIndex,
    },
    /// Opens a block whose finished steps are undone when it fails.
    SagaEnter { block: BlockIndex },
    /// Records how a step is undone, and goes on behind that.
    UndoRecord { undo: BlockIndex },
    /// Ends an undo: the one before it runs, or the failure goes on.
    UndoEnd { undo: BlockIndex },
    /// Opens a loop over the items of an array; without items it goes on behind it.
    EachEnter {
        block: BlockIndex,
        items: OperandIndex,
    },
    /// Goes on with the next item, or leaves the loop.
    EachNext { block: BlockIndex },
    /// Opens a block and a branch for each of its inner blocks.
    ParallelEnter {
        block: BlockIndex,
        branches: Vec<BlockIndex>,
    },
    /// Where the branch that has opened others waits for them; then it leaves the block.
    ParallelJoin { block: BlockIndex },
    /// Ends a branch.
    BranchEnd { block: BlockIndex },
    /// Opens a block in which failures are caught.
    AttemptEnter { block: BlockIndex },
    /// Begins a try of the attempt, after a rest where it is not the first.
    AttemptBegin { block: BlockIndex },
    /// Starts a child and opens a block that knows its address.
    ActorSpawn {
        block: BlockIndex,
        worker: WorkerIndex,
        config: OperandIndex,
        watch: bool,
    },
    /// Ends a worker.
    ActorKill { target: OperandIndex },
    /// Waits for a time.
    Delay { milliseconds: OperandIndex },
    /// Ends the run with a result.
    TaskComplete { result: OperandIndex },
    /// Ends the run with an error.
    TaskFail { error: OperandIndex },
    /// A command that does nothing.
    Noop,
    /// Waits for a value of a source that matches, which opens `block`.
    BlockEnterValue {
        block: BlockIndex,
        source: OperandIndex,
        predicate: OperandIndex,
        timeout: Option<Timeout>,
    },
    /// Computes a function of sources, whenever one of them changes.
    React { function: OperandIndex },
    /// Stands before a call: what its service tells of its progress opens `block`, which leads back here.
    CallProgress { block: BlockIndex },
    /// Stands before a wait, which leaves other messages in the mailbox for a later one.
    AwaitKeeps,
    /// Stands before a state: the version of its value, and the function that makes one of it from another version.
    StateVersion {
        number: u32,
        migrate: Option<OperandIndex>,
    },
    /// Opens a block for the items of an array, each of which has a branch of its own.
    ItemsEnter {
        block: BlockIndex,
        items: OperandIndex,
    },
    /// Where the branch that has opened the block begins the next items, and waits for those that run; when all
    /// have ended it leaves the block.
    ItemsJoin { block: BlockIndex, item: BlockIndex },
    /// Ends the branch of an item, with what it gives.
    ItemEnd {
        block: BlockIndex,
        result: Option<OperandIndex>,
    },
    /// Starts a child whose end is waited for, and opens a block that knows its address.
    ActorRun {
        block: BlockIndex,
        worker: WorkerIndex,
        config: OperandIndex,
    },
    /// Waits for the end of a child, at most for a time. Its result opens `block`, anything else `otherwise`.
    BlockEnterResult {
        block: BlockIndex,
        child: Handle,
        timeout: Option<OperandIndex>,
        otherwise: Option<BlockIndex>,
    },
    /// Stands before an attempt or a call that is tried again: an error for which the predicate is true is final.
    RetryUnless { predicate: OperandIndex },
    /// Has a worker undo what its open sagas did, and end; at the latest after a time.
    ActorCancel {
        target: OperandIndex,
        within: Option<OperandIndex>,
    },
    /// Stands at the beginning: after an error for which the predicate is true, the run is not restarted.
    RestartUnless { predicate: OperandIndex },
    /// Stands at the beginning: a function by which others may look at the state, under a name.
    Query {
        name: OperandIndex,
        function: OperandIndex,
    },
    /// Stands at the beginning: the function that gives the labels of an instance by its state.
    Labels { function: OperandIndex },
    /// Has a received message take the place of another one, with its sender.
    MessageReplace { handle: Handle, by: Handle },
    /// Stands at the beginning: what a run is configured with that was started without anything.
    UsualConfig { config: OperandIndex },
}

impl Instruction {
    /// Whether it says something about the worker, and is no command.
    pub fn is_declaration(&self) -> bool {
        matches!(
            self,
            Instruction::RestartUnless { .. }
                | Instruction::Query { .. }
                | Instruction::Labels { .. }
                | Instruction::UsualConfig { .. }
        )
    }
}

/// How long a wait lasts at most, and the block that is opened when that time is over; without one the
/// run fails.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Timeout {
    /// How long.
    pub milliseconds: OperandIndex,
    /// What is opened then.
    pub otherwise: Option<BlockIndex>,
}

/// How often something is tried, and how long it rests between.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Retry {
    /// At most so often in all.
    pub attempts: u32,
    /// The rest before each attempt but the first.
    pub backoff: Backoff,
}

/// What a block keeps on the value stack while it is open.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[expect(
    missing_docs,
    reason = "the line of a variant says what its parts are for"
)]
pub enum BlockKind {
    /// A block that keeps nothing.
    Plain,
    /// Nothing; it can begin again.
    Loop,
    /// Nothing; branches run inside it, until all have ended or the first of a race has.
    Parallel { race: bool },
    /// Nothing; one of the branches of the block around it.
    Branch,
    /// A state, with the name given by `as`.
    State {
        handle: Handle,
        name: Option<String>,
    },
    /// A received message and its sender.
    Message { handle: Handle },
    /// The address of a child.
    Child { handle: Handle },
    /// How often an attempt has failed. A failure inside it is tried again, or given to `otherwise`.
    Attempt {
        handle: Handle,
        retry: Option<Retry>,
        otherwise: Option<BlockIndex>,
    },
    /// What an attempt failed with.
    Failure { handle: Handle },
    /// The items of a loop over an array.
    Each { handle: Handle },
    /// What a saga fails with, while its undos run.
    Saga { handle: Handle },
    /// Nothing; entered only when the saga around it fails.
    Undo { saga: BlockIndex },
    /// The items of an array that wait, of which so many run at a time, and what the others gave. `results` is opened
    /// with all of that at the end.
    Items {
        handle: Handle,
        at_most: u32,
        results: Option<BlockIndex>,
    },
    /// One of the items of the block around it, in a branch of its own.
    Item { handle: Handle },
}

impl BlockKind {
    /// The handle of the value that the block keeps, where it keeps one.
    pub fn handle(&self) -> Option<Handle> {
        match self {
            BlockKind::Plain
            | BlockKind::Loop
            | BlockKind::Parallel { .. }
            | BlockKind::Branch
            | BlockKind::Undo { .. } => None,
            BlockKind::State { handle, .. }
            | BlockKind::Message { handle }
            | BlockKind::Child { handle }
            | BlockKind::Attempt { handle, .. }
            | BlockKind::Failure { handle }
            | BlockKind::Each { handle }
            | BlockKind::Saga { handle }
            | BlockKind::Items { handle, .. }
            | BlockKind::Item { handle } => Some(*handle),
        }
    }

    /// Whether an operand can read the value that the block keeps.
    pub fn is_readable(&self) -> bool {
        matches!(
            self,
            BlockKind::State { .. }
                | BlockKind::Message { .. }
                | BlockKind::Child { .. }
                | BlockKind::Failure { .. }
                | BlockKind::Each { .. }
                | BlockKind::Item { .. }
        )
    }

    /// Whether it is opened by a branch of its own.
    pub fn is_branch(&self) -> bool {
        matches!(self, BlockKind::Branch | BlockKind::Item { .. })
    }

    /// Whether all that stands in it runs in branches of its own.
    pub fn has_branches(&self) -> bool {
        matches!(self, BlockKind::Parallel { .. } | BlockKind::Items { .. })
    }
}

/// A stretch of instructions that is entered at its start and left to its exit.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Block {
    /// What it keeps.
    pub kind: BlockKind,
    /// The block around it.
    pub parent: Option<BlockIndex>,
    /// The first instruction inside.
    pub start: u32,
    /// The first instruction that is no longer inside.
    pub end: u32,
    /// Where it goes on after the block is left.
    pub exit: u32,
    /// How many values are on the stack when the block is entered: the place of its own value.
    pub base: u32,
}

/// What an instruction is given. Parts are operands that come earlier in the code's table.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[expect(
    missing_docs,
    reason = "the line of a variant says what its parts are for"
)]
pub enum Operand {
    /// A constant or a function.
    Value(Data),
    /// The worker itself.
    Myself,
    /// Where its output goes.
    Outbox,
    /// A spawned child.
    Child(Handle),
    /// The sender of a message.
    Sender(Handle),
    /// The address of a name with a key.
    Keyed { name: String, key: OperandIndex },
    /// The value of a state or a message.
    Handle(Handle),
    /// What the run was started with.
    Config,
    /// A function of one operand.
    Read {
        source: OperandIndex,
        selector: Data,
    },
    /// A function of several operands.
    Compute {
        sources: Vec<OperandIndex>,
        combiner: Data,
    },
    /// An array of operands.
    Array(Vec<OperandIndex>),
    /// An object of operands.
    Object(Vec<(Text, OperandIndex)>),
    /// A time that a ref gives, which may be a text such as `"30s"`: its milliseconds.
    Duration(OperandIndex),
    /// A message with the key that the script gives its step.
    Step {
        message: OperandIndex,
        key: OperandIndex,
    },
    /// Where runs of the worker wait until they may begin.
    Gate,
    /// A message with the name that `as` gives its command, for migrations.
    Named { message: OperandIndex, name: String },
}

impl Operand {
    /// The operands that it is made of.
    pub fn parts(&self) -> Vec<OperandIndex> {
        match self {
            Operand::Keyed { key, .. } => vec![*key],
            Operand::Read { source, .. } => vec![*source],
            Operand::Named { message, .. } => vec![*message],
            Operand::Duration(time) => vec![*time],
            Operand::Step { message, key } => vec![*message, *key],
            Operand::Compute { sources, .. } => sources.clone(),
            Operand::Array(items) => items.clone(),
            Operand::Object(properties) => properties.iter().map(|(_, operand)| *operand).collect(),
            _ => Vec::new(),
        }
    }
}

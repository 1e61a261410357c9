//! Control instructions, which commands compile to, with their blocks and operands.
//!
//! A run can be suspended and resumed at any instruction. Script functions are compiled separately, to `bytecode`.

use crate::commands::options::Backoff;
use js::data::Data;
use js::text::Text;
use serde::{Deserialize, Serialize};

/// The index of a block in its worker's code.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct BlockIndex(pub u32);

/// The index of an operand in its worker's code.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OperandIndex(pub u32);

/// A reference to the value of an open block, such as a state, a received message or a child.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Handle(pub u32);

/// The index of a worker in its program.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct WorkerIndex(pub u32);

/// A control instruction.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[expect(missing_docs, reason = "each variant's comment describes its fields")]
pub enum Instruction {
    /// Enters a block without a value.
    BlockEnter { block: BlockIndex },
    /// Enters a `withState` block.
    BlockEnterState {
        block: BlockIndex,
        initial: OperandIndex,
    },
    /// Waits for a message, and enters `block` if it matches. Any other message enters `otherwise` if there is one; if
    /// not, the wait continues.
    BlockEnterAwait {
        block: BlockIndex,
        predicate: OperandIndex,
        otherwise: Option<BlockIndex>,
        timeout: Option<Timeout>,
    },
    /// Leaves the block and everything inside it.
    BlockBreak { block: BlockIndex },
    /// Leaves the block if the truthiness of the condition equals `truth`.
    BlockBreakIf {
        block: BlockIndex,
        condition: OperandIndex,
        truth: bool,
    },
    /// Enters a loop.
    LoopEnter { block: BlockIndex },
    /// Starts the next iteration of the loop.
    LoopContinue { block: BlockIndex },
    /// Leaves the loop.
    LoopExit { block: BlockIndex },
    /// Replaces a state with the result of the updater.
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
    /// Sends a message, waits for the reply, and enters `block` with it.
    ActorCall {
        block: BlockIndex,
        target: OperandIndex,
        message: OperandIndex,
        timeout: Option<Timeout>,
        retry: Option<Retry>,
    },
    /// Replies to the sender of a message.
    ActorReply {
        handle: Handle,
        message: OperandIndex,
    },
    /// Enters a saga, whose completed steps are undone if it fails.
    SagaEnter { block: BlockIndex },
    /// Records the undo of a step, and skips over its block.
    UndoRecord { undo: BlockIndex },
    /// Ends an undo. The undo recorded before it runs next; if there is none, the saga's failure propagates.
    UndoEnd { undo: BlockIndex },
    /// Enters a loop over an array, or skips it if the array is empty.
    EachEnter {
        block: BlockIndex,
        items: OperandIndex,
    },
    /// Continues with the next item, or leaves the loop.
    EachNext { block: BlockIndex },
    /// Enters a block and starts a branch for each of its inner blocks.
    ParallelEnter {
        block: BlockIndex,
        branches: Vec<BlockIndex>,
    },
    /// The position at which a parent waits for its branches. It then leaves the block.
    ParallelJoin { block: BlockIndex },
    /// Ends a branch.
    BranchEnd { block: BlockIndex },
    /// Enters a block that catches failures.
    AttemptEnter { block: BlockIndex },
    /// Starts a try of the attempt, after a backoff unless it is the first.
    AttemptBegin { block: BlockIndex },
    /// Starts a child, and enters a block that holds its address.
    ActorSpawn {
        block: BlockIndex,
        worker: WorkerIndex,
        config: OperandIndex,
        watch: bool,
    },
    /// Kills an instance.
    ActorKill { target: OperandIndex },
    /// Waits for a duration.
    Delay { milliseconds: OperandIndex },
    /// Ends the run with a result.
    TaskComplete { result: OperandIndex },
    /// Ends the run with an error.
    TaskFail { error: OperandIndex },
    /// A command that does nothing.
    Noop,
    /// Waits until the value of a source matches, and enters `block` with it.
    BlockEnterValue {
        block: BlockIndex,
        source: OperandIndex,
        predicate: OperandIndex,
        timeout: Option<Timeout>,
    },
    /// Evaluates a reactive function whenever one of its sources changes.
    React { function: OperandIndex },
    /// Precedes a call. Each progress report enters `block`, which exits back to this instruction.
    CallProgress { block: BlockIndex },
    /// Precedes a wait, and makes the wait leave non-matching messages in the mailbox instead of dropping them.
    AwaitKeeps,
    /// Precedes a state, and declares its version and the function that converts other versions.
    StateVersion {
        number: u32,
        migrate: Option<OperandIndex>,
    },
    /// Enters a concurrent loop over an array, which runs each item in its own branch.
    ItemsEnter {
        block: BlockIndex,
        items: OperandIndex,
    },
    /// Starts the items of a concurrent loop and waits for them. Leaves the block once all items have ended.
    ItemsJoin { block: BlockIndex, item: BlockIndex },
    /// Ends the branch of an item with its result.
    ItemEnd {
        block: BlockIndex,
        result: Option<OperandIndex>,
    },
    /// Starts a child whose result is awaited, and enters a block that holds its address.
    ActorRun {
        block: BlockIndex,
        worker: WorkerIndex,
        config: OperandIndex,
    },
    /// Waits for a child to end. Its result enters `block`; a failure or timeout enters `otherwise`.
    BlockEnterResult {
        block: BlockIndex,
        child: Handle,
        timeout: Option<OperandIndex>,
        otherwise: Option<BlockIndex>,
    },
    /// Precedes an attempt or a call with `retry`. An error that matches the predicate is not retried.
    RetryUnless { predicate: OperandIndex },
    /// Cancels an instance, which undoes its open sagas and ends, within an optional time limit.
    ActorCancel {
        target: OperandIndex,
        within: Option<OperandIndex>,
    },
    /// A declaration: an error that matches the predicate does not restart the run.
    RestartUnless { predicate: OperandIndex },
    /// A declaration: a named function with which clients can query the state.
    Query {
        name: OperandIndex,
        function: OperandIndex,
    },
    /// A declaration: the function that computes labels from the state.
    Labels { function: OperandIndex },
    /// Overwrites the received message in `handle`, including its sender, with the message in `by`.
    MessageReplace { handle: Handle, by: Handle },
    /// A declaration: the `config` of a run that is started without one.
    UsualConfig { config: OperandIndex },
    /// Runs an async function or a class, which `tasks::turn` schedules from here on. `migrate` converts the fields of
    /// another version of the class. `drops_others` is the default for the option `others` of `receive`.
    RunTasks {
        body: OperandIndex,
        class: Option<Box<ClassOptions>>,
        migrate: Option<OperandIndex>,
        drops_others: bool,
    },
    /// A declaration: the options `onIdle` and `onChildTimeout`, if either differs from its default.
    Timeouts(TimeoutOptions),
    /// A declaration: the option `budget`, by which the limits of the worker's turns are multiplied.
    Budget(u32),
    /// A declaration: how the fields of a class relate to those of its earlier versions.
    Fields(Box<FieldOptions>),
    /// A declaration: the names of a worker with `formerNames` after its first, ending with the present one.
    Names(Vec<String>),
    /// A declaration: the option `version` of a workflow that is a function.
    Version(u32),
}

/// The options `transient` and `formerly`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FieldOptions {
    /// The fields that a migration initialises again.
    pub transient: Vec<String>,
    /// The former and the present name of each renamed field.
    pub renamed: Vec<(String, String)>,
}

/// The options that let a timeout take effect without waiting for unfinished work.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TimeoutOptions {
    /// Whether `idle` completes a run whatever it waits for, without running undos.
    pub idle_completes: bool,
    /// Whether a parent continues at a child's `timeout`, while the child runs its undos.
    pub detaches_children: bool,
}

/// The interface and the options of a class worker.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClassOptions {
    /// The public methods, which messages name.
    pub handlers: Vec<String>,
    /// The public getters, which are queries.
    pub getters: Vec<String>,
    /// The handlers that neither wait for others nor hold them up.
    pub concurrent: Vec<String>,
    /// The version of the fields.
    pub version: u32,
}

impl Instruction {
    /// Returns whether it is a declaration, which precedes the commands and has no effect when executed.
    pub fn is_declaration(&self) -> bool {
        matches!(
            self,
            Instruction::RestartUnless { .. }
                | Instruction::Query { .. }
                | Instruction::Labels { .. }
                | Instruction::Timeouts(_)
                | Instruction::Budget(_)
                | Instruction::Version(_)
                | Instruction::Names(_)
                | Instruction::Fields(_)
                | Instruction::UsualConfig { .. }
        )
    }
}

/// The timeout of a wait.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Timeout {
    /// The duration.
    pub milliseconds: OperandIndex,
    /// The block to enter on a timeout. Without one, the command fails.
    pub otherwise: Option<BlockIndex>,
}

/// A retry policy.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Retry {
    /// The maximum number of attempts, including the first.
    pub attempts: u32,
    /// The backoff before each retry.
    pub backoff: Backoff,
}

/// The kind of a block, which determines the value that it holds on the stack while it is open.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[expect(missing_docs, reason = "each variant's comment describes its fields")]
pub enum BlockKind {
    /// A block without a value.
    Plain,
    /// A loop. It has no value.
    Loop,
    /// A `parallel` or `race`, which contains only branches. It has no value.
    Parallel { race: bool },
    /// A branch of the enclosing `Parallel`. It has no value.
    Branch,
    /// A state, with its `as` name.
    State {
        handle: Handle,
        name: Option<String>,
    },
    /// A received message and its sender.
    Message { handle: Handle },
    /// The address of a child.
    Child { handle: Handle },
    /// The failure count of an attempt. A failure inside it is retried or passed to `otherwise`.
    Attempt {
        handle: Handle,
        retry: Option<Retry>,
        otherwise: Option<BlockIndex>,
    },
    /// The error passed to an `otherwise` block.
    Failure { handle: Handle },
    /// The items of a loop over an array.
    Each { handle: Handle },
    /// The failure of a saga, while its undos run.
    Saga { handle: Handle },
    /// An undo, entered only if its saga fails. It has no value.
    Undo { saga: BlockIndex },
    /// A concurrent `forEach`, which holds its pending items and results and runs `at_most` items at once. At the end,
    /// the block `results` is entered with the array of results.
    Items {
        handle: Handle,
        at_most: u32,
        results: Option<BlockIndex>,
    },
    /// One item of the enclosing `Items`, in its own branch.
    Item { handle: Handle },
}

impl BlockKind {
    /// Returns the handle of the block's value, if it has one.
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

    /// Returns whether an operand can read the block's value.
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

    /// Returns whether the block runs as a concurrent branch of its own.
    pub fn is_branch(&self) -> bool {
        matches!(self, BlockKind::Branch | BlockKind::Item { .. })
    }

    /// Returns whether the block's contents run in concurrent child branches.
    pub fn has_branches(&self) -> bool {
        matches!(self, BlockKind::Parallel { .. } | BlockKind::Items { .. })
    }
}

/// A range of instructions with one entry and one exit.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Block {
    /// Its kind.
    pub kind: BlockKind,
    /// The enclosing block.
    pub parent: Option<BlockIndex>,
    /// The first instruction inside.
    pub start: u32,
    /// The first instruction after it.
    pub end: u32,
    /// The instruction at which execution continues when the block is left.
    pub exit: u32,
    /// The stack height when the block is entered, which is the position of its own value.
    pub base: u32,
}

/// An operand of an instruction. It can refer only to operands with lower indices.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[expect(missing_docs, reason = "each variant's comment describes its fields")]
pub enum Operand {
    /// A constant or a function.
    Value(Data),
    /// The address of the running instance.
    Myself,
    /// The address that receives the running instance's output.
    Outbox,
    /// A spawned child.
    Child(Handle),
    /// The sender of a message.
    Sender(Handle),
    /// The address of a name with a key.
    Keyed { name: String, key: OperandIndex },
    /// The value of a state or a message.
    Handle(Handle),
    /// The `config` of the run.
    Config,
    /// The result of calling `selector` with the value of `source`.
    Read {
        source: OperandIndex,
        selector: Data,
    },
    /// The result of calling `combiner` with the values of `sources`.
    Compute {
        sources: Vec<OperandIndex>,
        combiner: Data,
    },
    /// An array of operands.
    Array(Vec<OperandIndex>),
    /// An object of operands.
    Object(Vec<(Text, OperandIndex)>),
    /// A duration computed at run time, converted to milliseconds if it is a string such as `"30s"`.
    Duration(OperandIndex),
    /// A message with an explicit idempotency key.
    Step {
        message: OperandIndex,
        key: OperandIndex,
    },
    /// The address of the limiter that enforces the worker's `limit` option.
    Limiter,
    /// A message with its command's `as` name, which identifies the command in migrations.
    Named { message: OperandIndex, name: String },
}

impl Operand {
    /// Returns the operands that this operand refers to.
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

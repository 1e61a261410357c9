//! Describes the commands of a worker in a form that can be compared across programs.
//!
//! The descriptions do not depend on indices, whitespace, comments or line numbers.

mod render;

use render::Renderer;

use crate::commands::instruction::{
    BlockIndex, BlockKind, Instruction, Operand, OperandIndex, Timeout,
};
use crate::program::{Program, WorkerDefinition};
use crate::protocol::HTTP_FIELDS;

#[derive(Debug)]
pub(crate) struct Command {
    /// The index of its instruction.
    pub(crate) at: u32,
    pub(crate) kind: Kind,
    /// Its arguments in canonical form.
    pub(crate) arguments: String,
    /// A hash of the commands nested in this command's body, or 0 if there are none.
    pub(crate) inside: u64,
    /// Its `as` name. An unnamed state uses the name of its handle.
    pub(crate) name: Option<String>,
    /// Its arguments without the target and the `key` option.
    pub(crate) body: String,
    /// For a message: the `key` option.
    pub(crate) key: Option<String>,
    /// For a message: the target, and the parts of the body from which the idempotency key is derived.
    pub(crate) request: String,
    /// Whether its message is the same in every run.
    pub(crate) is_constant: bool,
    /// Whether its target is only known at run time.
    has_computed_target: bool,
    /// The target of its message, or the state that it modifies.
    pub(crate) target: Option<String>,
    /// Whether it may send a request to a service, whose idempotency key depends on the command's position.
    pub(crate) may_request: bool,
    /// The blocks that it opens, with their roles.
    pub(crate) opens: Vec<(Role, BlockIndex)>,
}

/// The role of a block in the command that opens it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Role {
    /// The body or continuation.
    Main,
    /// The `otherwise` block.
    Otherwise,
    Timeout,
    /// A concurrent branch.
    Branch(usize),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Kind {
    State,
    Await,
    Value,
    Delay,
    Call,
    Loop,
    Saga,
    Undo,
    Each,
    Parallel,
    Attempt,
    Spawn,
    Progress,
    Condition,
    Update,
    Send,
    Reply,
    Kill,
    End,
    Items,
    Run,
    Result,
}

impl Kind {
    /// Returns whether a run can wait at a command of this kind between turns.
    pub(crate) const fn waits(self) -> bool {
        matches!(
            self,
            Kind::Await | Kind::Value | Kind::Delay | Kind::Call | Kind::Result
        )
    }

    /// Returns whether a migration must neither repeat nor skip such a command: it sends, modifies state or waits.
    pub(crate) const fn is_step(self) -> bool {
        let acts = matches!(
            self,
            Kind::Send | Kind::Spawn | Kind::Run | Kind::Reply | Kind::Kill | Kind::Update
        );
        acts || self.waits()
    }
}

impl Command {
    /// Returns the name of its target without a key, or `None` if it has no target or a computed one.
    pub(crate) fn receiver(&self) -> Option<&str> {
        let target = self
            .target
            .as_deref()
            .filter(|_| !self.has_computed_target)?;
        target.split('/').next()
    }

    /// Describes the command for a migration report.
    pub(crate) fn described(&self) -> String {
        let target = self.target.as_deref().unwrap_or_default();
        match self.kind {
            Kind::Update if target.is_empty() => "a message update".to_owned(),
            Kind::Update => format!("an update of {target}"),
            Kind::Send | Kind::Call | Kind::Reply => format!("the message to {target}"),
            Kind::Spawn | Kind::Run => format!("the spawn of {target}"),
            Kind::Kill => format!("the kill or cancellation of {target}"),
            Kind::Await => format!("the wait for `{}`", self.arguments.trim_end_matches('|')),
            _ => "a wait".to_owned(),
        }
    }
}

/// Returns the commands of a worker in source order.
pub(crate) fn commands(program: &Program, worker: &WorkerDefinition) -> Vec<Command> {
    let cache = &Default::default();
    let texts = Renderer {
        program,
        worker,
        cache,
    };
    let instructions = worker.code.instructions.iter().enumerate();
    let mut commands: Vec<Command> = instructions
        .filter_map(|(at, instruction)| command(texts, at as u32, instruction))
        .collect();
    for at in 0..commands.len() {
        commands[at].inside = inside(worker, &commands, at);
    }
    commands
}

/// The sends, calls, spawns and kills of all other workers, with the worker's name. Used to detect moved steps.
pub(crate) type OtherEffects = Vec<(String, Command)>;

pub(crate) fn others(program: &Program, worker: &WorkerDefinition) -> OtherEffects {
    let is_shared = |command: &Command| {
        let has_effect = matches!(
            command.kind,
            Kind::Send | Kind::Call | Kind::Spawn | Kind::Run | Kind::Kill
        );
        has_effect && !matches!(command.receiver(), Some("outbox" | "self" | "gate"))
    };
    let others = program
        .workers()
        .filter(|other| other.name != worker.name && !other.options.reactive);
    let effects = others.flat_map(|other| {
        let effects = commands(program, other).into_iter().filter(is_shared);
        effects.map(|command| (other.name.clone(), command))
    });
    effects.collect()
}

/// Describes everything that determines a worker's requests and its result. For a workflow, that is its code.
pub(crate) fn behaviour_of(program: &Program, worker: &WorkerDefinition) -> Vec<String> {
    let texts = Renderer {
        program,
        worker,
        cache: &Default::default(),
    };
    let bodies = worker.code.instructions.iter().filter_map(|it| match it {
        Instruction::RunTasks { body, .. } => Some(texts.operand(0, *body)),
        _ => None,
    });
    let commands = commands(program, worker).into_iter();
    let deciding =
        commands.filter(|it| it.kind == Kind::Call || !it.kind.waits() && !it.arguments.is_empty());
    bodies.chain(deciding.map(|it| it.arguments)).collect()
}

/// Returns the range of the commands in a command's first block.
pub(crate) fn inside_of(
    worker: &WorkerDefinition,
    commands: &[Command],
    at: usize,
) -> std::ops::Range<usize> {
    let first = commands[at].opens.first();
    let block = first.and_then(|(_, block)| worker.code.blocks.get(block.0 as usize));
    let index = |at: u32| commands.partition_point(|command| command.at < at);
    block.map_or(0..0, |block| index(block.start)..index(block.end))
}

/// Hashes the kinds and arguments of the commands in a command's first block.
fn inside(worker: &WorkerDefinition, commands: &[Command], at: usize) -> u64 {
    let first = commands[at].opens.first();
    let Some(block) = first.and_then(|(_, block)| worker.code.blocks.get(block.0 as usize)) else {
        return 0;
    };
    let following = commands[at + 1..].iter();
    let inner = following.take_while(|command| command.at < block.end);
    let mut hasher = blake3::Hasher::new();
    let mut count = 0;
    for command in inner {
        hasher.update(&[command.kind as u8]);
        hasher.update(&(command.arguments.len() as u64).to_le_bytes());
        hasher.update(command.arguments.as_bytes());
        count += 1;
    }
    match count {
        0 => 0,
        _ => u64::from_le_bytes(first_bytes(hasher.finalize().as_bytes())).max(1),
    }
}

fn first_bytes(hash: &[u8; 32]) -> [u8; 8] {
    let mut first = [0; 8];
    first.copy_from_slice(&hash[..8]);
    first
}

fn command(texts: Renderer<'_>, at: u32, instruction: &Instruction) -> Option<Command> {
    let (kind, operands, opens) = parts(texts, instruction)?;
    let rendered: Vec<String> = operands
        .iter()
        .map(|operand| texts.operand(at, *operand))
        .collect();
    let target = match kind {
        Kind::Send | Kind::Call | Kind::Kill => rendered.first().cloned(),
        Kind::Reply => Some("the sender".to_owned()),
        Kind::Spawn | Kind::Run => spawned(texts, instruction),
        Kind::Update => changed(texts, instruction),
        _ => None,
    };
    let arguments = rendered.join(", ");
    let mut command = Command {
        at,
        kind,
        inside: 0,
        name: name(texts, instruction, &opens),
        body: arguments.clone(),
        arguments,
        key: None,
        request: String::new(),
        is_constant: false,
        has_computed_target: false,
        may_request: texts.program.may_call_service(texts.worker, instruction),
        target,
        opens,
    };
    if let Instruction::ActorSend { target, message }
    | Instruction::ActorCall {
        target, message, ..
    } = instruction
    {
        command.describe_message(texts, *target, *message);
    }
    Some(command)
}

impl Command {
    fn describe_message(
        &mut self,
        texts: Renderer<'_>,
        target: OperandIndex,
        message: OperandIndex,
    ) {
        let code = &texts.worker.code;
        let operand = |index: OperandIndex| code.operands.get(index.0 as usize);
        let parts = code.message_parts(message);
        // The prefix avoids collisions with state names.
        self.name = parts.name.map(|name| format!("step {name}"));
        self.key = parts.key.map(|key| texts.operand(self.at, key));
        self.body = texts.operand(self.at, parts.body);
        self.is_constant = matches!(operand(parts.body), Some(Operand::Value(_)));
        self.has_computed_target =
            self.may_request && !matches!(operand(target), Some(Operand::Value(_)));
        let target = self.target.as_deref().unwrap_or_default();
        let fields = (target == "Http").then(|| texts.fields(self.at, parts.body, &HTTP_FIELDS));
        self.request = format!(
            "{target} {}",
            fields.flatten().as_ref().unwrap_or(&self.body)
        );
    }
}

fn spawned(texts: Renderer<'_>, instruction: &Instruction) -> Option<String> {
    let (Instruction::ActorSpawn { worker, .. } | Instruction::ActorRun { worker, .. }) =
        instruction
    else {
        return None;
    };
    let definition = texts.program.definition(*worker)?;
    Some(definition.name.clone())
}

/// Describes the state that an instruction modifies.
fn changed(texts: Renderer<'_>, instruction: &Instruction) -> Option<String> {
    let Instruction::StateUpdate { handle, .. } = instruction else {
        return None;
    };
    let block = texts.worker.block_of(*handle)?;
    Some(state_named(texts.program, texts.worker, block))
}

/// Describes the state of a block for a migration report.
pub(crate) fn state_named(
    program: &Program,
    worker: &WorkerDefinition,
    block: BlockIndex,
) -> String {
    let opener = worker.code.blocks.get(block.0 as usize).and_then(|block| {
        let before = block.start.checked_sub(1)?;
        worker.code.instructions.get(before as usize)
    });
    let cache = &Default::default();
    let texts = Renderer {
        program,
        worker,
        cache,
    };
    let name = opener.and_then(|opener| name(texts, opener, &[(Role::Main, block)]));
    name.map_or_else(
        || "its state".to_owned(),
        |name| format!("the state `{name}`"),
    )
}

fn name(
    texts: Renderer<'_>,
    instruction: &Instruction,
    opens: &[(Role, BlockIndex)],
) -> Option<String> {
    let (_, block) = opens.first()?;
    match &texts.worker.code.blocks.get(block.0 as usize)?.kind {
        BlockKind::State {
            name: Some(name), ..
        } => Some(name.clone()),
        BlockKind::State { .. } => match instruction {
            Instruction::BlockEnterState { initial, .. } => texts.handle_name(*initial),
            _ => None,
        },
        _ => None,
    }
}

type Parts = (Kind, Vec<OperandIndex>, Vec<(Role, BlockIndex)>);

/// Returns the kind, operands and blocks of a command, or `None` for an instruction that only controls flow.
fn parts(texts: Renderer<'_>, instruction: &Instruction) -> Option<Parts> {
    let main = |block: &BlockIndex| vec![(Role::Main, *block)];
    Some(match instruction {
        Instruction::BlockEnterState { block, initial } => {
            (Kind::State, vec![*initial], main(block))
        }
        Instruction::BlockEnterAwait {
            block,
            predicate,
            otherwise,
            timeout,
        } => {
            let mut opens = main(block);
            opens.extend(otherwise.map(|block| (Role::Otherwise, block)));
            opens.extend(timeout_block(*timeout));
            (Kind::Await, vec![*predicate], opens)
        }
        Instruction::BlockEnterValue {
            block,
            source,
            predicate,
            timeout,
        } => {
            let opens = main(block).into_iter().chain(timeout_block(*timeout));
            (Kind::Value, vec![*source, *predicate], opens.collect())
        }
        Instruction::ActorCall {
            block,
            target,
            message,
            timeout,
            ..
        } => {
            let opens = main(block).into_iter().chain(timeout_block(*timeout));
            (Kind::Call, vec![*target, *message], opens.collect())
        }
        Instruction::ActorSpawn { block, config, .. } => (Kind::Spawn, vec![*config], main(block)),
        Instruction::ActorRun { block, config, .. } => (Kind::Run, vec![*config], main(block)),
        Instruction::BlockEnterResult {
            block, otherwise, ..
        } => {
            let late = otherwise.map(|otherwise| (Role::Timeout, otherwise));
            let opens = main(block).into_iter().chain(late);
            (Kind::Result, Vec::new(), opens.collect())
        }
        Instruction::ItemsEnter { block, items } => {
            (Kind::Items, vec![*items], items_blocks(texts, *block)?)
        }
        Instruction::LoopEnter { block } => (Kind::Loop, Vec::new(), main(block)),
        Instruction::SagaEnter { block } => (Kind::Saga, Vec::new(), main(block)),
        Instruction::UndoRecord { undo } => (Kind::Undo, Vec::new(), main(undo)),
        Instruction::EachEnter { block, items } => (Kind::Each, vec![*items], main(block)),
        Instruction::CallProgress { block } => (Kind::Progress, Vec::new(), main(block)),
        Instruction::ParallelEnter { block, branches } => {
            let branches = branches.iter().enumerate();
            let branches = branches.map(|(number, block)| (Role::Branch(number), *block));
            let opens = main(block).into_iter().chain(branches);
            (Kind::Parallel, Vec::new(), opens.collect())
        }
        Instruction::AttemptEnter { block } => {
            let mut opens = main(block);
            let definition = texts.worker.code.blocks.get(block.0 as usize)?;
            if let BlockKind::Attempt { otherwise, .. } = &definition.kind {
                opens.extend(otherwise.map(|block| (Role::Otherwise, block)));
            }
            (Kind::Attempt, Vec::new(), opens)
        }
        other => return simple(other),
    })
}

/// Returns the blocks of a concurrent `forEach`: the whole loop, one item, and the continuation.
fn items_blocks(texts: Renderer<'_>, block: BlockIndex) -> Option<Vec<(Role, BlockIndex)>> {
    let code = &texts.worker.code;
    let definition = code.blocks.get(block.0 as usize)?;
    let join = code.instructions.get(definition.start as usize);
    let (Some(Instruction::ItemsJoin { item, .. }), BlockKind::Items { results, .. }) =
        (join, &definition.kind)
    else {
        return None;
    };
    let results = results.map(|results| (Role::Otherwise, results));
    let blocks = [(Role::Main, block), (Role::Branch(0), *item)];
    Some(blocks.into_iter().chain(results).collect())
}

/// Like `parts`, for a command without blocks.
fn simple(instruction: &Instruction) -> Option<Parts> {
    let (kind, operands) = match instruction {
        Instruction::Delay { milliseconds } => (Kind::Delay, vec![*milliseconds]),
        Instruction::BlockBreakIf { condition, .. } => (Kind::Condition, vec![*condition]),
        Instruction::StateUpdate { updater, .. } => (Kind::Update, vec![*updater]),
        Instruction::MessageReplace { .. } => (Kind::Update, Vec::new()),
        Instruction::ActorSend { target, message } => (Kind::Send, vec![*target, *message]),
        Instruction::ActorReply { message, .. } => (Kind::Reply, vec![*message]),
        Instruction::ActorKill { target } | Instruction::ActorCancel { target, .. } => {
            (Kind::Kill, vec![*target])
        }
        Instruction::TaskComplete { result } => (Kind::End, vec![*result]),
        Instruction::TaskFail { error } => (Kind::End, vec![*error]),
        _ => return None,
    };
    Some((kind, operands, Vec::new()))
}

fn timeout_block(timeout: Option<Timeout>) -> Option<(Role, BlockIndex)> {
    let otherwise = timeout?.otherwise?;
    Some((Role::Timeout, otherwise))
}

//! A compiled program: a self-contained set of workers, identified by its hash.
//!
//! Decoding verifies the whole program, so bytes from the log or the bus never reach the interpreter unchecked.

pub(crate) mod compression;
mod disassemble;
mod interfaces;

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};

use serde::{Deserialize, Serialize};

use crate::commands::code::{ControlCode, Layout};
use crate::commands::instruction::{
    BlockIndex, ClassOptions, Handle, Instruction, Operand, WorkerIndex,
};
use crate::commands::options::WorkerOptions;
use crate::commands::rules::TreeRules;
use crate::commands::verify;
use bytes::Bytes;
use js::bytecode::Code;
use js::bytecode::standard::Standard;
use js::bytecode::verify::VerifyError;
use js::data::Data;
use js::limits::{Limit, Limits};
use js::machine::memory::MemoryPool;
use js::semantics::Semantics;
use js::source::{Source, Sources, Span};
use js::stored::Rules;

/// The format version, which is the first byte of an encoded program.
pub const PROGRAM_VERSION: u8 = 3;

/// The version of a program that uses standard JavaScript. Its [`Standard`] tables follow the content.
pub const STANDARD_PROGRAM_VERSION: u8 = 4;

/// The version of a standard program whose [`Rules`] are not the default. They follow the tables.
pub const RULES_PROGRAM_VERSION: u8 = 5;

/// The version of a large program: the size of its plain encoding, followed by that encoding as an LZ4 block.
pub const COMPRESSED_PROGRAM_VERSION: u8 = 6;

/// The version of a program that is too large for that: its plain encoding with relative spans, as a DEFLATE stream.
pub const DEFLATED_PROGRAM_VERSION: u8 = 7;

/// The identity of a program: the BLAKE3 hash of its encoding.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct ProgramHash(pub [u8; 32]);

impl std::fmt::Display for ProgramHash {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.0
            .iter()
            .try_for_each(|byte| write!(formatter, "{byte:02x}"))
    }
}

impl std::fmt::Debug for ProgramHash {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(formatter, "ProgramHash({self})")
    }
}

/// A compiled program.
#[derive(Clone, Debug)]
pub struct Program {
    pub(crate) content: Content,
    hash: ProgramHash,
    /// The encoding of a compressed program. Another version of the compressor might not reproduce it.
    compressed: Option<Bytes>,
    /// Reusable memory for turns.
    pub(crate) pool: MemoryPool,
    /// The result of `with_statements`, built on first use.
    with_statements: OnceLock<Box<Program>>,
    /// The result of `cached_encoding`.
    encoding: OnceLock<Bytes>,
    /// The results of `interface`.
    interfaces: OnceLock<BTreeMap<String, crate::methods::Interface>>,
}

/// The encoded part of a program.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Content {
    /// Its functions and source files.
    pub code: Code,
    /// Its workers, in declaration order.
    pub workers: Vec<WorkerDefinition>,
    /// The names of the services and other programs' workers that it sends to, in order of first use.
    pub names_used: Vec<String>,
}

/// One worker of a program.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct WorkerDefinition {
    /// Its name, unique in the program.
    pub name: String,
    /// The options passed to `act`.
    pub options: WorkerOptions,
    /// Whether the worker can be addressed by name. Otherwise it can only be spawned.
    pub exported: bool,
    /// The span of the `act` call.
    pub span: Span,
    /// Its instructions.
    pub code: ControlCode,
    /// The block structure, which verification derives from the instructions.
    #[serde(skip)]
    pub layout: Layout,
}

impl WorkerDefinition {
    /// Returns the block that holds the value of a handle.
    pub(crate) fn block_of(&self, handle: Handle) -> Option<BlockIndex> {
        self.layout.block_of(handle)
    }
}

/// The reason why a program is invalid.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ProgramError {
    /// The program exceeds the size limit.
    #[error("the program is too large: {0}")]
    TooLarge(String),
    /// The program has an unsupported format version.
    #[error(
        "unsupported program format {found}; this version reads formats {PROGRAM_VERSION} to {DEFLATED_PROGRAM_VERSION}"
    )]
    Version {
        /// The version found.
        found: u8,
    },
    /// The program's encoding is invalid.
    #[error("cannot decode the program: {0}")]
    Malformed(String),
    /// A worker's control code failed verification.
    #[error("worker `{worker}`: {error}")]
    Control {
        /// The name of the worker.
        worker: String,
        /// The problem and the instruction that has it.
        error: String,
    },
    /// A function failed verification.
    #[error("{0}")]
    Code(#[from] VerifyError),
    /// The program uses a built-in that this binary does not have.
    #[error("the program uses the built-in `{0}`, which this version does not support")]
    UnknownBuiltIn(String),
    /// The program has no workers, or a worker's name is empty or duplicated.
    #[error("a program needs at least one worker, and worker names must be unique and not empty")]
    Names,
}

impl Program {
    /// Verifies a program and computes its hash.
    pub fn new(mut content: Content, limits: &Limits) -> Result<Program, ProgramError> {
        js::bytecode::verify::verify(&mut content.code)?;
        let bytes = match compression::compress_if_large(encode(&content)?) {
            Some(bytes) => bytes,
            None => encode_deflated(&mut content)?,
        };
        Program::checked(content, &bytes, limits)
    }

    fn checked(
        mut content: Content,
        bytes: &[u8],
        limits: &Limits,
    ) -> Result<Program, ProgramError> {
        if bytes.len() as u64 > limits.program_bytes {
            return Err(ProgramError::TooLarge(Limit::ProgramBytes.message(limits)));
        }
        let count = content.workers.len();
        let mut names: Vec<&str> = content
            .workers
            .iter()
            .map(|worker| worker.name.as_str())
            .collect();
        names.sort_unstable();
        names.dedup();
        if count == 0 || names.len() != count || names.contains(&"") {
            return Err(ProgramError::Names);
        }
        for worker in &mut content.workers {
            let checked = verify::verify(&worker.code, count);
            worker.layout = checked.map_err(|error| ProgramError::Control {
                worker: worker.name.clone(),
                error: error.to_string(),
            })?;
        }
        for worker in &content.workers {
            if let Some(schedule) = &worker.options.schedule {
                schedule
                    .check()
                    .map_err(|error| ProgramError::Malformed(error.to_string()))?;
            }
        }
        if content.code.sources.is_empty() || content.code.functions.is_empty() {
            return Err(ProgramError::Malformed(
                "it has no sources or no functions".to_owned(),
            ));
        }
        js::bytecode::verify::verify(&mut content.code)?;
        content.code.link().map_err(ProgramError::UnknownBuiltIn)?;
        if content
            .code
            .standard
            .as_ref()
            .is_some_and(|standard| standard.base.is_empty())
        {
            return Err(ProgramError::Malformed("it has no base".to_owned()));
        }
        content.code.link_base().map_err(|error| {
            ProgramError::Malformed(format!(
                "its base is invalid or uses a built-in that this version does not have: {error}"
            ))
        })?;
        for constant in content.workers.iter().flat_map(constants) {
            js::bytecode::verify::verify_data(&content.code, constant)?;
        }
        Ok(Program {
            content,
            hash: ProgramHash(*blake3::hash(bytes).as_bytes()),
            compressed: compression::is_compressed(bytes).then(|| Bytes::copy_from_slice(bytes)),
            pool: MemoryPool::default(),
            with_statements: OnceLock::new(),
            encoding: OnceLock::new(),
            interfaces: OnceLock::new(),
        })
    }

    /// Returns a copy that reports each statement to its host, and otherwise behaves and costs the same.
    pub(crate) fn with_statements(&self) -> &Program {
        self.with_statements.get_or_init(|| {
            let mut content = self.content.clone();
            content.code.link_statements();
            Box::new(Program {
                content,
                hash: self.hash,
                compressed: self.compressed.clone(),
                pool: MemoryPool::default(),
                with_statements: OnceLock::new(),
                encoding: OnceLock::new(),
                interfaces: OnceLock::new(),
            })
        })
    }

    /// Returns a copy whose own code reports to an observer, and otherwise behaves the same.
    #[must_use]
    pub fn observed_by(&self, observer: &Arc<js::observation::Observer>) -> Program {
        let mut program = self.clone();
        program.content.code.link_observer(Arc::clone(observer));
        program
    }

    /// Returns a copy that takes none of the interpreter's shortcuts, and must behave and cost the same. For tests.
    #[cfg(debug_assertions)]
    #[must_use]
    pub fn without_shortcuts(&self) -> Program {
        let mut program = self.clone();
        program.content.code.disable_shortcuts();
        program
    }

    /// Returns whether the program uses standard JavaScript, which needs semantics version 4.
    pub fn is_standard(&self) -> bool {
        self.content.code.standard.is_some()
    }

    /// Returns whether the program has format 7, which needs semantics version 6.
    pub fn is_deflated(&self) -> bool {
        let version = self.compressed.as_ref().and_then(|bytes| bytes.first());
        version == Some(&DEFLATED_PROGRAM_VERSION)
    }

    /// Returns whether one of the program's workers is a workflow: a run that only a start begins, and that ends.
    pub fn is_workflow(&self, worker: &WorkerDefinition) -> bool {
        self.rules().has_workflows() && !worker.options.daemon && !worker.is_tree()
    }

    /// Returns the rules under which the program was compiled.
    pub fn rules(&self) -> Rules {
        let standard = self.content.code.standard.as_ref();
        standard.map_or(Rules::default(), |standard| standard.rules)
    }

    /// Returns the rules that one worker follows.
    pub fn rules_of(&self, worker: &str) -> Rules {
        match self.worker(worker) {
            Some(worker) if worker.is_tree() => self.rules().of_trees(),
            _ => self.rules(),
        }
    }

    /// Returns whether the program has the runtime of workflows and also a command tree, which needs semantics version 8.
    pub fn is_mixed(&self) -> bool {
        self.rules().has_workflows() && self.workers().any(WorkerDefinition::is_tree)
    }

    /// Returns whether the program is deployed as one of workflows and actors, and not only of command trees.
    pub fn has_workflows(&self) -> bool {
        self.rules().has_workflows()
            && (!self.is_mixed() || self.workers().any(WorkerDefinition::is_async))
    }

    /// Returns the program's hash.
    pub fn hash(&self) -> ProgramHash {
        self.hash
    }

    /// Encodes the program as a version byte followed by the content.
    pub fn encode(&self) -> Vec<u8> {
        match &self.compressed {
            Some(bytes) => bytes.to_vec(),
            None => encode(&self.content).expect("a verified program is encodable"),
        }
    }

    /// Like `encode`, but keeps the result. Tests install the same program in many sandboxes.
    pub fn cached_encoding(&self) -> Bytes {
        self.encoding.get_or_init(|| self.encode().into()).clone()
    }

    /// Decodes and verifies a program.
    pub fn decode(bytes: &[u8], limits: &Limits) -> Result<Program, ProgramError> {
        if bytes.len() as u64 > limits.program_bytes {
            return Err(ProgramError::TooLarge(Limit::ProgramBytes.message(limits)));
        }
        let plain = compression::expand(bytes)?;
        let Some((version, content)) = plain.split_first() else {
            return Err(ProgramError::Malformed("the input is empty".to_owned()));
        };
        if !matches!(*version, PROGRAM_VERSION..=RULES_PROGRAM_VERSION) {
            return Err(ProgramError::Version { found: *version });
        }
        let decoded = postcard::take_from_bytes::<Content>(content);
        let malformed = |error: postcard::Error| ProgramError::Malformed(error.to_string());
        let (mut content, mut rest) = decoded.map_err(malformed)?;
        if bytes.first() == Some(&DEFLATED_PROGRAM_VERSION) {
            compression::make_spans_absolute(&mut content.code);
        }
        if *version >= STANDARD_PROGRAM_VERSION {
            let mut standard: Standard;
            (standard, rest) = postcard::take_from_bytes(rest).map_err(malformed)?;
            if *version == RULES_PROGRAM_VERSION {
                (standard.rules, rest) = postcard::take_from_bytes(rest).map_err(malformed)?;
            }
            content.code.standard = Some(Box::new(standard));
        }
        if !rest.is_empty() {
            return Err(ProgramError::Malformed(
                "unexpected trailing bytes".to_owned(),
            ));
        }
        Program::checked(content, bytes, limits)
    }

    /// Iterates over the workers in declaration order.
    pub fn workers(&self) -> impl Iterator<Item = &WorkerDefinition> {
        self.content.workers.iter()
    }

    /// Returns the worker with a name, which can be any of the names of a renamed worker.
    pub fn worker(&self, name: &str) -> Option<&WorkerDefinition> {
        let is_later = |worker: &&WorkerDefinition| {
            let later = worker.later_names().unwrap_or_default();
            later.iter().any(|it| it == name)
        };
        let stored = self.workers().find(|worker| worker.name == name);
        stored.or_else(|| self.workers().find(is_later))
    }

    pub(crate) fn definition(&self, index: WorkerIndex) -> Option<&WorkerDefinition> {
        self.content.workers.get(index.0 as usize)
    }

    pub(crate) fn index_of(&self, name: &str) -> Option<WorkerIndex> {
        self.content
            .workers
            .iter()
            .position(|worker| worker.name == name)
            .map(|index| WorkerIndex(index as u32))
    }

    /// Returns the source position of a worker's instruction as `FILE:LINE`.
    pub(crate) fn line_of(&self, worker: &WorkerDefinition, instruction: u32) -> String {
        let span = worker.code.spans.get(instruction as usize);
        let location = span.and_then(|span| self.sources().locate(span.start));
        location.map_or_else(String::new, |(source, position)| {
            format!("{}:{}", source.name, position.line)
        })
    }

    /// Returns whether an instruction may send to a service: its target is an external name or a computed address.
    pub(crate) fn may_call_service(
        &self,
        worker: &WorkerDefinition,
        instruction: &Instruction,
    ) -> bool {
        let (Instruction::ActorSend { target, .. } | Instruction::ActorCall { target, .. }) =
            instruction
        else {
            return false;
        };
        match worker.code.operands.get(target.0 as usize) {
            Some(Operand::Value(Data::Address(to))) => {
                to.key.is_none() && self.worker(&to.name).is_none()
            }
            Some(
                Operand::Myself
                | Operand::Outbox
                | Operand::Child(_)
                | Operand::Sender(_)
                | Operand::Keyed { .. }
                | Operand::Limiter,
            ) => false,
            _ => true,
        }
    }

    /// Returns whether a worker has an undo, or awaits the result of a child that may have one.
    pub(crate) fn may_undo(&self, name: &str) -> bool {
        let mut workers: Vec<WorkerIndex> = self.index_of(name).into_iter().collect();
        let mut next = 0;
        while let Some(worker) = workers.get(next).and_then(|index| self.definition(*index)) {
            for instruction in &worker.code.instructions {
                match instruction {
                    Instruction::UndoRecord { .. } => return true,
                    // Its children are not known, so any saga of the program may be one of theirs.
                    Instruction::RunTasks { .. } => {
                        return self.rules().imports_api()
                            || self.code().ambients.iter().any(|name| *name == *"saga");
                    }
                    Instruction::ActorRun { worker, .. } if !workers.contains(worker) => {
                        workers.push(*worker);
                    }
                    _ => {}
                }
            }
            next += 1;
        }
        false
    }

    /// Iterates over the names outside this program that its workers send to, in order of first use.
    pub fn names_used(&self) -> impl Iterator<Item = &str> {
        self.content.names_used.iter().map(String::as_str)
    }

    /// Returns the program's entry module.
    pub fn source(&self) -> &Source {
        let entry = self.sources().iter().next();
        entry.expect("verified code has a source")
    }

    /// Returns all source files, the entry module first.
    pub fn sources(&self) -> &Sources {
        &self.content.code.sources
    }

    /// Iterates over the script's own files, the entry module first.
    pub fn own_sources(&self) -> impl Iterator<Item = &Source> {
        self.sources().iter().filter(|source| source.is_own())
    }

    /// Returns the program's compiled JavaScript functions.
    pub fn code(&self) -> &Code {
        &self.content.code
    }
}

fn encode(content: &Content) -> Result<Vec<u8>, ProgramError> {
    let encoded = match &content.code.standard {
        Some(standard) if standard.rules != Rules::default() => postcard::to_extend(
            &(content, standard, standard.rules),
            vec![RULES_PROGRAM_VERSION],
        ),
        Some(standard) => postcard::to_extend(&(content, standard), vec![STANDARD_PROGRAM_VERSION]),
        None => postcard::to_extend(content, vec![PROGRAM_VERSION]),
    };
    encoded.map_err(|error| ProgramError::Malformed(error.to_string()))
}

fn encode_deflated(content: &mut Content) -> Result<Vec<u8>, ProgramError> {
    compression::make_spans_relative(&mut content.code);
    let plain = encode(content);
    compression::make_spans_absolute(&mut content.code);
    compression::deflate(&plain?)
}

/// Iterates over the constants and functions in a worker's control code and options.
fn constants(worker: &WorkerDefinition) -> impl Iterator<Item = &Data> {
    let operands = worker
        .code
        .operands
        .iter()
        .filter_map(|operand| match operand {
            Operand::Value(data) => Some(data),
            Operand::Read { selector, .. } => Some(selector),
            Operand::Compute { combiner, .. } => Some(combiner),
            _ => None,
        });
    operands.chain(worker.options.key.as_ref())
}

impl WorkerDefinition {
    /// Returns whether the worker is an async function or a class.
    pub fn is_async(&self) -> bool {
        let mut instructions = self.code.instructions.iter();
        instructions.any(|instruction| matches!(instruction, Instruction::RunTasks { .. }))
    }

    /// Returns whether the worker is a command tree, and not a reactive function.
    pub fn is_tree(&self) -> bool {
        !self.options.reactive && !self.is_async()
    }

    /// Returns the rules that a command tree or reactive function follows, unless an earlier release has compiled it.
    pub fn tree_rules(&self, semantics: Semantics) -> Option<&TreeRules> {
        (self.layout.rules.as_ref()).filter(|_| semantics.follows_tree_rules())
    }

    /// Returns whether the worker stops at a value that JSON would replace with `null`, and at a timestamp given as a duration.
    pub fn is_strict(&self, semantics: Semantics) -> bool {
        self.layout.is_strict && semantics.runs_strict_workers()
    }

    /// Returns whether the worker is a daemon by its form: a run for each message would start from an empty state each
    /// time, and never end.
    pub fn accumulates(&self) -> bool {
        self.layout.accumulates && self.options.idle_ms.is_none() && !self.has_limit()
    }

    /// Returns whether its runs wait for a slot under the option `limit`.
    pub fn has_limit(&self) -> bool {
        self.code.operands.contains(&Operand::Limiter)
    }

    /// Returns the handlers and options of a class worker.
    pub fn class(&self) -> Option<&ClassOptions> {
        let mut instructions = self.code.instructions.iter();
        instructions.find_map(|instruction| match instruction {
            Instruction::RunTasks { class, .. } => class.as_deref(),
            _ => None,
        })
    }
}

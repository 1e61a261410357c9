//! The build stage: evaluates a compiled module once and turns its workers into a program.
//!
//! Misuse of commands, refs and handles is reported here, with a source location and a suggested fix.

mod arguments;
mod async_checks;
mod build_errors;
mod commands;
mod errors;
mod examples;
mod expand;
mod host;
mod misuse;
mod names;
mod object_model;
mod options;
mod pruning;
mod randomness;
mod runtime_functions;
mod secrets;
mod spans;
mod tables;
mod timers;
mod workers;

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};

use vm::bytecode::standard::FileOrigin;
use vm::codes;
use vm::commands::rules::TreeRules;
use vm::data::Data;
use vm::data::value::Value;
use vm::error::{Trap, TrapData, TrapKind};
use vm::limits::{BuildLimits, Limits};
use vm::machine::Machine;
use vm::machine::freeze::Purpose;
use vm::machine::memory::Memory;
use vm::program::{Content, Program, ProgramError, WorkerDefinition};
use vm::source::diagnostic::{Diagnostic, Severity};
use vm::source::{Lookup, Source, Sources, Span};

use crate::fixes;
use crate::functions::{Module, compile_graph};
use crate::lints::{self, ignores};
use crate::modules::{Files, Graph, PackageSizes, Project, Rejected, with_relative_names};
use crate::portability;
use crate::trees::lowering::{LowerError, lower};
use crate::trees::{Command, CommandKind, FunctionId};
use build_errors::BuildErrors;
use expand::Expander;
use randomness::Randomness;
use tables::{FunctionSpec, Tables, WorkerSpec};

/// How much larger a program with packages may be. It must still fit in one log entry.
pub const PACKAGE_PROGRAM_FACTOR: u64 = 2;

/// A compiled program and its lints.
#[derive(Clone, Debug)]
pub struct Compiled {
    /// The program.
    pub program: Program,
    /// The lints, in file order.
    pub lints: Vec<Diagnostic>,
    /// The program's files, named by the paths that they were read from.
    pub sources: Sources,
    /// The project of the entry file.
    pub project: Option<Project>,
    /// The names of the secrets that the scripts pass to `matchesSecret`.
    pub compared_secrets: BTreeSet<String>,
}

/// The build stage of one module.
struct Stage<'s, 'p> {
    sources: &'s Sources,
    tables: RefCell<Tables<'p>>,
    lints: RefCell<Vec<Diagnostic>>,
    /// Errors that the build has recovered from.
    errors: RefCell<BuildErrors>,
    /// Set once the module has been evaluated. No workers can be added after that.
    sealed: Cell<bool>,
    is_standard: bool,
    has_trees: bool,
    /// The workers of a standard program, once they have their names.
    outlines: RefCell<Vec<lints::tasks::Worker>>,
    randomness: &'s Randomness,
}

impl<'s, 'p> Stage<'s, 'p> {
    fn new(
        graph: &Graph,
        code: &'s vm::bytecode::Code,
        randomness: &'s Randomness,
    ) -> Stage<'s, 'p> {
        Stage {
            sources: &code.sources,
            is_standard: code.standard.is_some(),
            has_trees: graph.api_use().has_trees(),
            tables: RefCell::new(Tables::default()),
            lints: RefCell::new(Vec::new()),
            errors: RefCell::new(BuildErrors::default()),
            sealed: Cell::new(false),
            outlines: RefCell::default(),
            randomness,
        }
    }

    fn add_lint(&self, lint: Diagnostic) {
        self.lints.borrow_mut().push(lint);
    }

    /// Records a validation error so that the build can continue. Returns traps that abort the build.
    fn record_error(&self, trap: Trap) -> Result<(), Trap> {
        let data = *trap.0;
        match data.kind {
            TrapKind::Rejected(diagnostic) => {
                let kept = self.errors.borrow_mut().record(diagnostic);
                kept.map_err(|diagnostic| Trap::rejected(*diagnostic))
            }
            kind => Err(Trap(Box::new(TrapData { kind, ..data }))),
        }
    }

    fn text(&self, span: Span) -> &'s str {
        self.sources.slice(span)
    }
}

/// Returns the source span of the VM's current instruction.
fn current_span<'p>(machine: &Machine<'p>) -> Span {
    if let Some(focus) = machine.focus {
        return focus;
    }
    let frames = machine.call_sites();
    // The API calls the build stage on behalf of the script.
    let is_outside_api = |(function, _): &&(vm::data::FunctionIndex, u32)| {
        let file = machine
            .code
            .sources
            .file_at(machine.code.function(*function).span.start);
        !file.is_some_and(|(source, _)| source.name.starts_with("troupe:api/"))
    };
    let Some((function, instruction)) = frames.iter().find(is_outside_api) else {
        return Span::default();
    };
    machine.code.function(*function).span_of(*instruction)
}

/// Compiles a single file that imports no other files. No worker is run. Errors are returned in source order.
pub fn compile(source: &Source, limits: &BuildLimits) -> Result<Compiled, Vec<Diagnostic>> {
    let alone = BTreeMap::from([(source.name.clone(), source.text.clone())]);
    let result = compile_files(&source.name, &alone, limits);
    result.map_err(|rejected| rejected.diagnostics)
}

/// Compiles a file and its imports into one program that exports the entry file's workers. File names in the program
/// are relative to the files' common directory.
///
/// # Errors
/// Returns the diagnostics in file order, with the files that they refer to.
pub fn compile_files(
    entry: &str,
    files: &dyn Files,
    limits: &BuildLimits,
) -> Result<Compiled, Box<Rejected>> {
    compile_once(entry, files, limits, false).or_else(|rejected| {
        if rejected.diagnostics.iter().any(timers::needs_runtime) {
            compile_once(entry, files, limits, true)
        } else {
            Err(rejected)
        }
    })
}

fn compile_once(
    entry: &str,
    files: &dyn Files,
    limits: &BuildLimits,
    has_module_timers: bool,
) -> Result<Compiled, Box<Rejected>> {
    let (mut graph, mut import_errors) = Graph::load(entry, files, limits)?;
    // A script that the restricted object model can run keeps using it, and with it its hash and instruction counts.
    let restricted = (!graph.needs_standard).then(|| {
        compile_graph(
            &graph,
            import_errors.clone(),
            &names::ScriptApi(crate::syntax::TREE_NAMES),
            limits,
            false,
        )
    });
    let mut limits = limits.clone();
    let restricted =
        restricted.filter(|it| it.is_ok() && !object_model::needs_standard(&graph.sources));
    let module = restricted.unwrap_or_else(|| {
        import_errors.extend(crate::runtime::add_to(&mut graph, &limits));
        if has_module_timers {
            import_errors.extend(crate::runtime::add_module_timers(&mut graph, &limits));
        }
        if graph
            .kinds
            .iter()
            .any(|kind| kind.origin == FileOrigin::Package)
        {
            limits = limits.for_packages();
            limits.program_bytes *= PACKAGE_PROGRAM_FACTOR;
        }
        crate::variables::add_to(&mut graph);
        crate::hosts::add_to(&mut graph);
        compile_graph(
            &graph,
            import_errors,
            &names::ScriptApi::of(graph.api_use()),
            &limits,
            true,
        )
    });
    module
        .and_then(|module| build(&graph, module, &limits))
        .map_err(|mut diagnostics| {
            portability::explain_errors(&mut diagnostics, &graph, &limits);
            fixes::attach(&mut diagnostics, &graph.sources);
            Box::new(Rejected {
                sources: graph.sources.clone(),
                diagnostics,
            })
        })
}

fn build(
    graph: &Graph,
    mut module: Module,
    limits: &BuildLimits,
) -> Result<Compiled, Vec<Diagnostic>> {
    let sources = module.code.sources.clone();
    if module.code.standard.is_some() {
        // The stack of an error that is created at deploy time becomes part of the base, and so of the hash.
        module.code.sources = with_relative_names(module.code.sources);
    }
    let (memory, randomness) = (Memory::default(), Randomness::default());
    let stage = Stage::new(graph, &module.code, &randomness);
    let evaluated = evaluate(graph, &module, &stage, limits, &memory);
    let (built, names_used) = async_checks::check(graph, &module, &stage, evaluated)?;
    let mut lints = stage.lints.take();
    lints.extend(unused_commands(&stage.tables.borrow()));
    lints.extend(portability_lints(
        graph,
        &module,
        &built,
        &randomness,
        limits,
    ));
    lints.extend(module.lints);
    let mut workers = built.workers;
    lints = ignores::apply(lints, &module.ignores, &module.code.sources);
    lints.sort_by_key(|lint| lint.span);
    lints.dedup();
    fixes::attach(&mut lints, &module.code.sources);
    crate::lints::refuse_wrong_results(&lints)?;
    let own: Vec<&str> = workers.iter().map(|worker| worker.name.as_str()).collect();
    let names_used = names_used
        .into_iter()
        .filter(|name| !own.contains(&name.as_str()))
        .collect();
    let mut code = module.code;
    code.cells = built.cells;
    code.sources = with_relative_names(code.sources);
    if let Some(deployed) = built.deployed {
        deployed.store(&mut code, &mut workers);
    }
    let content = Content {
        code,
        workers,
        names_used,
    };
    let program = encode(content, limits).map_err(|error| vec![*error])?;
    Ok(Compiled {
        program,
        lints,
        sources,
        project: graph.project.clone(),
        compared_secrets: module.facts.hashed_secrets.compared(&graph.variables),
    })
}

/// Verifies and encodes a program. If it is too large, the error names its largest packages.
fn encode(content: Content, limits: &BuildLimits) -> Result<Program, Box<Diagnostic>> {
    let entry = content.code.sources.iter().next();
    let everything = Span::new(0, entry.map_or(0, |entry| entry.text.len()) as u32);
    let error = |message: String| Diagnostic::error(codes::LIMIT_PROGRAM, everything, message);
    let sizes = PackageSizes::of(&content.code.sources);
    let program_limits = Limits {
        program_bytes: limits.program_bytes,
        ..Limits::default()
    };
    Err(Box::new(match Program::new(content, &program_limits) {
        Ok(program) => return Ok(program),
        Err(reason @ ProgramError::TooLarge(_)) => sizes.explain(error(reason.to_string())),
        Err(other) => error(other.to_string()),
    }))
}

/// The result of an evaluation.
struct Built {
    workers: Vec<WorkerDefinition>,
    cells: Vec<Data>,
    deployed: Option<pruning::Deployed>,
}

/// Returns the lints about differences from Node.js.
fn portability_lints(
    graph: &Graph,
    module: &Module,
    built: &Built,
    randomness: &Randomness,
    limits: &BuildLimits,
) -> Vec<Diagnostic> {
    let mut program = portability::Program::new(graph, module.facts.imports(), limits);
    let workers = built.workers.iter().map(|worker| worker.name.as_str());
    program.set_names(&module.names_used, workers.collect());
    if let Some(deployed) = &built.deployed {
        program.set_reachable(&module.code, &deployed.is_used);
    }
    let mut lints = module.facts.check(&program);
    if randomness.needs_check(&program) {
        let repeat = |randomness: &Randomness| {
            let memory = Memory::default();
            let stage = Stage::new(graph, &module.code, randomness);
            evaluate(graph, module, &stage, limits, &memory).ok()
        };
        lints.extend(randomness::check(module, &program, built, repeat).unwrap_or_default());
    }
    lints
}

/// Evaluates the module, expands its workers, and freezes the values that their functions captured. Independent errors
/// are all reported.
fn evaluate<'p>(
    graph: &Graph,
    module: &'p Module,
    stage: &'p Stage<'_, 'p>,
    limits: &'p BuildLimits,
    memory: &'p Memory,
) -> Result<Built, BuildErrors> {
    let mut machine = Machine::new(&module.code, stage, &limits.run, memory);
    machine.state.parses_all_dates = true;
    let expanded = expand_all(&mut machine, module, stage, limits);
    let (specs, trees) = expanded.map_err(|last| stage.errors.take().and(*last))?;
    let mut errors = stage.errors.take();
    if errors.is_empty() {
        let found = lint_trees(&machine, stage, &specs, &trees);
        let is_lint = |found: &Diagnostic| found.severity == Severity::Warning;
        let (lints, failures): (Vec<_>, Vec<_>) = found.into_iter().partition(is_lint);
        stage.lints.borrow_mut().extend(lints);
        failures.into_iter().for_each(|error| errors.add(error));
    }
    let reactive = specs.iter().find(|spec| spec.options.reactive);
    if let Some(error) = reactive.and_then(|spec| graph.api_use().check_reactive(spec.span)) {
        errors.add(error);
    }
    let functions = freeze_functions(&mut machine, stage, &mut errors);
    // Trees refer to functions by index, so lowering needs all of them.
    if !errors.is_empty() {
        return Err(errors);
    }
    let mut workers = Vec::with_capacity(specs.len());
    let has_trees = specs.iter().any(|spec| spec.tasks.is_none());
    let rules = has_trees.then(|| secrets::of_program(graph, stage.sources));
    for (spec, tree) in specs.into_iter().zip(&trees) {
        let rules = rules.clone().filter(|_| spec.tasks.is_none());
        let rules = rules.map(|rules| TreeRules {
            preserves_values: spec.options.reactive && graph.api_use().has_reactive_workflows(),
            ..rules
        });
        match define(stage, spec, tree, &functions, rules) {
            Ok(worker) => workers.push(worker),
            Err(error) => errors.add(*error),
        }
    }
    if errors.is_empty() {
        let deployed = machine
            .is_standard()
            .then(|| pruning::Deployed::of(&mut machine, &graph.optional_globals));
        Ok(Built {
            workers,
            cells: machine.take_cells(),
            deployed,
        })
    } else {
        Err(errors)
    }
}

/// Returns the source span of a script function.
fn function_span<'p>(machine: &Machine<'p>, function: &Value<'p>) -> Option<Span> {
    Some(
        machine
            .code
            .function(machine.function_index(function)?)
            .span,
    )
}

/// Runs the lints on the trees of all workers.
fn lint_trees<'p>(
    machine: &Machine<'p>,
    stage: &Stage<'_, 'p>,
    specs: &[WorkerSpec<'p>],
    trees: &[Command],
) -> Vec<Diagnostic> {
    let tables = stage.tables.borrow();
    let functions = tables.functions.iter();
    let functions = functions.map(|function| function_span(machine, &function.value));
    let workers = specs
        .iter()
        .zip(trees)
        .filter(|(spec, _)| spec.tasks.is_none())
        .map(|(spec, tree)| lints::Worker {
            name: &spec.name,
            options: &spec.options,
            keyed: spec.key.is_some(),
            has_explicit_reuse: spec.has_explicit_reuse,
            queried: !spec.prologue.queries.is_empty(),
            labelled: spec.prologue.labels.is_some(),
            limit: spec.prologue.limit.as_ref().map(|(_, rule)| rule),
            span: spec.span,
            tree,
        });
    lints::check(&lints::Trees {
        workers: workers.collect(),
        functions: functions.collect(),
        sources: stage.sources,
    })
}

type Trees<'p> = (Vec<WorkerSpec<'p>>, Vec<Command>);

/// Evaluates the module and returns its workers with their trees.
fn expand_all<'p>(
    machine: &mut Machine<'p>,
    module: &Module,
    stage: &Stage<'_, 'p>,
    limits: &BuildLimits,
) -> Result<Trees<'p>, Box<Diagnostic>> {
    let exports = workers::evaluate_module(machine, module)?;
    workers::name_workers(stage, module, &exports)?;
    stage.sealed.set(true);
    let specs = stage.tables.borrow().workers.clone();
    async_checks::outline_workers(machine, stage, &specs);
    let mut expander = Expander::new(stage, machine, limits);
    let mut trees = Vec::with_capacity(specs.len());
    for spec in &specs {
        if let Some(kind) = spec
            .computes
            .map(|function| CommandKind::React { function })
            .or(spec.tasks.clone().map(CommandKind::Tasks))
        {
            let span = spec.span;
            trees.push(Command { kind, span });
            continue;
        }
        let arguments = workers::factory_arguments(&mut expander)?;
        trees.push(expander.worker(spec, &arguments)?);
    }
    Ok((specs, trees))
}

/// Converts the functions that workers will call to immutable data, with the final values of their captured variables.
fn freeze_functions<'p>(
    machine: &mut Machine<'p>,
    stage: &Stage<'_, 'p>,
    errors: &mut BuildErrors,
) -> Vec<Data> {
    let (pending, reactive): (Vec<FunctionSpec<'p>>, Vec<FunctionId>) = {
        let tables = stage.tables.borrow();

        let reactive = tables.workers.iter().filter_map(|worker| worker.computes);
        (tables.functions.clone(), reactive.collect())
    };
    let mut frozen = Vec::with_capacity(pending.len());
    for (at, function) in pending.into_iter().enumerate() {
        let reactive = reactive.contains(&FunctionId(at as u32));
        match freeze_function(machine, &function, reactive) {
            Ok(function) => frozen.push(function),
            Err(error) => {
                let is_last = build_errors::is_fatal(&error);
                errors.add(*error);
                if is_last {
                    break;
                }
            }
        }
    }
    frozen
}

fn freeze_function<'p>(
    machine: &mut Machine<'p>,
    FunctionSpec {
        value,
        span,
        is_body,
    }: &FunctionSpec<'p>,
    reactive: bool,
) -> Result<Data, Box<Diagnostic>> {
    let checked = if *is_body {
        Ok(())
    } else {
        runtime_functions::check(machine, value, reactive)?;
        runtime_functions::check_captures(machine, value)
    };
    checked
        .and_then(|()| machine.freeze(value, Purpose::Capture))
        .map_err(|trap| {
            let mut diagnostic = errors::diagnostic(machine, trap);
            if diagnostic.span == Span::default() {
                diagnostic.span = *span;
            }
            Box::new(diagnostic)
        })
}

fn define<'p>(
    stage: &Stage<'_, 'p>,
    spec: WorkerSpec,
    tree: &Command,
    functions: &[Data],
    rules: Option<TreeRules>,
) -> Result<WorkerDefinition, Box<Diagnostic>> {
    let lowered = lower((tree, &spec.prologue), functions, spec.span);
    let lowered = lowered.map_err(|error| Box::new(lowering_diagnostic(stage, &error)))?;
    let mut code = lowered.code;
    if let Some(mut rules) = rules {
        rules.discarding_waits = lowered.discarding_waits;
        secrets::add_constants(&mut rules, &code);
        rules.record_in(&mut code.operands);
    } else {
        vm::commands::rules::record_strictness(&mut code.operands);
    }
    let mut options = spec.options;
    options.key = spec
        .key
        .and_then(|key| functions.get(key.0 as usize).cloned());
    Ok(WorkerDefinition {
        name: spec.name,
        options,
        exported: spec.exported,
        span: spec.span,
        code,
        layout: vm::commands::code::Layout::default(),
    })
}

fn lowering_diagnostic<'p>(stage: &Stage<'_, 'p>, error: &LowerError) -> Diagnostic {
    let (span, message) = match error {
        LowerError::HandleOutside { span, .. } => {
            (*span, "a handle is used outside the block that declares it")
        }
        LowerError::LabelOutside { span, .. } => (
            *span,
            "cannot jump to a sequence or loop that does not enclose this command",
        ),
        LowerError::SagaOutside { span } => {
            let message = "`compensate` is used outside a saga";
            return Diagnostic::error(codes::OUTSIDE_BLOCK, *span, message)
                .with_hint("wrap it in `saga`; inside an undo, it needs its own saga");
        }
        LowerError::LeavesUndo { span } => {
            let message = "an undo cannot jump to an enclosing sequence or loop";
            return Diagnostic::error(codes::OUTSIDE_BLOCK, *span, message).with_hint(
                "an undo runs after its saga has failed; to exit it early, use `done()` of a sequence inside the \
                 undo",
            );
        }
    };
    let hint = if stage.text(span).is_empty() {
        "move the command into the block"
    } else {
        "move the command into the function that receives the handle or the loop"
    };
    Diagnostic::error(codes::OUTSIDE_BLOCK, span, message).with_hint(hint)
}

/// Returns a warning for each command that the script creates but that no worker runs.
fn unused_commands<'p>(tables: &Tables<'p>) -> Vec<Diagnostic> {
    let mut spans: Vec<(Span, bool)> = tables
        .commands
        .iter()
        .map(|command| (command.span, command.used))
        .collect();
    spans.sort_unstable();
    let mut unused = Vec::new();
    for group in spans.chunk_by(|left, right| left.0 == right.0) {
        if group.iter().all(|(_, used)| !used) {
            let lint = Diagnostic::lint(
                codes::COMMAND_UNUSED,
                group[0].0,
                "this command is created but never used",
            )
            .with_hint("return it, or put it into a sequence");
            unused.push(lint);
        }
    }
    unused
}

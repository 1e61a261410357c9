//! Compiles the files of a program to bytecode. The build stage then runs function 0, the module body.
//!
//! Compilation never panics and reports multiple errors in one pass. Unsupported syntax is rejected and TypeScript
//! types are erased. A program is rejected if a table index does not fit its instruction. Every instruction maps to a
//! source span.

pub(crate) mod api_hints;
mod assignments;
mod calls;
mod closures;
mod enums;
mod environment;
mod exports;
mod expressions;
mod globals;
mod imports;
mod jumps;
mod linker;
mod linking;
mod literals;
mod loops;
mod members;
mod modules;
mod names;
mod operators;
mod package_globals;
mod parse;
mod patterns;
mod scopes;
mod secret_uses;
mod standard;
mod statements;
mod switches;
mod tries;
mod unsupported;
mod uses;
mod variables;

use std::collections::BTreeMap;

use oxc_ast::ast::Program;
use oxc_semantic::{ScopeId, SymbolId};
use vm::bytecode::{Code, Function, Instruction};
use vm::codes;
use vm::data::Data;
use vm::limits::{BuildLimit, BuildLimits};
use vm::source::diagnostic::Diagnostic;
use vm::source::{Source, Span};
use vm::text::Text;

use crate::modules::{ClassSettings, FileKind, Files, Graph};
use exports::{Binding, Exports};
use jumps::Context;
use linker::Linker;
use standard::{Lexical, LinkedArgument};
use variables::Variables;
use vm::bytecode::standard::{Details, FileOrigin};

/// Resolves free identifiers other than JavaScript globals, capitalized worker names and `…Handle` shorthands.
pub trait Names {
    /// Returns whether `name` is part of the script API (`act`, `sequence`, `send`, …). The VM gets its value from
    /// `Host::ambient` on each read.
    fn is_ambient(&self, name: &str) -> bool;

    /// Returns a hint to show instead of a spelling suggestion if an undeclared name such as `complete` is used.
    fn hint(&self, name: &str) -> Option<String>;

    /// Returns all names of the script API, for spelling suggestions.
    fn all(&self) -> &[&str] {
        &[]
    }
}

/// The compiled files of a program. Function 0 is the module body: it takes no arguments, runs the top-level code, and
/// returns an array of the values of `exports`.
#[derive(Debug)]
pub struct Module {
    /// The linked code.
    pub code: Code,
    /// The entry file's exports, in the order in which the module body returns their values.
    pub exports: Vec<Export>,
    /// Capitalized names used as addresses, each with the span of its first use.
    pub names_used: Vec<(String, Span)>,
    /// Warnings found during compilation.
    pub lints: Vec<Diagnostic>,
    /// Spans of `troupe-ignore` comments.
    pub ignores: Vec<Span>,
    /// What the lints about differences from Node.js need to know.
    pub(crate) facts: crate::portability::Facts,
}

/// A value that the entry file exports.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Export {
    /// How the value is exported.
    pub kind: ExportKind,
    /// The location of the export.
    pub span: Span,
}

/// The form of an export.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ExportKind {
    /// `export const NAME = …`, `export { x as NAME }`
    Named(String),
    /// `export default …`
    Default,
    /// The value of a top-level expression statement, in a module without exports.
    Statement,
}

/// Compiles a single file that imports no other files.
pub fn compile_module(
    source: &Source,
    names: &dyn Names,
    limits: &BuildLimits,
) -> Result<Module, Vec<Diagnostic>> {
    let alone = BTreeMap::from([(source.name.clone(), source.text.clone())]);
    let loaded = Graph::load(&source.name, &alone, limits);
    let (graph, import_errors) = loaded.map_err(|rejected| rejected.diagnostics)?;
    parse::compile(&graph, import_errors, names, limits, false)
}

/// The absence of the script API.
#[derive(Debug)]
pub struct NoNames;

impl Names for NoNames {
    fn is_ambient(&self, _: &str) -> bool {
        false
    }

    fn hint(&self, _: &str) -> Option<String> {
        None
    }
}

/// Compiles a single file without the script API as standard JavaScript.
pub fn compile_standard(
    source: &Source,
    origin: FileOrigin,
    limits: &BuildLimits,
) -> Result<Module, Vec<Diagnostic>> {
    let mut graph = Graph {
        sources: source.clone().into(),
        imports: vec![BTreeMap::new()],
        order: vec![0],
        kinds: vec![FileKind {
            origin,
            ..FileKind::default()
        }],
        ..Graph::default()
    };
    let errors = crate::runtime::add_to(&mut graph, limits);
    parse::compile(&graph, errors, &NoNames, limits, true)
}

/// Compiles a file and its imports by the rules for packages. Without `has_runtime`, it has only the VM's built-ins.
pub fn compile_as_package(
    entry: &str,
    files: &dyn Files,
    limits: &BuildLimits,
    has_runtime: bool,
) -> Result<Module, Vec<Diagnostic>> {
    let (mut graph, mut import_errors) =
        Graph::load(entry, files, limits).map_err(|rejected| rejected.diagnostics)?;
    let own = graph.kinds.len();
    if has_runtime {
        import_errors.extend(crate::runtime::add_to(&mut graph, limits));
    }
    graph.kinds[..own]
        .iter_mut()
        .for_each(|kind| kind.origin = FileOrigin::Package);
    parse::compile(&graph, import_errors, &NoNames, limits, true)
}

/// Compiles the files of a program. `import_errors` are included in the diagnostics.
pub(crate) fn compile_graph(
    graph: &Graph,
    import_errors: Vec<Diagnostic>,
    names: &dyn Names,
    limits: &BuildLimits,
    is_standard: bool,
) -> Result<Module, Vec<Diagnostic>> {
    parse::compile(graph, import_errors, names, limits, is_standard)
}

/// The state of compiling one file.
struct Compiler<'a> {
    names: &'a dyn Names,
    limits: &'a BuildLimits,
    variables: &'a Variables<'a>,
    file: File<'a>,
    /// State shared by all files.
    linker: Linker,
    /// Functions that are being compiled, the innermost last.
    open: Vec<OpenFunction>,
    /// Names imported from `troupe`, by local symbol.
    imports: BTreeMap<SymbolId, String>,
    /// Namespace imports and the files that they refer to.
    namespaces: BTreeMap<SymbolId, usize>,
    exports: Exports,
    /// In a standard program, the top-level variables and the imports of an ES module.
    bindings: BTreeMap<SymbolId, Binding>,
    /// The names of the hidden variables, whose symbols follow those of the source.
    hidden: Vec<String>,
    lexical: Lexical,
    /// The private names of the enclosing classes, outermost first.
    private_names: Vec<(String, SymbolId)>,
    /// The variables `module` and `exports` of a CommonJS module.
    common_js: Option<(SymbolId, SymbolId)>,
    /// The hidden variable that holds the object of each TypeScript namespace or enum, by the scope of its body.
    holders: BTreeMap<ScopeId, SymbolId>,
    linked_arguments: BTreeMap<SymbolId, LinkedArgument>,
    /// The number of classes around the code that is being compiled.
    class_depth: u32,
}

/// The file that is being compiled.
#[derive(Clone, Copy)]
struct File<'a> {
    index: usize,
    source: &'a Source,
    kind: FileKind,
    classes: ClassSettings,
    tree_scope: TreeScope,
    /// The file index for each import specifier.
    imports: &'a BTreeMap<String, usize>,
}

/// The part of a file in which undeclared names have the meaning that command trees give them.
#[derive(Clone, Copy, PartialEq, Eq)]
enum TreeScope {
    Nowhere,
    /// The program also has workflows or actors, in which a missing import must stay an error.
    OutsideAsyncCode,
    Everywhere,
}

/// A function that is being compiled.
struct OpenFunction {
    function: Function,
    scope: ScopeId,
    next_slot: u32,
    /// The slot of each variable, and whether the slot holds a cell (a heap box shared with closures).
    slots: BTreeMap<SymbolId, (u16, bool)>,
    captured: BTreeMap<SymbolId, u16>,
    /// Enclosing loops, labels and `try` blocks, the innermost last.
    contexts: Vec<Context>,
    span: Span,
    /// The index of the latest jump target. Instructions on opposite sides of it must not be merged into one.
    last_jump_target: usize,
    details: Details,
    /// The slot of the coroutine, in an async function or a generator.
    coroutine: Option<u16>,
    /// The `PushHandler` instruction around the body of such a function.
    coroutine_handler: Option<usize>,
    /// The hidden variables of the enclosing function.
    outer: Lexical,
    /// The hidden variable that collects the values of `using` in the innermost block that has any.
    resources: Option<SymbolId>,
    /// The start of the `catch` clause after which the function only cleans up.
    last_catch: Option<u32>,
}

impl OpenFunction {
    fn new(function: Function, scope: ScopeId) -> OpenFunction {
        let span = function.span;
        OpenFunction {
            function,
            scope,
            next_slot: 0,
            slots: BTreeMap::new(),
            captured: BTreeMap::new(),
            contexts: Vec::new(),
            span,
            last_jump_target: 0,
            details: Details::default(),
            coroutine: None,
            coroutine_handler: None,
            outer: Lexical::default(),
            resources: None,
            last_catch: None,
        }
    }
}

impl OpenFunction {
    /// Starts the next file, which cannot see the variables of earlier files.
    fn start_file(&mut self, scope: ScopeId, span: Span) {
        self.scope = scope;
        self.slots.clear();
        self.captured.clear();
        self.span = span;
        self.function.span = span;
    }

    /// Merges `next` with the preceding instructions into one if possible. Never merges across a jump target.
    fn fuse(&mut self, next: Instruction) -> Instruction {
        let instructions = &self.function.instructions;
        let free = instructions.len().saturating_sub(self.last_jump_target);
        let fused = match (instructions.as_slice(), next) {
            ([.., Instruction::GetSlot(slot)], Instruction::GetProperty(key)) if free >= 1 => {
                Some((1, Instruction::GetSlotProperty { slot: *slot, key }))
            }
            ([.., Instruction::Integer(number)], Instruction::Add) if free >= 1 => {
                Some((1, Instruction::AddInteger(*number)))
            }
            (
                [.., Instruction::GetSlot(from), Instruction::Increment],
                Instruction::SetSlot(to),
            ) if *from == to && free >= 2 => Some((2, Instruction::IncrementSlot(to))),
            _ => None,
        };
        let Some((taken, fused)) = fused else {
            return next;
        };
        let kept = instructions.len() - taken;
        self.function.instructions.truncate(kept);
        while self
            .function
            .spans
            .last()
            .is_some_and(|(from, _)| *from as usize >= kept)
        {
            self.function.spans.pop();
        }
        fused
    }
}

impl<'a> Compiler<'a> {
    fn new(
        file: File<'a>,
        names: &'a dyn Names,
        limits: &'a BuildLimits,
        variables: &'a Variables<'a>,
        linker: Linker,
    ) -> Compiler<'a> {
        Compiler {
            names,
            limits,
            variables,
            file,
            linker,
            open: Vec::new(),
            imports: BTreeMap::new(),
            namespaces: BTreeMap::new(),
            exports: Exports::default(),
            bindings: BTreeMap::new(),
            hidden: Vec::new(),
            lexical: Lexical::default(),
            private_names: Vec::new(),
            common_js: None,
            holders: BTreeMap::new(),
            linked_arguments: BTreeMap::new(),
            class_depth: 0,
        }
    }

    /// Compiles the file and appends it to the program.
    fn compile(mut self, program: &Program<'a>) -> Linker {
        self.module(program);
        if !self.is_standard() {
            self.linker.finished.insert(self.file.index, self.exports);
        }
        self.linker
    }

    fn current(&mut self) -> &mut OpenFunction {
        self.open
            .last_mut()
            .expect("code is only compiled inside a function")
    }

    fn report(&mut self, diagnostic: Diagnostic) {
        self.linker.report(diagnostic);
    }

    /// Sets the source span of the following instructions.
    fn set_span(&mut self, span: oxc_span::Span) {
        self.current().span = span.into();
    }

    /// Sets the span for a statement, and records where it starts for the debugger.
    fn begin_statement(&mut self, span: oxc_span::Span) {
        self.set_span(span);
        if self.is_standard() && !self.is_foreign() {
            let start = self.jump_target();
            let statements = &mut self.current().details.statements;
            if statements.last() != Some(&start) {
                statements.push(start);
            }
        }
    }

    fn emit(&mut self, instruction: Instruction) -> usize {
        self.linker.note_variable(instruction);
        self.append(instruction)
    }

    /// Emits an instruction without making the current top-level statement depend on its module variable.
    fn append(&mut self, instruction: Instruction) -> usize {
        self.linker.instructions += 1;
        if self.linker.instructions == self.limits.program_instructions as usize + 1 {
            let message = BuildLimit::ProgramInstructions.message(self.limits);
            let location = self.current().span;
            self.report(Diagnostic::error(codes::LIMIT_PROGRAM, location, message));
        }
        let open = self.current();
        let instruction = open.fuse(instruction);
        let at = open.function.instructions.len();
        if open.function.spans.last().map(|(_, span)| *span) != Some(open.span) {
            let location = open.span;
            open.function.spans.push((at as u32, location));
        }
        open.function.instructions.push(instruction);
        at
    }

    /// Marks the next instruction as a jump target and returns its index.
    fn jump_target(&mut self) -> u32 {
        let open = self.current();
        open.last_jump_target = open.function.instructions.len();
        open.last_jump_target as u32
    }

    /// Emits a jump whose target is set later by `patch_jump`.
    fn jump(&mut self, make: fn(u32) -> Instruction) -> usize {
        self.emit(make(u32::MAX))
    }

    /// Points a jump at the next instruction.
    fn patch_jump(&mut self, jump: usize) {
        let jump_target = self.jump_target();
        if let Some(instruction) = self.current().function.instructions.get_mut(jump) {
            instruction.set_target(jump_target);
        }
    }

    fn patch_jumps(&mut self, jumps: &[usize]) {
        jumps.iter().for_each(|jump| self.patch_jump(*jump));
    }

    fn new_slot(&mut self) -> u16 {
        let open = self.current();
        let slot = open.next_slot;
        open.next_slot += 1;
        open.function.slots = open
            .function
            .slots
            .max(open.next_slot.min(u32::from(u16::MAX)) as u16);
        if open.next_slot == u32::from(u16::MAX) {
            let span = open.function.span;
            self.report(Diagnostic::error(
                codes::LIMIT_PROGRAM,
                span,
                "the function has too many variables",
            ));
        }
        slot as u16
    }

    /// Runs `run` and then frees the slots that it allocated.
    fn with_slots<T>(&mut self, run: impl FnOnce(&mut Self) -> T) -> T {
        let before = self.current().next_slot;
        let result = run(self);
        let open = self.current();
        open.next_slot = before;
        let end = open.function.instructions.len() as u32;
        let inner = open
            .details
            .variables
            .iter_mut()
            .rev()
            .take_while(|variable| u32::from(variable.slot) >= before);
        inner.for_each(|variable| variable.end = variable.end.min(end));
        result
    }

    fn key(&mut self, text: &str) -> u32 {
        self.key_of(Text::from(text))
    }

    fn key_of(&mut self, key: Text) -> u32 {
        self.linker.key(key)
    }

    fn constant(&mut self, data: Data) -> u32 {
        self.linker.constant(data)
    }

    fn emit_text(&mut self, text: Text) {
        let constant = self.constant(Data::Text(text));
        self.emit(Instruction::Constant(constant));
    }

    fn emit_number(&mut self, number: f64) {
        let integer = number as i32;
        if f64::from(integer) == number && (number != 0.0 || number.is_sign_positive()) {
            self.emit(Instruction::Integer(integer));
        } else {
            let constant = self.constant(Data::from(number));
            self.emit(Instruction::Constant(constant));
        }
    }

    fn native(&mut self, name: &str) -> u32 {
        self.linker.native(name)
    }

    fn ambient(&mut self, name: &str) -> u32 {
        self.linker.ambient(name)
    }
}

#[cfg(test)]
mod tests;

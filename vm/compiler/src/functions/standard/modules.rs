//! Compiles the top level of each file of a standard program into the module body (function 0).
//!
//! The body first instantiates the function declarations of all files, as import cycles require, and then runs the
//! files' statements. A CommonJS or JSON file becomes a function that runs when the file is first required.

use oxc_ast::AstKind;
use oxc_ast::ast::{
    Declaration, ExportDefaultDeclarationKind, Expression, Function, ModuleExportName, Program,
    Statement,
};
use oxc_semantic::SymbolFlags;
use oxc_span::{GetSpan, Span};
use vm::bytecode::{Instruction, standard};
use vm::codes;
use vm::source::diagnostic::Diagnostic;

use super::super::exports::{Binding, ambiguous, kind_of};
use super::super::modules::is_export;
use super::super::uses::Uses;
use super::super::{Compiler, Export, ExportKind, TreeScope};
use super::FunctionSpec;
use crate::modules::FileFormat;

/// The module variable that holds the `module` object of a CommonJS or JSON file.
const MODULE: &str = "(module)";
/// The module variable that holds the namespace object of an ES module.
const NAMESPACE: &str = "(namespace)";
/// The module variable that holds `import.meta`.
pub(super) const META: &str = "(meta)";

/// Returns the function that a top-level statement declares.
fn declared_function<'s, 'a>(statement: &'s Statement<'a>) -> Option<&'s Function<'a>> {
    let function = match statement {
        Statement::FunctionDeclaration(function) => function,
        Statement::ExportDeclaration(export)
            if let Declaration::FunctionDeclaration(function) = &export.declaration =>
        {
            function
        }
        Statement::ExportDefaultDeclaration(export)
            if let ExportDefaultDeclarationKind::FunctionDeclaration(function) =
                &export.declaration =>
        {
            function
        }
        _ => return None,
    };
    function.body.as_ref().map(|_| &**function)
}

impl<'a> Compiler<'a> {
    pub(in super::super) fn standard_module(&mut self, program: &Program<'a>) {
        let pending = self.linker.linking.next_declarations.take();
        pending.into_iter().for_each(|jump| self.patch_jump(jump));
        let whole = Span::new(0, self.file.source.text.len() as u32);
        self.begin_unit(whole, "declarations");
        match self.file.kind.format {
            FileFormat::Module => self.module_declarations(program),
            _ => self.required_module(program),
        }
        self.linker.linking.next_declarations = Some(self.jump(Instruction::Jump));
        if self.file.kind.format == FileFormat::Module {
            self.append_statements(|compiler| {
                compiler.disposing(&program.body, |compiler| {
                    compiler.module_statements(program, whole);
                });
            });
        } else if (self.linker.linking.imported_common_js).contains(&self.file.index) {
            self.append_statements(Compiler::require_in_order);
        }
    }

    /// Adds code to the chain that runs after the declarations of all files.
    fn append_statements(&mut self, statements: impl FnOnce(&mut Self)) {
        let (pending, start) = (
            self.linker.linking.next_statements.take(),
            self.jump_target(),
        );
        self.linker.linking.first_statement.get_or_insert(start);
        pending.into_iter().for_each(|jump| self.patch_jump(jump));
        self.keeping_failure(statements);
        self.linker.linking.next_statements =
            (!self.is_entry()).then(|| self.jump(Instruction::Jump));
    }

    /// Runs a CommonJS file before the modules that are imported after it, which may rely on it as a polyfill. This adds
    /// no unit and no dependency, so that a migration still finds the file unchanged.
    fn require_in_order(&mut self) {
        self.enter_last_unit();
        let variable = self.linker.variable(self.file.index, MODULE);
        self.append(Instruction::GetModule(variable));
        self.operation("#require", 1);
        self.emit(Instruction::Pop);
    }

    /// Starts a unit of top-level code, to which a migration attributes the objects that it creates. Outside the
    /// script's own files, only a whole file is a unit.
    fn begin_unit(&mut self, span: Span, role: &str) {
        let is_whole = span.size() as usize == self.file.source.text.len();
        if !is_whole && self.is_foreign() {
            return;
        }
        let text = if self.is_foreign() || !is_whole || role == "statement" {
            self.file.source.slice(span.into())
        } else {
            ""
        };
        let unit = standard::Statement::new(
            (self.file.index, self.file.kind.origin),
            span.into(),
            [role, text],
        );
        let statements = &mut self.linker.code.standard.get_or_insert_default().statements;
        statements.push(unit);
        self.set_span(span);
        self.enter_last_unit();
    }

    fn enter_last_unit(&mut self) {
        let standard = self.linker.code.standard.get_or_insert_default();
        let index = standard.statements.len() as i32 - 1;
        self.emit(Instruction::Integer(index));
        self.operation("#statement", 1);
        self.emit(Instruction::Pop);
    }

    fn module_declarations(&mut self, program: &Program<'a>) {
        self.declare_failure();
        let scoping = self.variables.semantic.scoping();
        let mut symbols: Vec<_> = scoping
            .get_bindings(scoping.root_scope_id())
            .values()
            .copied()
            .collect();
        symbols.sort_unstable();
        for symbol in symbols
            .into_iter()
            .filter(|symbol| self.variables.has_storage(*symbol))
        {
            let variable = self
                .linker
                .variable(self.file.index, self.variables.name(symbol));
            self.bindings.insert(symbol, Binding::Variable(variable));
            if self
                .variables
                .flags(symbol)
                .contains(SymbolFlags::FunctionScopedVariable)
            {
                self.emit(Instruction::Undefined);
                self.emit(Instruction::InitModule(variable));
            }
        }
        if self
            .variables
            .semantic
            .nodes()
            .iter()
            .any(|node| matches!(node.kind(), AstKind::ImportMeta(_)))
        {
            let variable = self.linker.variable(self.file.index, META);
            self.emit(Instruction::NewObject);
            self.emit(Instruction::Null);
            self.operation("#setPrototype", 2);
            // Code for Node.js derives paths from it while it loads.
            let mut runtime_files = self.linker.linking.runtime_files.keys();
            if runtime_files.any(|path| path.starts_with("node:")) {
                let (name, key) = (
                    self.file.source.name.replace("npm:", "node_modules/"),
                    self.key("url"),
                );
                self.emit_text(format!("file:///{name}").into());
                self.emit(Instruction::DefineProperty(key));
            }
            self.emit(Instruction::InitModule(variable));
        }
        for statement in &program.body {
            if let Statement::ImportDeclaration(import) = statement {
                self.import(import);
            }
        }
        for function in program.body.iter().filter_map(declared_function) {
            self.begin_unit(function.span, "statement");
            match function.id {
                Some(_) => self.declare_function(function),
                None => {
                    self.function(function, "default");
                    self.initialise_default();
                }
            }
        }
    }

    fn initialise_default(&mut self) {
        let variable = self.linker.variable(self.file.index, "default");
        self.emit(Instruction::InitModule(variable));
    }

    fn module_statements(&mut self, program: &Program<'a>, whole: Span) {
        let requested = program.body.iter().filter_map(|statement| match statement {
            Statement::ImportDeclaration(import) => Some(&import.source),
            Statement::ExportFromDeclaration(export) => Some(&export.source),
            Statement::ExportAllDeclaration(export) => Some(&export.source),
            _ => None,
        });
        self.begin_unit(whole, "statements");
        for source in requested {
            let file = self.file.imports.get(source.value.as_str()).copied();
            if let Some(file) = file.filter(|file| !self.linker.linking.is_module(*file)) {
                self.begin_unit(source.span, "import");
                self.read_required(file, None);
                self.emit(Instruction::Pop);
            }
        }
        self.export_required();
        let exports_statements =
            self.is_entry() && !self.is_foreign() && !program.body.iter().any(is_export);
        // A tree that is a statement stays a worker if an exported workflow is added to its file.
        let exports_trees = self.is_entry() && self.file.tree_scope == TreeScope::OutsideAsyncCode;
        let is_tree = |it: &Expression<'_>| matches!(it, Expression::CallExpression(call) if call.callee.is_specific_id("act"));
        for statement in program
            .body
            .iter()
            .filter(|statement| declared_function(statement).is_none())
        {
            self.begin_unit(statement.span(), "statement");
            match statement {
                Statement::ExpressionStatement(inner)
                    if exports_statements || exports_trees && is_tree(&inner.expression) =>
                {
                    let variable = self
                        .linker
                        .variable(0, &format!("(statement {})", self.linker.exported.len()));
                    self.expression(&inner.expression);
                    self.emit(Instruction::InitModule(variable));
                    let export = Export {
                        kind: ExportKind::Statement,
                        span: inner.expression.span().into(),
                    };
                    self.linker
                        .exported
                        .push((export, Binding::Variable(variable)));
                }
                other => self.top_level_statement(other),
            }
        }
    }

    /// Adds to this module's namespace what it re-exports from CommonJS files, which is known only once they have run.
    fn export_required(&mut self) {
        let Some(exports) = self.linker.finished.get(&self.file.index) else {
            return;
        };
        let is_required = |binding: &Binding| match binding {
            Binding::Namespace(file) => !self.linker.linking.is_module(*file),
            other => matches!(other, Binding::Required(..)),
        };
        let named = exports
            .names
            .iter()
            .filter(|(_, binding)| is_required(binding));
        let named: Vec<(String, Binding)> = named
            .map(|(name, binding)| (name.clone(), binding.clone()))
            .collect();
        let stars = exports.required.clone();
        if named.is_empty() && stars.is_empty() {
            return;
        }
        self.read_namespace(self.file.index);
        self.emit(Instruction::NewObject);
        for (name, binding) in named {
            self.read_binding(&binding, &name, vm::source::Span::default());
            let key = self.key(&name);
            self.emit(Instruction::DefineProperty(key));
        }
        self.emit(Instruction::Integer(1));
        self.operation("#exportAll", 3);
        for file in stars {
            self.read_required(file, None);
            self.emit(Instruction::Integer(0));
            self.operation("#exportAll", 3);
        }
        self.emit(Instruction::Pop);
    }

    /// Compiles a statement of an ES module. Its exports are already known, so they are only checked.
    fn top_level_statement(&mut self, statement: &Statement<'a>) {
        match statement {
            Statement::ImportDeclaration(_) | Statement::ExportAllDeclaration(_) => {}
            Statement::ExportDeclaration(export) => self.declaration(&export.declaration),
            Statement::ExportNamedDeclaration(export) => {
                for specifier in export.specifiers.iter().filter(|specifier| {
                    !export.export_kind.is_type() && !specifier.export_kind.is_type()
                }) {
                    if !matches!(&specifier.local, ModuleExportName::IdentifierReference(name) if self.symbol_of(name).is_some())
                    {
                        let message = format!(
                            "`{}` is not declared in this module",
                            specifier.local.name()
                        );
                        self.report(Diagnostic::error(
                            codes::UNKNOWN_NAME,
                            specifier.span.into(),
                            message,
                        ));
                    }
                }
            }
            Statement::ExportFromDeclaration(export) => {
                for specifier in export.specifiers.iter().filter(|specifier| {
                    !export.export_kind.is_type() && !specifier.export_kind.is_type()
                }) {
                    self.imported(
                        export.source.value.as_str(),
                        specifier.local.name().as_str(),
                        specifier.span.into(),
                    );
                }
            }
            Statement::ExportDefaultDeclaration(export) => {
                match &export.declaration {
                    ExportDefaultDeclarationKind::ClassDeclaration(class) => {
                        self.class(class, "default");
                    }
                    other if let Some(expression) = other.as_expression() => {
                        self.named_expression(expression, "default");
                    }
                    _ => return,
                }
                self.initialise_default();
            }
            other => self.statement(other),
        }
    }

    /// Compiles a CommonJS or JSON file to the `load` function of its `module` object.
    fn required_module(&mut self, program: &Program<'a>) {
        self.emit(Instruction::NewObject);
        let spec = FunctionSpec {
            name: "(module)",
            ..FunctionSpec::default()
        };
        self.start_function(
            &spec,
            Span::new(0, self.file.source.text.len() as u32),
            program.scope_id.get(),
        );
        let parameters = [self.new_slot(), self.new_slot()];
        self.current().function.parameters = 2;
        self.bind_receiver(
            &spec,
            Uses {
                this: true,
                ..Uses::default()
            },
        );
        let [module, exports] = [("module", 0), ("exports", 1)].map(|(name, at)| {
            let symbol = self.new_hidden(name, true);
            self.emit(Instruction::GetSlot(parameters[at]));
            self.initialise(Some(symbol));
            symbol
        });
        self.common_js = Some((module, exports));
        if self.file.kind.format == FileFormat::Json {
            self.read_hidden(Some(module));
            self.emit_text(self.file.source.text.trim_start_matches('\u{feff}').into());
            self.operation("JSON.parse", 1);
            let key = self.key("exports");
            self.emit(Instruction::SetProperty(key));
        } else {
            self.enter_scope(program.scope_id.get());
            // As parameters, `module` and `exports` keep their values if the file declares them again with `var`.
            let scoping = self.variables.semantic.scoping();
            for (name, slot) in ["module", "exports"].into_iter().zip(parameters) {
                let declared = scoping.get_root_binding(name.into());
                if declared.is_some_and(|symbol| {
                    self.variables.flags(symbol) == SymbolFlags::FunctionScopedVariable
                }) {
                    self.emit(Instruction::GetSlot(slot));
                    self.initialise(declared);
                }
            }
            self.statements(&program.body);
            self.emit(Instruction::Undefined);
        }
        self.emit(Instruction::Return);
        self.end_function();
        let (key, variable) = (
            self.key("load"),
            self.linker.variable(self.file.index, MODULE),
        );
        self.emit(Instruction::DefineProperty(key));
        self.emit(Instruction::InitModule(variable));
    }

    /// Emits code that pushes the exports of a file as one object, or one of its properties.
    pub(in super::super) fn read_required(&mut self, file: usize, name: Option<&str>) {
        if self.linker.linking.is_module(file) {
            self.read_namespace(file);
        } else {
            let variable = self.linker.variable(file, MODULE);
            self.emit(Instruction::GetModule(variable));
            self.operation("#require", 1);
        }
        if let Some(name) = name {
            let key = self.key(name);
            self.emit(Instruction::GetProperty(key));
        }
    }

    /// Emits code that pushes the object of `import * as`.
    pub(in super::super) fn read_namespace(&mut self, file: usize) {
        if self.linker.linking.is_module(file) {
            let variable = self.namespace_variable(file);
            self.emit(Instruction::GetModule(variable));
            return;
        }
        self.emit(Instruction::NewObject);
        for add in [
            Instruction::SpreadObject,
            Instruction::DefineProperty(self.key("default")),
        ] {
            self.read_required(file, None);
            self.emit(add);
        }
    }

    fn namespace_variable(&mut self, file: usize) -> u32 {
        self.linker.linking.namespaces.insert(file);
        self.linker.variable(file, NAMESPACE)
    }

    /// Lists the exports of the entry file that may be workers.
    pub(in super::super) fn list_entry_exports(&mut self) {
        let names = self
            .linker
            .finished
            .get(&0)
            .map(|exports| exports.names.clone())
            .unwrap_or_default();
        for (name, binding) in names {
            let span = self
                .linker
                .linking
                .entry_spans
                .get(&name)
                .copied()
                .unwrap_or_default();
            match binding {
                Binding::Variable(_) => self.linker.exported.push((
                    Export {
                        kind: kind_of(name),
                        span,
                    },
                    binding,
                )),
                Binding::Ambiguous => self.report(ambiguous(&name, span)),
                _ => {}
            }
        }
        self.linker.exported.sort_by_key(|(export, _)| export.span);
    }

    /// Ends the chain of declarations with the objects that only the whole program determines.
    pub(in super::super) fn end_declarations(&mut self) {
        let pending = self.linker.linking.next_declarations.take();
        pending.into_iter().for_each(|jump| self.patch_jump(jump));
        self.begin_unit(Span::new(0, self.file.source.text.len() as u32), "links");
        for template in std::mem::take(&mut self.linker.linking.templates) {
            let (cooked, raw): (Vec<_>, Vec<_>) = template
                .parts
                .into_iter()
                .map(|(cooked, raw)| (cooked, Some(raw)))
                .unzip();
            for texts in [cooked, raw] {
                self.emit(Instruction::NewArray(0));
                for text in texts {
                    let constant = text.map(|text| self.constant(text.into()));
                    self.emit(constant.map_or(Instruction::Undefined, Instruction::Constant));
                    self.emit(Instruction::ArrayPush);
                }
            }
            self.operation("#template", 2);
            self.emit(Instruction::InitModule(template.variable));
        }
        let mut created = std::collections::BTreeSet::new();
        while let Some(file) = self.linker.linking.namespaces.pop_first() {
            if created.insert(file) {
                self.create_namespace(file);
            }
        }
        self.emit(Instruction::Jump(
            self.linker.linking.first_statement.unwrap_or_default(),
        ));
    }

    fn create_namespace(&mut self, file: usize) {
        self.operation("#namespace", 0);
        for (name, binding) in self
            .linker
            .finished
            .get(&file)
            .map(|exports| exports.names.clone())
            .unwrap_or_default()
        {
            let variable = match binding {
                Binding::Variable(variable) => variable,
                Binding::Namespace(inner) if self.linker.linking.is_module(inner) => {
                    self.namespace_variable(inner)
                }
                _ => continue,
            };
            self.emit_text(name.into());
            self.emit(Instruction::Integer(variable as i32));
            self.operation("#export", 3);
        }
        let variable = self.linker.variable(file, NAMESPACE);
        self.emit(Instruction::InitModule(variable));
    }
}

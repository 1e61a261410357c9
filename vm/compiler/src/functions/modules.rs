//! Compiles the top-level code of a file into the module body (function 0).
//!
//! All files run in that one function, each once and after the files it imports, so an import is the exporting file's
//! variable itself. The entry file's exports are read after the whole program has been evaluated.

use oxc_ast::ast::{Declaration, ExportDefaultDeclarationKind, Program, Statement};
use oxc_span::GetSpan;
use vm::bytecode::{Function, Instruction};
use vm::source::Span;

use super::{Compiler, ExportKind, OpenFunction};

impl<'a> Compiler<'a> {
    pub(super) fn module(&mut self, program: &Program<'a>) {
        self.start_module(program);
        if self.is_standard() {
            self.standard_module(program);
            return self.end_module();
        }
        for statement in &program.body {
            if let Statement::ImportDeclaration(import) = statement {
                self.import(import);
            }
        }
        self.enter_scope(program.scope_id.get());
        self.hoist_module_functions(&program.body);
        let has_exports = program.body.iter().any(is_export);
        let is_named = has_exports || !self.is_entry();
        for statement in &program.body {
            self.module_statement(statement, is_named);
        }
        self.export_stars();
        self.end_module();
    }

    fn end_module(&mut self) {
        if self.is_entry() {
            self.return_exports();
        } else {
            self.linker.root = self.open.pop();
        }
    }

    /// Starts appending a file to the module body, with only that file's variables in scope.
    fn start_module(&mut self, program: &Program<'a>) {
        let scope = self.variables.semantic.scoping().root_scope_id();
        let mut root = self
            .linker
            .root
            .take()
            .unwrap_or_else(|| OpenFunction::new(Function::default(), scope));
        root.start_file(scope, program.span.into());
        self.open.push(root);
        // Mark a jump target so that this file's first instruction is not merged with the previous file's last.
        self.jump_target();
    }

    fn return_exports(&mut self) {
        if self.is_standard() {
            self.list_entry_exports();
        }
        let exported = std::mem::take(&mut self.linker.exported);
        for (export, binding) in &exported {
            let name = match &export.kind {
                ExportKind::Named(name) => name,
                ExportKind::Default | ExportKind::Statement => "default",
            };
            self.read_binding(binding, name, export.span);
        }
        self.emit(Instruction::NewArray(exported.len() as u32));
        self.emit(Instruction::Return);
        self.linker.exported = exported;
        if self.is_standard() {
            self.end_declarations();
        }
        if let Some(open) = self.open.pop() {
            self.linker.code.functions[0] = open.function;
        }
    }

    fn hoist_module_functions(&mut self, statements: &[Statement<'a>]) {
        for statement in statements {
            match statement {
                Statement::FunctionDeclaration(function) => self.declare_function(function),
                Statement::ExportDeclaration(export) => {
                    if let Declaration::FunctionDeclaration(function) = &export.declaration {
                        self.declare_function(function);
                    }
                }
                Statement::ExportDefaultDeclaration(export) => {
                    if let ExportDefaultDeclarationKind::FunctionDeclaration(function) =
                        &export.declaration
                        && function.id.is_some()
                    {
                        self.declare_function(function);
                    }
                }
                _ => {}
            }
        }
    }

    fn module_statement(&mut self, statement: &Statement<'a>, is_named: bool) {
        match statement {
            Statement::ImportDeclaration(_) => {}
            Statement::ExportDeclaration(export) => {
                self.declaration(&export.declaration);
                self.export_declared(&export.declaration);
            }
            Statement::ExportNamedDeclaration(export) => self.export_names(export),
            Statement::ExportDefaultDeclaration(export) => self.export_default(export),
            Statement::ExportAllDeclaration(export) => self.export_all(export),
            Statement::ExportFromDeclaration(export) => self.export_from(export),
            Statement::ExpressionStatement(expression) if !is_named => {
                self.expression(&expression.expression);
                let binding = self.keep_in_slot();
                let span: Span = expression.expression.span().into();
                self.export(ExportKind::Statement, span, binding);
            }
            other => self.statement(other),
        }
    }
}

pub(super) fn is_export(statement: &Statement<'_>) -> bool {
    matches!(
        statement,
        Statement::ExportDeclaration(_)
            | Statement::ExportNamedDeclaration(_)
            | Statement::ExportDefaultDeclaration(_)
            | Statement::ExportAllDeclaration(_)
            | Statement::ExportFromDeclaration(_)
    )
}

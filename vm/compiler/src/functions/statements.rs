//! Compiles statements and declarations.
//!
//! A statement leaves the stack unchanged. Function declarations are hoisted to the start of their block.

use oxc_ast::ast::{
    BlockStatement, Declaration, Function, IfStatement, LabeledStatement, Statement,
    VariableDeclaration, VariableDeclarationKind,
};
use oxc_semantic::ScopeId;
use oxc_span::GetSpan;
use vm::bytecode::Instruction;
use vm::codes;
use vm::source::diagnostic::Diagnostic;

use super::Compiler;
use super::jumps::{Context, Exit};
use super::unsupported::Construct;

impl<'a> Compiler<'a> {
    /// Compiles the statements of a block, functions first. The block's scope must already be entered.
    pub(super) fn statements(&mut self, statements: &[Statement<'a>]) {
        self.hoist_functions(statements);
        self.disposing(statements, |compiler| {
            statements
                .iter()
                .for_each(|statement| compiler.statement(statement));
        });
    }

    pub(super) fn hoist_functions(&mut self, statements: &[Statement<'a>]) {
        for statement in statements {
            if let Statement::FunctionDeclaration(function) = statement {
                self.declare_function(function);
            }
        }
    }

    pub(super) fn declare_function(&mut self, function: &Function<'a>) {
        if function.declare || function.body.is_none() {
            return;
        }
        let name = function
            .id
            .as_ref()
            .map_or("default", |id| id.name.as_str());
        self.set_span(function.span);
        self.function(function, name);
        self.initialise(function.id.as_ref().and_then(|id| id.symbol_id.get()));
    }

    pub(super) fn statement(&mut self, statement: &Statement<'a>) {
        self.labelled_statement(statement, Vec::new());
    }

    fn labelled_statement(&mut self, statement: &Statement<'a>, labels: Vec<String>) {
        self.begin_statement(statement.span());
        match statement {
            Statement::DoWhileStatement(do_while) => self.do_while_loop(do_while, labels),
            Statement::WhileStatement(while_loop) => self.while_loop(while_loop, labels),
            Statement::ForStatement(for_loop) => self.for_loop(for_loop, labels),
            Statement::ForInStatement(for_in) => self.for_in_loop(for_in, labels),
            Statement::ForOfStatement(for_of) => self.for_of_loop(for_of, labels),
            Statement::SwitchStatement(switch) => self.switch(switch, labels),
            Statement::LabeledStatement(labelled) => self.labelled(labelled, labels),
            other if !labels.is_empty() => {
                self.current().contexts.push(Context::Labelled {
                    labels,
                    breaks: Vec::new(),
                });
                self.plain_statement(other);
                let (breaks, _) = self.close_context();
                self.patch_jumps(&breaks);
            }
            other => self.plain_statement(other),
        }
    }

    fn labelled(&mut self, labelled: &LabeledStatement<'a>, mut labels: Vec<String>) {
        labels.push(labelled.label.name.to_string());
        self.labelled_statement(&labelled.body, labels);
    }

    fn plain_statement(&mut self, statement: &Statement<'a>) {
        match statement {
            Statement::BlockStatement(block) => self.block(block),
            Statement::ExpressionStatement(expression) => {
                self.discarded(&expression.expression);
            }
            Statement::IfStatement(if_statement) => self.if_statement(if_statement),
            Statement::ReturnStatement(return_statement) => {
                match &return_statement.argument {
                    Some(argument) => {
                        self.expression(argument);
                        if self.current().details.kind
                            == vm::bytecode::standard::FunctionKind::AsyncGenerator
                        {
                            self.await_top();
                        }
                    }
                    None => {
                        self.emit(Instruction::Undefined);
                    }
                }
                self.set_span(return_statement.span);
                self.exit(&Exit::Return, return_statement.span.into());
            }
            Statement::BreakStatement(jump) => {
                let label = jump.label.as_ref().map(|label| label.name.to_string());
                self.exit(&Exit::Break(label), jump.span.into());
            }
            Statement::ContinueStatement(jump) => {
                let label = jump.label.as_ref().map(|label| label.name.to_string());
                self.exit(&Exit::Continue(label), jump.span.into());
            }
            Statement::ThrowStatement(throw) => {
                self.expression(&throw.argument);
                self.set_span(throw.span);
                self.emit(Instruction::Throw);
            }
            Statement::TryStatement(try_statement) => self.try_statement(try_statement),
            Statement::VariableDeclaration(declaration) => self.variable_declaration(declaration),
            Statement::TSEnumDeclaration(declaration) => self.enum_declaration(declaration),
            Statement::FunctionDeclaration(function) => self.copy_block_function(function),
            // Types are erased.
            Statement::EmptyStatement(_)
            | Statement::DebuggerStatement(_)
            | Statement::TSTypeAliasDeclaration(_)
            | Statement::TSInterfaceDeclaration(_)
            | Statement::TSGlobalDeclaration(_)
            | Statement::TSExternalModuleDeclaration(_) => {}
            Statement::WithStatement(with) => self.reject(Construct::With, with.span),
            Statement::ClassDeclaration(class) if class.declare => {}
            Statement::ClassDeclaration(class) => self.class_declaration(class),
            Statement::TSNamespaceDeclaration(namespace) => self.namespace(namespace),
            Statement::TSImportEqualsDeclaration(alias) => self.alias(alias),
            other => {
                let message = "imports and exports are only allowed at the top level of a module";
                self.report(Diagnostic::error(
                    codes::MISPLACED,
                    other.span().into(),
                    message,
                ));
            }
        }
    }

    /// Copies a hoisted function to the `var` that it also has if it is in a block of sloppy code.
    fn copy_block_function(&mut self, function: &Function<'a>) {
        let own = function.id.as_ref().and_then(|id| id.symbol_id.get());
        let variable = own.and_then(|own| self.variables.twins.block_functions.get(&own));
        if let Some(variable) = variable.copied() {
            self.read_hidden(own);
            self.initialise(Some(variable));
        }
    }

    fn class_declaration(&mut self, class: &oxc_ast::ast::Class<'a>) {
        self.class(class, "");
        self.emit(Instruction::Pop);
    }

    pub(super) fn block(&mut self, block: &BlockStatement<'a>) {
        self.scoped(block.scope_id.get(), |compiler| {
            compiler.statements(&block.body);
        });
    }

    /// Calls `run` with the variables of `scope` declared.
    pub(super) fn scoped(&mut self, scope: Option<ScopeId>, run: impl FnOnce(&mut Self)) {
        self.with_slots(|compiler| {
            compiler.enter_scope(scope);
            run(compiler);
        });
    }

    fn if_statement(&mut self, if_statement: &IfStatement<'a>) {
        self.expression(&if_statement.test);
        self.set_span(if_statement.test.span());
        let otherwise = self.jump(Instruction::JumpIfFalse);
        self.branch(&if_statement.consequent);
        match &if_statement.alternate {
            Some(alternate) => {
                let end = self.jump(Instruction::Jump);
                self.patch_jump(otherwise);
                self.branch(alternate);
                self.patch_jump(end);
            }
            None => self.patch_jump(otherwise),
        }
    }

    /// Compiles a branch of `if`, which in sloppy code can be a function declaration.
    fn branch(&mut self, statement: &Statement<'a>) {
        self.statements(std::slice::from_ref(statement));
    }

    pub(super) fn variable_declaration(&mut self, declaration: &VariableDeclaration<'a>) {
        if declaration.declare {
            return;
        }
        for declarator in &declaration.declarations {
            let name = declarator.id.get_identifier_name();
            match &declarator.init {
                Some(init) => {
                    self.named_expression(init, name.as_ref().map_or("", |name| name.as_str()));
                    self.set_span(declarator.span);
                    self.add_resource(declaration);
                    self.bind(&declarator.id);
                }
                None if declaration.kind != VariableDeclarationKind::Var => {
                    self.emit(Instruction::Undefined);
                    self.bind(&declarator.id);
                }
                None => {}
            }
        }
    }

    pub(super) fn declaration(&mut self, declaration: &Declaration<'a>) {
        match declaration {
            Declaration::VariableDeclaration(variables) => self.variable_declaration(variables),
            Declaration::TSEnumDeclaration(declaration) => self.enum_declaration(declaration),
            Declaration::ClassDeclaration(class) if !class.declare => self.class_declaration(class),
            Declaration::TSNamespaceDeclaration(namespace) => self.namespace(namespace),
            Declaration::TSImportEqualsDeclaration(alias) => self.alias(alias),
            _ => {}
        }
    }
}

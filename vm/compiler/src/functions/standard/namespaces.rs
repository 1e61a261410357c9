//! Compiles TypeScript namespaces and aliases, with the results of `tsc`.
//!
//! The body of a namespace is a block. Its exported variables exist only as properties of the namespace's object; its
//! other exports are copied there.

use oxc_ast::ast::{
    BindingIdentifier, Declaration, IdentifierReference, Statement, TSImportEqualsDeclaration,
    TSModuleReference, TSNamespaceDeclaration, TSNamespaceDeclarationBody, TSQualifiedName,
    TSTypeName,
};
use oxc_semantic::ScopeId;
use vm::bytecode::Instruction;

use super::super::Compiler;
use super::super::unsupported::Construct;
use crate::syntax::namespaces::{has_value, is_instantiated, is_merged};

impl<'a> Compiler<'a> {
    pub(in super::super) fn namespace(&mut self, namespace: &TSNamespaceDeclaration<'a>) {
        let Some(scope) = namespace.scope_id.get() else {
            return;
        };
        if namespace.declare || !is_instantiated(namespace) {
            return;
        }
        self.with_slots(|compiler| {
            compiler.merged_object(&namespace.id);
            compiler.hold(&namespace.id, Some(scope));
            compiler.emit(Instruction::Pop);
            compiler.enter_scope(Some(scope));
            match &namespace.body {
                TSNamespaceDeclarationBody::TSNamespaceDeclaration(inner) => {
                    compiler.namespace(inner);
                }
                TSNamespaceDeclarationBody::TSModuleBlock(block) => {
                    compiler.namespace_body(&block.body, scope);
                }
            }
        });
    }

    fn namespace_body(&mut self, statements: &[Statement<'a>], scope: ScopeId) {
        self.hoist_functions(statements);
        for statement in statements {
            if let Statement::ExportDeclaration(export) = statement
                && let Declaration::FunctionDeclaration(function) = &export.declaration
            {
                self.declare_function(function);
            }
        }
        self.disposing(statements, |compiler| {
            for statement in statements {
                match statement {
                    Statement::ExportDeclaration(export) => {
                        compiler.begin_statement(export.span);
                        compiler.exported_declaration(&export.declaration, scope);
                    }
                    // `export {}` only marks the other declarations of an ambient namespace as private.
                    Statement::ExportNamedDeclaration(export) if export.specifiers.is_empty() => {}
                    other => compiler.statement(other),
                }
            }
        });
    }

    fn exported_declaration(&mut self, declaration: &Declaration<'a>, scope: ScopeId) {
        self.declaration(declaration);
        if let Some(id) = declaration.id().filter(|_| has_value(declaration)) {
            self.read_hidden(id.symbol_id.get());
            self.write_member(scope, &id.name);
        }
    }

    /// Emits code that pushes the object that a namespace or enum adds to: that of an earlier declaration of the same
    /// name, or a new one.
    pub(in super::super) fn merged_object(&mut self, id: &BindingIdentifier<'a>) {
        let (symbol, scoping) = (id.symbol_id.get(), self.variables.semantic.scoping());
        if let Some(parent) = self.variables.members.parent_of(id) {
            let key = self.key(&id.name);
            self.read_hidden(self.holders.get(&parent).copied());
            self.emit(Instruction::GetProperty(key));
            let exists = self.jump(Instruction::JumpIfTrueKeep);
            self.emit(Instruction::NewObject);
            self.emit(Instruction::Duplicate);
            self.write_member(parent, &id.name);
            self.patch_jump(exists);
        } else if let Some(symbol) = symbol.filter(|it| is_merged(scoping, *it, id.span)) {
            self.read_symbol(symbol, id.span.start);
        } else {
            self.emit(Instruction::NewObject);
        }
    }

    /// Makes the object on the stack available to the body of its namespace or enum, by name and as the holder of members.
    pub(in super::super) fn hold(&mut self, id: &BindingIdentifier<'a>, body: Option<ScopeId>) {
        if !self.is_standard() {
            return self.reject(Construct::Standard, id.span);
        }
        self.emit(Instruction::Duplicate);
        self.initialise(id.symbol_id.get());
        self.emit(Instruction::Duplicate);
        let holder = self.pop_hidden(&format!("(namespace {})", id.name));
        self.holders.extend(body.map(|body| (body, holder)));
    }

    /// Emits code that pushes a member of an enclosing namespace or enum. Returns false for any other name.
    pub(in super::super) fn read_member(&mut self, name: &IdentifierReference<'_>) -> bool {
        let Some(scope) = self.variables.members.holder_of(name) else {
            return false;
        };
        let key = self.key(&name.name);
        self.read_hidden(self.holders.get(&scope).copied());
        self.emit(Instruction::GetProperty(key));
        true
    }

    /// Emits code that pops a value into a member of an enclosing namespace.
    pub(in super::super) fn write_member(&mut self, scope: ScopeId, name: &str) {
        let key = self.key(name);
        self.read_hidden(self.holders.get(&scope).copied());
        self.emit(Instruction::Swap);
        self.emit(Instruction::SetProperty(key));
        self.emit(Instruction::Pop);
    }

    /// Compiles `import A = B.C`.
    pub(in super::super) fn alias(&mut self, alias: &TSImportEqualsDeclaration<'a>) {
        if alias.import_kind.is_type() {
            return;
        }
        if alias.module_reference.is_external() {
            return self.reject(Construct::ImportEquals, alias.span);
        }
        if !self.is_standard() {
            return self.reject(Construct::Standard, alias.span);
        }
        match &alias.module_reference {
            TSModuleReference::QualifiedName(name) => self.qualified_name(name),
            TSModuleReference::IdentifierReference(name) => self.aliased(name),
            TSModuleReference::ExternalModuleReference(_) => return,
        }
        self.initialise(alias.id.symbol_id.get());
    }

    /// Emits code that pushes the value of `B.C`, or `undefined` if it names a type.
    fn qualified_name(&mut self, name: &TSQualifiedName<'a>) {
        match &name.left {
            TSTypeName::QualifiedName(left) => self.qualified_name(left),
            TSTypeName::IdentifierReference(left) => self.aliased(left),
            TSTypeName::ThisExpression(_) => self.this(),
        }
        let key = self.key(&name.right.name);
        self.emit(Instruction::Duplicate);
        let is_type = self.jump(Instruction::JumpIfFalse);
        self.emit(Instruction::GetProperty(key));
        self.patch_jump(is_type);
    }

    fn aliased(&mut self, name: &IdentifierReference<'a>) {
        let has_value = self.symbol_of(name).is_none_or(|symbol| {
            self.variables.has_storage(symbol)
                || self.bindings.contains_key(&symbol)
                || self.namespaces.contains_key(&symbol)
        });
        if has_value {
            self.read(name);
        } else {
            self.emit(Instruction::Undefined);
        }
    }
}

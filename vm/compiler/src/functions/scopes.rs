//! Corrects the parser's scope analysis, so that each symbol is exactly one ECMAScript variable.
//!
//! That analysis is made for linters. It has one scope for a function's parameters and its body, resolves the names in
//! a parameter list before it has seen later declarations, and gives some pairs of variables one symbol.

use std::collections::{BTreeMap, BTreeSet};

use oxc_ast::AstKind;
use oxc_ast::ast::{
    BindingPattern, CatchClause, Class, ClassElement, FormalParameters, Function,
    IdentifierReference,
};
use oxc_semantic::{
    AstNodes, NodeId, Reference, ScopeId, Scoping, Semantic, SymbolFlags, SymbolId,
};
use oxc_span::{GetSpan, Span};

/// The second variables of the declarations that create two.
#[derive(Default)]
pub(super) struct Twins {
    /// For the symbol of a class declaration, the constant of that name inside the class.
    pub(super) inner_classes: BTreeMap<SymbolId, SymbolId>,
    /// For a function that sloppy code declares in a block, the `var` to which the declaration copies it.
    pub(super) block_functions: BTreeMap<SymbolId, SymbolId>,
}

struct Corrector<'s, 'a> {
    scoping: &'s mut Scoping,
    nodes: &'s AstNodes<'a>,
    is_module: bool,
    twins: Twins,
    /// The names that have a new symbol somewhere, so that their references must be resolved again.
    changed: BTreeSet<&'a str>,
}

pub(super) fn correct(semantic: &mut Semantic<'_>) -> Twins {
    let is_module = semantic.source_type().is_module();
    let (scoping, nodes) = semantic.scoping_mut_and_nodes();
    let mut corrector = Corrector {
        scoping,
        nodes,
        is_module,
        twins: Twins::default(),
        changed: BTreeSet::new(),
    };
    corrector.correct_flags();
    for node in nodes.iter() {
        match node.kind() {
            AstKind::Class(class) if class.is_declaration() => {
                corrector.split_class(class, node.id());
            }
            AstKind::Function(function) if function.is_declaration() => {
                corrector.split_block_function(function, node.id(), node.scope_id());
            }
            AstKind::CatchClause(clause) => corrector.split_catch_parameter(clause),
            _ => {}
        }
    }
    corrector.resolve_again();
    corrector.twins
}

pub(super) fn contains(span: Span, offset: u32) -> bool {
    (span.start..span.end).contains(&offset)
}

fn symbol_in(pattern: &BindingPattern<'_>, name: &str) -> Option<SymbolId> {
    let identifiers = pattern.get_binding_identifiers();
    identifiers
        .iter()
        .find(|it| it.name == name)?
        .symbol_id
        .get()
}

fn parameter(parameters: &FormalParameters<'_>, name: &str) -> Option<SymbolId> {
    let rest = parameters.rest.iter().map(|rest| &rest.rest.argument);
    let patterns = parameters.items.iter().map(|item| &item.pattern);
    patterns.chain(rest).find_map(|it| symbol_in(it, name))
}

fn runs_static_code(class: &Class<'_>) -> bool {
    class.body.body.iter().any(|element| match element {
        ClassElement::PropertyDefinition(field) => field.r#static && field.value.is_some(),
        other => other.is_static_block(),
    })
}

impl<'a> Corrector<'_, 'a> {
    /// Marks the TypeScript symbols that are variables.
    fn correct_flags(&mut self) {
        for symbol in (0..self.scoping.symbols_len()).map(SymbolId::from_usize) {
            // `declare namespace f` beside `function f` must not hide the function.
            let is_defined = self
                .scoping
                .symbol_redeclarations(symbol)
                .iter()
                .any(|it| it.flags.is_value() && !it.flags.contains(SymbolFlags::Ambient));
            let is_alias = matches!(
                self.nodes.kind(self.scoping.symbol_declaration(symbol)),
                AstKind::TSImportEqualsDeclaration(alias)
                    if !alias.module_reference.is_external() && !alias.import_kind.is_type()
            );
            let flags = self.scoping.symbol_flags_mut(symbol);
            if is_defined {
                flags.remove(SymbolFlags::Ambient);
            }
            if is_alias {
                *flags = SymbolFlags::BlockScopedVariable | SymbolFlags::ConstVariable;
            }
        }
    }

    fn add_symbol(
        &mut self,
        (name, span): (&'a str, Span),
        flags: SymbolFlags,
        scope: ScopeId,
        declaration: NodeId,
    ) -> SymbolId {
        let symbol = (self.scoping).create_symbol(span, name.into(), flags, scope, declaration);
        self.scoping.add_binding(scope, name.into(), symbol);
        self.changed.insert(name);
        symbol
    }

    /// Gives a class the constant of its own name, if code can tell it from the outer variable: that one may be
    /// assigned, and is uninitialised while static fields and blocks run. A class at the top level of a module gets it
    /// only if it is assigned, because a migration identifies the class by the module's variable.
    fn split_class(&mut self, class: &'a Class<'a>, node: NodeId) -> Option<()> {
        let (id, scope) = (class.id.as_ref()?, class.scope_id.get()?);
        let outer = id.symbol_id.get()?;
        let is_module_variable =
            self.is_module && self.scoping.symbol_scope_id(outer) == self.scoping.root_scope_id();
        let is_needed =
            self.scoping.symbol_is_mutated(outer) || runs_static_code(class) && !is_module_variable;
        // A decorator replaces both variables.
        if is_needed && class.decorators.is_empty() {
            let name = (id.name.as_str(), id.span);
            let inner = self.add_symbol(name, SymbolFlags::Class, scope, node);
            self.twins.inner_classes.insert(outer, inner);
        }
        Some(())
    }

    /// Gives a function in a block of sloppy code its variable in the block, and the `var` of Annex B.
    fn split_block_function(
        &mut self,
        function: &'a Function<'a>,
        node: NodeId,
        block: ScopeId,
    ) -> Option<()> {
        let flags = self.scoping.scope_flags(block);
        if flags.is_var() || flags.is_strict_mode() || function.r#async || function.generator {
            return None;
        }
        let id = function.id.as_ref()?;
        let name = (id.name.as_str(), id.span);
        let mut is_shadowed = false;
        let top = self.scoping.scope_ancestors(block).skip(1).find(|scope| {
            is_shadowed |= self.prevents_hoisting(*scope, name.0);
            self.scoping.scope_flags(*scope).is_var()
        })?;
        let analysed = id.symbol_id.get()?;
        let own = match self.scoping.get_binding(block, id.name) {
            Some(own) => own,
            None => self.add_symbol(name, SymbolFlags::Function, block, node),
        };
        id.symbol_id.set(Some(own));
        if self.scoping.symbol_scope_id(analysed) == top {
            self.release_hoisted(analysed, top);
        }
        if is_shadowed {
            return None;
        }
        let flags = SymbolFlags::FunctionScopedVariable;
        let known = self.scoping.get_binding(top, id.name);
        let variable = known
            .filter(|known| !self.flags(*known).contains(SymbolFlags::FunctionExpression))
            .unwrap_or_else(|| self.add_symbol(name, flags, top, node));
        // The copy is an assignment that has no reference.
        (self.scoping).add_symbol_redeclaration(variable, flags, node, id.span);
        self.twins.block_functions.insert(own, variable);
        Some(())
    }

    /// Returns whether a scope has a parameter or a lexical variable that a `var` of this name would collide with.
    fn prevents_hoisting(&self, scope: ScopeId, name: &str) -> bool {
        let Some(symbol) = self.scoping.get_binding(scope, name.into()) else {
            return false;
        };
        let declaration = self.nodes.kind(self.scoping.symbol_declaration(symbol));
        let flags = self.flags(symbol);
        flags.intersects(SymbolFlags::BlockScopedVariable | SymbolFlags::Class)
            || flags.is_function() && !self.scoping.scope_flags(scope).is_var()
            || matches!(
                declaration,
                AstKind::FormalParameter(_) | AstKind::FormalParameterRest(_)
            )
    }

    /// Makes the symbol that the analysis has moved out of a block describe only the declarations outside blocks.
    fn release_hoisted(&mut self, symbol: SymbolId, top: ScopeId) {
        let declarations = self.scoping.symbol_declarations(symbol);
        let (mut is_function, mut is_variable) = (false, false);
        for node in declarations.map(|node| self.nodes.get_node(node)) {
            let declares_function = matches!(node.kind(), AstKind::Function(_));
            is_function |= declares_function && node.scope_id() == top;
            is_variable |= !declares_function;
        }
        if !is_function {
            let flags = self.scoping.symbol_flags_mut(symbol);
            flags.remove(SymbolFlags::Function);
            if !is_variable {
                let name = self.scoping.symbol_name(symbol).to_owned();
                if self.scoping.get_binding(top, name.as_str().into()) == Some(symbol) {
                    self.scoping.remove_binding(top, name.as_str().into());
                }
            }
        }
    }

    /// Separates a `catch` parameter from the `var` of the same name that its block declares.
    fn split_catch_parameter(&mut self, clause: &'a CatchClause<'a>) {
        let parameter = clause.param.as_ref();
        let Some(id) = parameter.and_then(|it| it.pattern.get_binding_identifier()) else {
            return;
        };
        let Some((merged, block)) = id.symbol_id.get().zip(clause.body.scope_id.get()) else {
            return;
        };
        if self.scoping.symbol_scope_id(merged) == block {
            return;
        }
        let (flags, node) = (self.flags(merged), self.scoping.symbol_declaration(merged));
        let own = self.add_symbol((id.name.as_str(), id.span), flags, block, node);
        // The initialiser of that `var` assigns to the parameter.
        (self.scoping).add_symbol_redeclaration(own, flags, node, id.span);
        (self.scoping.symbol_flags_mut(merged)).remove(SymbolFlags::CatchVariable);
        let inside = self.nodes.iter().skip(node.index());
        for node in inside.take_while(|node| node.kind().span().start < clause.span.end) {
            if let AstKind::BindingIdentifier(it) = node.kind()
                && it.symbol_id.get() == Some(merged)
            {
                it.symbol_id.set(Some(own));
            }
        }
    }

    fn flags(&self, symbol: SymbolId) -> SymbolFlags {
        self.scoping.symbol_flags(symbol)
    }

    /// Resolves the names in parameter lists, and those that have new symbols.
    fn resolve_again(&mut self) {
        let mut parameters_end = 0;
        for node in self.nodes.iter() {
            match node.kind() {
                kind @ (AstKind::FormalParameters(_) | AstKind::CatchParameter(_)) => {
                    parameters_end = parameters_end.max(kind.span().end);
                }
                AstKind::IdentifierReference(it)
                    if it.span.start < parameters_end
                        || self.changed.contains(it.name.as_str()) =>
                {
                    self.rebind(it);
                }
                _ => {}
            }
        }
    }

    fn rebind(&mut self, identifier: &IdentifierReference<'a>) -> Option<()> {
        let id = identifier.reference_id.get()?;
        let old = self.scoping.get_reference(id);
        let (before, scope) = (old.symbol_id(), old.scope_id());
        let mut reference = Reference::new(old.node_id(), scope, old.flags());
        let after =
            (self.scoping.scope_ancestors(scope)).find_map(|it| self.visible(it, identifier));
        if !reference.is_value() || before == after {
            return None;
        }
        match before {
            Some(symbol) => self.scoping.delete_resolved_reference(symbol, id),
            None => (self.scoping).delete_root_unresolved_reference(identifier.name, id),
        }
        match after {
            Some(symbol) => {
                reference.set_symbol_id(symbol);
                self.scoping.add_resolved_reference(symbol, id);
            }
            None => (self.scoping).add_root_unresolved_reference(identifier.name, id),
        }
        *self.scoping.get_reference_mut(id) = reference;
        Some(())
    }

    /// Returns the variable of one scope that an identifier can see. A parameter list cannot see those of the body.
    fn visible(&self, scope: ScopeId, identifier: &IdentifierReference<'_>) -> Option<SymbolId> {
        let (name, offset) = (identifier.name.as_str(), identifier.span.start);
        match self.nodes.kind(self.scoping.get_node_id(scope)) {
            AstKind::Function(function) if contains(function.params.span, offset) => {
                let own = function.id.as_ref().filter(|id| id.name == name);
                let own = own.filter(|_| function.is_expression());
                parameter(&function.params, name).or_else(|| own?.symbol_id.get())
            }
            AstKind::ArrowFunctionExpression(arrow) if contains(arrow.params.span, offset) => {
                parameter(&arrow.params, name)
            }
            AstKind::CatchClause(clause) => symbol_in(&clause.param.as_ref()?.pattern, name),
            _ => (self.scoping.get_binding(scope, identifier.name))
                .filter(|symbol| self.flags(*symbol).can_be_referenced_by_value()),
        }
    }
}

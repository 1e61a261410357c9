//! Decides whether a variable is stored in a slot, shared with closures in a cell, or copied into closures.
//!
//! A captured variable is copied if it never changes after the closure is created; otherwise it needs a cell. Reads
//! that may precede the declaration are checked at run time.

use std::collections::BTreeMap;

use oxc_ast::AstKind;
use oxc_ast::ast::{BindingPattern, Expression};
use oxc_semantic::{NodeId, ScopeId, Semantic, SymbolFlags, SymbolId};
use oxc_span::{GetSpan, Span};

use super::scopes::{Twins, contains};
use super::uses::{Uses, find_uses, initialiser_span};
use crate::syntax::namespaces::Members;

/// How a variable is stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Storage {
    /// Whether the variable is stored in a cell, a heap box that its function shares with closures.
    pub(super) cell: bool,
    /// Whether the variable may be read before its declaration runs, so its slot must start out as uninitialized.
    pub(super) marked: bool,
    /// Whether the variable has a value before any code can read it, as a `var`, a function and most parameters do.
    pub(super) hoisted: bool,
}

/// The scopes, symbols and references of one module.
pub(super) struct Variables<'a> {
    pub(super) semantic: &'a Semantic<'a>,
    /// The innermost enclosing function of each scope.
    function_of: Vec<ScopeId>,
    /// The keywords that each function other than an arrow function uses, by its start offset.
    uses: BTreeMap<u32, Uses>,
    /// The innermost field initialiser or static block around an identifier, by its offset. They are functions, although
    /// scope analysis does not treat them so.
    initialisers: BTreeMap<u32, Span>,
    pub(super) twins: Twins,
    pub(super) members: Members,
}

fn find_initialisers(semantic: &Semantic<'_>) -> BTreeMap<u32, Span> {
    let (mut open, mut found) = (Vec::<Span>::new(), BTreeMap::new());
    for node in semantic.nodes().iter() {
        open.extend(initialiser_span(node.kind()));
        if let AstKind::IdentifierReference(name) = node.kind() {
            let offset = name.span.start;
            while open.pop_if(|span| span.end <= offset).is_some() {}
            let around = open.iter().rfind(|span| contains(**span, offset));
            found.extend(around.map(|span| (offset, *span)));
        }
    }
    found
}

/// Returns whether `offset` is in a default value that runs before `pattern` binds the name at `name`.
fn is_in_default(pattern: &BindingPattern<'_>, name: Span, offset: u32) -> bool {
    let inner = |part| is_in_default(part, name, offset);
    pattern.span().contains_inclusive(name)
        && match pattern {
            BindingPattern::BindingIdentifier(_) => false,
            BindingPattern::AssignmentPattern(it) => {
                contains(it.right.span(), offset) || inner(&it.left)
            }
            BindingPattern::ObjectPattern(it) => it.properties.iter().any(|it| inner(&it.value)),
            BindingPattern::ArrayPattern(it) => {
                let rest = it.rest.iter().map(|rest| &rest.argument);
                it.elements.iter().flatten().chain(rest).any(inner)
            }
        }
}

impl<'a> Variables<'a> {
    pub(super) fn new(semantic: &'a Semantic<'a>, twins: Twins) -> Variables<'a> {
        let scoping = semantic.scoping();
        let mut function_of: Vec<ScopeId> = Vec::with_capacity(scoping.scopes_len());
        for scope in scoping.scope_descendants_from_root() {
            let own = scope;
            let function = match scoping.scope_parent_id(scope) {
                Some(parent) if !scoping.scope_flags(scope).is_function() => {
                    function_of.get(parent.index()).copied().unwrap_or(own)
                }
                _ => own,
            };
            function_of.push(function);
        }
        Variables {
            semantic,
            function_of,
            uses: find_uses(semantic),
            initialisers: find_initialisers(semantic),
            twins,
            members: Members::of(semantic),
        }
    }

    pub(super) fn uses(&self, function: Span) -> Uses {
        self.uses.get(&function.start).copied().unwrap_or_default()
    }

    /// Returns whether a symbol is a variable of this file, as opposed to a type or an import.
    pub(super) fn has_storage(&self, symbol: SymbolId) -> bool {
        let values = SymbolFlags::Variable
            | SymbolFlags::Function
            | SymbolFlags::Enum
            | SymbolFlags::Class
            | SymbolFlags::ValueModule;
        self.flags(symbol).intersects(values) && !self.flags(symbol).contains(SymbolFlags::Ambient)
    }

    /// Returns whether `offset` is inside the class that a symbol names. There, the name is a constant.
    pub(super) fn is_inside_own_class(&self, symbol: SymbolId, offset: u32) -> bool {
        matches!(self.kind(self.semantic.scoping().symbol_declaration(symbol)), AstKind::Class(class) if contains(class.span, offset))
    }

    /// Returns whether `offset` is in a field initialiser or static block that does not declare the symbol.
    fn is_in_initialiser(&self, symbol: SymbolId, offset: u32) -> bool {
        let declared = self.semantic.scoping().symbol_span(symbol);
        let around = self.initialisers.get(&offset);
        around.is_some_and(|span| !span.contains_inclusive(declared))
    }

    pub(super) fn function_of(&self, scope: ScopeId) -> ScopeId {
        self.function_of
            .get(scope.index())
            .copied()
            .unwrap_or(scope)
    }

    pub(super) fn flags(&self, symbol: SymbolId) -> SymbolFlags {
        self.semantic.scoping().symbol_flags(symbol)
    }

    pub(super) fn name(&self, symbol: SymbolId) -> &str {
        self.semantic.scoping().symbol_name(symbol)
    }

    /// Returns the function that declares a variable.
    pub(super) fn owner(&self, symbol: SymbolId) -> ScopeId {
        self.function_of(self.semantic.scoping().symbol_scope_id(symbol))
    }

    fn kind(&self, node: NodeId) -> AstKind<'a> {
        self.semantic.nodes().kind(node)
    }

    /// Returns the string literal that initializes a constant.
    pub(super) fn constant_text(&self, symbol: SymbolId) -> Option<&'a str> {
        let node = self.semantic.scoping().symbol_declaration(symbol);
        let AstKind::VariableDeclarator(declarator) = self.kind(node) else {
            return None;
        };
        let is_whole = matches!(declarator.id, BindingPattern::BindingIdentifier(_));
        let is_constant = self.flags(symbol).contains(SymbolFlags::ConstVariable);
        match &declarator.init {
            Some(Expression::StringLiteral(text)) if is_whole && is_constant => {
                Some(text.value.as_str())
            }
            _ => None,
        }
    }

    /// Returns the end offset of a declaration, including its initializer.
    fn declaration_end(&self, symbol: SymbolId) -> u32 {
        self.kind(self.semantic.scoping().symbol_declaration(symbol))
            .span()
            .end
    }

    fn is_hoisted(&self, symbol: SymbolId) -> bool {
        let flags = self.flags(symbol);
        // An import has its value before the file runs.
        let is_import = flags.contains(SymbolFlags::Import);
        let is_parameter_or_var = flags.contains(SymbolFlags::FunctionScopedVariable);
        is_import
            || is_parameter_or_var
            || flags.contains(SymbolFlags::Function)
            || flags.contains(SymbolFlags::CatchVariable)
    }

    /// Returns the case that declares a variable of a `switch`. A jump to another case skips the declaration.
    fn declaring_case(&self, symbol: SymbolId) -> Option<Span> {
        let scoping = self.semantic.scoping();
        let node = scoping.get_node_id(scoping.symbol_scope_id(symbol));
        let AstKind::SwitchStatement(switch) = self.kind(node) else {
            return None;
        };
        let mut cases = switch.cases.iter().map(|case| case.span);
        cases.find(|case| case.contains_inclusive(scoping.symbol_span(symbol)))
    }

    /// Returns whether a read at `offset` in the declaring function may precede the declaration.
    pub(super) fn needs_check(&self, symbol: SymbolId, offset: u32) -> bool {
        if self.is_hoisted(symbol) {
            return self.precedes_parameter(symbol, offset);
        }
        !self.follows_declaration(symbol, offset) || self.declaring_case(symbol).is_some()
    }

    /// Returns whether the declaration of a variable has always run when its function reaches `offset`.
    fn follows_declaration(&self, symbol: SymbolId, offset: u32) -> bool {
        offset >= self.declaration_end(symbol)
            && !self.in_iterable(symbol, offset)
            && (self.declaring_case(symbol)).is_none_or(|case| contains(case, offset))
    }

    /// Returns whether `offset` is in the iterable of a `for…of` or `for…in`, where the loop variable is uninitialized.
    fn in_iterable(&self, symbol: SymbolId, offset: u32) -> bool {
        let scoping = self.semantic.scoping();
        let node = scoping.get_node_id(scoping.symbol_scope_id(symbol));
        let right = match self.kind(node) {
            AstKind::ForOfStatement(for_of) => for_of.right.span(),
            AstKind::ForInStatement(for_in) => for_in.right.span(),
            _ => return false,
        };
        contains(right, offset)
    }

    /// Returns whether the code at `offset` runs before a parameter has its value. Returns false for other variables.
    fn precedes_parameter(&self, symbol: SymbolId, offset: u32) -> bool {
        let scoping = self.semantic.scoping();
        let (pattern, default) = match self.kind(scoping.symbol_declaration(symbol)) {
            AstKind::FormalParameter(it) => (&it.pattern, it.initializer.as_deref()),
            AstKind::FormalParameterRest(it) => (&it.rest.argument, None),
            AstKind::CatchParameter(it) if self.flags(symbol).is_catch_variable() => {
                (&it.pattern, None)
            }
            _ => return false,
        };
        let name = scoping.symbol_span(symbol);
        offset < name.start
            || default.is_some_and(|default| contains(default.span(), offset))
            || is_in_default(pattern, name, offset)
    }

    /// Returns whether a symbol is the name that a function expression has inside itself.
    pub(super) fn is_own_name(&self, symbol: SymbolId) -> bool {
        self.flags(symbol).contains(SymbolFlags::FunctionExpression)
    }

    /// Returns whether `body` redeclares a parameter that a closure in a default captures. The symbol then represents two
    /// variables.
    pub(super) fn is_split_by(&self, symbol: SymbolId, body: Span) -> bool {
        let scoping = self.semantic.scoping();
        let in_body = |span: Span| contains(body, span.start);
        let mut again = scoping.symbol_redeclarations(symbol).iter();
        if !again.any(|declared| in_body(declared.span)) || in_body(scoping.symbol_span(symbol)) {
            return false;
        }
        let owner = self.owner(symbol);
        let mut references = scoping.get_resolved_references(symbol);
        references.any(|reference| {
            let at = self.kind(reference.node_id()).span();
            let is_captured = self.function_of(reference.scope_id()) != owner
                || self.is_in_initialiser(symbol, at.start);
            reference.is_value() && !in_body(at) && is_captured
        })
    }

    pub(super) fn storage(&self, symbol: SymbolId) -> Storage {
        let scoping = self.semantic.scoping();
        let owner = self.owner(symbol);
        let mut hoisted = self.is_hoisted(symbol);
        let mut captured = false;
        let mut copyable = self.is_copyable(symbol);
        let mut marked = false;
        for reference in scoping
            .get_resolved_references(symbol)
            .filter(|reference| reference.is_value())
        {
            let offset = self.kind(reference.node_id()).span().start;
            hoisted &= !self.precedes_parameter(symbol, offset);
            if self.is_in_initialiser(symbol, offset) {
                (captured, copyable) = (true, false);
                continue;
            }
            if self.function_of(reference.scope_id()) == owner {
                marked |= self.needs_check(symbol, offset);
                continue;
            }
            captured = true;
            let created = self.creation(reference.scope_id(), owner);
            copyable &= created.is_some_and(|offset| self.follows_declaration(symbol, offset));
        }
        Storage {
            cell: captured && !copyable,
            marked,
            hoisted,
        }
    }

    /// Returns whether an assignment or a second declaration can change a variable.
    pub(super) fn is_reassigned(&self, symbol: SymbolId) -> bool {
        let scoping = self.semantic.scoping();
        scoping.symbol_is_mutated(symbol) || !scoping.symbol_redeclarations(symbol).is_empty()
    }

    /// Returns whether a variable never changes after its declaration has run.
    fn is_copyable(&self, symbol: SymbolId) -> bool {
        let scoping = self.semantic.scoping();
        if self.is_reassigned(symbol) {
            return false;
        }
        let flags = self.flags(symbol);
        if flags.contains(SymbolFlags::FunctionExpression) {
            return true;
        }
        if flags.contains(SymbolFlags::Function) {
            return false;
        }
        let is_var = flags.contains(SymbolFlags::FunctionScopedVariable);
        let node = scoping.symbol_declaration(symbol);
        // Parameters are also function-scoped, but are initialized only once.
        !(is_var && matches!(self.kind(node), AstKind::VariableDeclarator(_)))
    }

    /// Returns the offset at which the function `owner` creates the closure that contains `scope`. Returns `None` for a
    /// function declaration, because it is hoisted.
    fn creation(&self, scope: ScopeId, owner: ScopeId) -> Option<u32> {
        let scoping = self.semantic.scoping();
        let mut function = self.function_of(scope);
        while let Some(parent) = scoping.scope_parent_id(function) {
            let outer = self.function_of(parent);
            if outer == owner {
                break;
            }
            function = outer;
        }
        match self.kind(scoping.get_node_id(function)) {
            AstKind::Function(function) if function.is_function_declaration() => None,
            kind => Some(kind.span().start),
        }
    }
}

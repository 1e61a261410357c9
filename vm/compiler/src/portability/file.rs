//! Answers questions about the syntax tree of one file: where a value goes, and how imported modules are used.

use std::collections::BTreeMap;

use oxc_ast::AstKind;
use oxc_ast::ast::{
    AssignmentTarget, BindingPattern, Expression, IdentifierReference, ImportDeclaration,
    ImportDeclarationSpecifier,
};
use oxc_semantic::{NodeId, Semantic, SymbolFlags, SymbolId};
use oxc_span::GetSpan;
use vm::source::{Source, Sources, Span};

use crate::syntax::{literal_text, required_specifier};

/// The number of variables and calls through which a value is followed, which also ends cycles.
pub(super) const STEPS_MAX: usize = 4;

/// A file that is being compiled.
pub(crate) struct File<'s, 'a> {
    pub(crate) semantic: &'s Semantic<'a>,
    pub(crate) index: usize,
    pub(crate) source: &'s Source,
    pub(crate) sources: &'s Sources,
    /// The file index for each import specifier.
    pub(crate) targets: &'s BTreeMap<String, usize>,
}

/// A program-wide span, and the index of its file.
#[derive(Clone, Copy, Debug)]
pub(super) struct Site {
    pub(super) file: usize,
    pub(super) span: Span,
}

/// The span of a specifier, and the file that it refers to.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Import {
    pub(super) span: Span,
    pub(super) target: usize,
}

/// An expression that reads an imported module, or one of its members.
pub(super) struct ModuleUse<'a> {
    pub(super) specifier: &'a str,
    pub(super) member: Option<&'a str>,
    pub(super) node: NodeId,
}

impl<'a> File<'_, 'a> {
    pub(super) fn kinds(&self) -> impl Iterator<Item = (NodeId, AstKind<'a>)> {
        let nodes = self.semantic.nodes().iter();
        nodes.map(|node| (node.id(), node.kind()))
    }

    pub(super) fn kind(&self, node: NodeId) -> AstKind<'a> {
        self.semantic.nodes().kind(node)
    }

    pub(super) fn site(&self, span: oxc_span::Span) -> Site {
        let base = self.sources.file(self.index).map_or(0, |(_, base)| base);
        Site {
            file: self.index,
            span: Span::from(span).shifted(base),
        }
    }

    pub(super) fn site_of(&self, node: NodeId) -> Site {
        self.site(self.kind(node).span())
    }

    /// Returns the node that consumes a value, and the span of the operand. Type assertions, `await` and the
    /// `(0, f)` of transpilers are part of the operand.
    pub(super) fn consumer(&self, mut node: NodeId) -> (NodeId, oxc_span::Span) {
        loop {
            let (parent, span) = (
                self.semantic.nodes().parent_id(node),
                self.kind(node).span(),
            );
            match self.kind(parent) {
                AstKind::TSAsExpression(_)
                | AstKind::TSSatisfiesExpression(_)
                | AstKind::TSNonNullExpression(_)
                | AstKind::TSTypeAssertion(_)
                | AstKind::AwaitExpression(_)
                | AstKind::ChainExpression(_) => node = parent,
                AstKind::SequenceExpression(all) if all.span.end == span.end => node = parent,
                _ => return (parent, span),
            }
        }
    }

    pub(super) fn is_called(&self, node: NodeId) -> bool {
        let (consumer, span) = self.consumer(node);
        self.kind(consumer).is_callee_with_span(span)
    }

    /// Returns the ancestors of a node, innermost first, up to and including its function.
    pub(super) fn ancestors(&self, node: NodeId) -> impl Iterator<Item = AstKind<'a>> {
        let mut is_outside = false;
        let all = self.semantic.nodes().ancestor_kinds(node);
        all.take_while(move |kind| !std::mem::replace(&mut is_outside, kind.is_function_like()))
    }

    /// Returns the span of the `catch` clause in the same function that handles the errors of a node.
    pub(super) fn handler(&self, node: NodeId) -> Option<oxc_span::Span> {
        let span = self.kind(node).span();
        self.ancestors(node).find_map(|kind| match kind {
            AstKind::TryStatement(it) if it.block.span.contains_inclusive(span) => {
                Some(it.handler.as_ref()?.span)
            }
            _ => None,
        })
    }

    /// Returns the variable that a name refers to. `declare const` only gives a type to an undeclared name.
    pub(super) fn symbol(&self, name: &IdentifierReference<'a>) -> Option<SymbolId> {
        let scoping = self.semantic.scoping();
        let symbol = scoping.get_reference(name.reference_id.get()?).symbol_id();
        symbol.filter(|symbol| !scoping.symbol_flags(*symbol).contains(SymbolFlags::Ambient))
    }

    /// Returns the node that declares the variable that an expression reads.
    pub(super) fn declaration(&self, expression: &Expression<'a>) -> Option<NodeId> {
        let symbol = self.symbol(expression.get_identifier_reference()?)?;
        Some(self.semantic.scoping().symbol_declaration(symbol))
    }

    /// Returns the name of an expression that is an undeclared name.
    pub(super) fn global(&self, expression: &Expression<'a>) -> Option<&'a str> {
        let name = expression.get_identifier_reference()?;
        self.symbol(name).is_none().then(|| name.name.as_str())
    }

    /// Returns the nodes that read the value of a variable.
    pub(super) fn reads(&self, symbol: SymbolId) -> impl Iterator<Item = NodeId> {
        let references = self.semantic.scoping().get_resolved_references(symbol);
        let reads = references.filter(|reference| reference.is_read());
        reads.map(oxc_semantic::Reference::node_id)
    }

    /// Returns the variable that a declaration or an assignment writes.
    pub(super) fn written(&self, node: NodeId) -> Option<SymbolId> {
        match self.kind(node) {
            AstKind::VariableDeclarator(it) => bound(&it.id),
            AstKind::FormalParameter(it) => bound(&it.pattern),
            AstKind::AssignmentPattern(it) => bound(&it.left),
            AstKind::AssignmentExpression(it) => match &it.left {
                AssignmentTarget::AssignmentTargetIdentifier(name) => self.symbol(name),
                _ => None,
            },
            _ => None,
        }
    }

    pub(super) fn target(&self, specifier: &str) -> Option<&Source> {
        Some(self.sources.file(*self.targets.get(specifier)?)?.0)
    }

    /// Returns each node that requests a module, with its specifier and the span to report.
    pub(super) fn requests(&self) -> impl Iterator<Item = (NodeId, &'a str, oxc_span::Span)> {
        self.kinds().filter_map(|(node, kind)| {
            let (specifier, span) = match kind {
                AstKind::ImportDeclaration(it) => (it.source.value.as_str(), it.source.span),
                AstKind::ExportFromDeclaration(it) => (it.source.value.as_str(), it.source.span),
                AstKind::ExportAllDeclaration(it) => (it.source.value.as_str(), it.source.span),
                AstKind::ImportExpression(it) => (literal_text(&it.source)?, it.span),
                AstKind::CallExpression(it) => (required_specifier(it)?, it.span),
                _ => return None,
            };
            Some((node, specifier, span))
        })
    }

    pub(super) fn imports(&self) -> impl Iterator<Item = Import> {
        self.requests().filter_map(|(_, specifier, span)| {
            let (span, target) = (self.site(span).span, *self.targets.get(specifier)?);
            Some(Import { span, target })
        })
    }

    /// Returns the uses of modules other than the ordinary files of the same script or package.
    pub(super) fn module_uses(&self) -> Vec<ModuleUse<'a>> {
        let mut uses = Vec::new();
        for (node, specifier, _) in self.requests() {
            let is_empty = self.target(specifier).is_some_and(crate::modules::is_empty);
            if specifier.starts_with('.') && !is_empty {
                continue;
            }
            let mut search = Search {
                file: self,
                specifier,
                uses: &mut uses,
                variables: Vec::new(),
            };
            match self.kind(node) {
                AstKind::ImportDeclaration(import) => search.import(import),
                AstKind::CallExpression(_) | AstKind::ImportExpression(_) => search.request(node),
                _ => {}
            }
        }
        uses
    }
}

/// Returns the variable of a pattern that is a single name, with or without a default.
pub(super) fn bound(pattern: &BindingPattern<'_>) -> Option<SymbolId> {
    pattern.get_binding_identifier()?.symbol_id.get()
}

/// Follows one module through the variables of a file.
struct Search<'r, 's, 'a> {
    file: &'r File<'s, 'a>,
    specifier: &'a str,
    uses: &'r mut Vec<ModuleUse<'a>>,
    /// The variables that are known to hold the module.
    variables: Vec<SymbolId>,
}

impl<'a> Search<'_, '_, 'a> {
    fn add(&mut self, member: Option<&'a str>, node: NodeId) {
        self.uses.push(ModuleUse {
            specifier: self.specifier,
            member,
            node,
        });
    }

    fn import(&mut self, import: &ImportDeclaration<'a>) {
        for specifier in import.specifiers.iter().flatten() {
            let member = match specifier {
                ImportDeclarationSpecifier::ImportSpecifier(it) => it.imported.name().as_str(),
                _ => "default",
            };
            self.variable(specifier.local().symbol_id.get(), member);
        }
    }

    /// Follows `require(…)` or `import(…)`, which a transpiler may have wrapped in a call of a helper.
    fn request(&mut self, node: NodeId) {
        let (consumer, span) = self.file.consumer(node);
        match self.file.kind(consumer) {
            AstKind::CallExpression(call) if call.callee.span() != span => self.module(consumer),
            _ => self.module(node),
        }
    }

    fn variable(&mut self, symbol: Option<SymbolId>, member: &'a str) {
        let is_new = |symbol: &SymbolId| !self.variables.contains(symbol);
        let Some(symbol) = symbol.filter(is_new) else {
            return;
        };
        let (file, is_module) = (self.file, member == "default");
        if is_module && self.variables.len() == STEPS_MAX {
            return;
        }
        self.variables.extend(is_module.then_some(symbol));
        for node in file.reads(symbol) {
            if is_module {
                self.module(node);
            } else {
                self.add(Some(member), node);
            }
        }
    }

    fn module(&mut self, mut node: NodeId) {
        let mut consumer = self.file.consumer(node).0;
        while let AstKind::StaticMemberExpression(read) = self.file.kind(consumer) {
            if read.property.name != "default" {
                return self.add(Some(read.property.name.as_str()), consumer);
            }
            (node, consumer) = (consumer, self.file.consumer(consumer).0);
        }
        if let AstKind::VariableDeclarator(declarator) = self.file.kind(consumer)
            && let BindingPattern::ObjectPattern(pattern) = &declarator.id
        {
            for property in &pattern.properties {
                if let Some(std::borrow::Cow::Borrowed(name)) = property.key.static_name() {
                    self.variable(bound(&property.value), name);
                }
            }
        } else if let Some(symbol) = self.file.written(consumer) {
            self.variable(Some(symbol), "default");
        } else {
            self.add(None, node);
        }
    }
}

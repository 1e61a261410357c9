//! Parses an already compiled file again, so that fixes, lints and diagnostics can look up nodes by span.

use oxc_allocator::Allocator;
use oxc_ast::AstKind;
use oxc_parser::Parser;
use oxc_semantic::{NodeId, Semantic, SemanticBuilder};
use oxc_span::GetSpan;
use vm::source::{Source, Span};

use super::{parse_options, source_type};

pub(crate) struct File<'f, 'a> {
    pub(crate) source: &'f Source,
    pub(crate) semantic: &'f Semantic<'a>,
}

/// Parses a file and passes it to `read`, unless it has a syntax error. The file must already have passed the nesting
/// check.
pub(crate) fn with_file(source: &Source, read: impl FnOnce(&File<'_, '_>)) {
    let allocator = Allocator::default();
    let parsed = Parser::new(&allocator, &source.text, source_type(source))
        .with_options(parse_options())
        .parse();
    if parsed.panicked || parsed.diagnostics.has_errors() {
        return;
    }
    let built = SemanticBuilder::new()
        .with_build_nodes(true)
        .build(&parsed.program);
    read(&File {
        source,
        semantic: &built.semantic,
    });
}

impl<'a> File<'_, 'a> {
    /// Returns the outermost node with exactly this span that `pick` accepts.
    pub(crate) fn find<T>(
        &self,
        span: Span,
        pick: impl Fn(AstKind<'a>) -> Option<T>,
    ) -> Option<(NodeId, T)> {
        let nodes = self.semantic.nodes().iter();
        let mut here = nodes.filter(|node| Span::from(node.kind().span()) == span);
        here.find_map(|node| Some((node.id(), pick(node.kind())?)))
    }

    /// Returns a node's ancestors, innermost first.
    pub(crate) fn ancestors(&self, node: NodeId) -> impl Iterator<Item = AstKind<'a>> {
        self.semantic.nodes().ancestor_kinds(node)
    }

    pub(crate) fn text(&self, span: Span) -> &str {
        self.source.slice(span)
    }
}

pub(crate) fn point(offset: u32) -> Span {
    Span::new(offset, offset)
}

pub(crate) fn contains(outer: Span, inner: Span) -> bool {
    outer.start <= inner.start && inner.end <= outer.end
}

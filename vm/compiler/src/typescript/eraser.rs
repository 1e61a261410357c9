//! Collects edits and errors while the types of a file are erased.

use oxc_semantic::Scoping;
use oxc_span::Span;
use vm::codes;
use vm::source::diagnostic::Diagnostic;

use super::edits::Edits;
use crate::syntax::namespaces::Members;

pub(super) struct Eraser<'t> {
    pub(super) text: &'t str,
    pub(super) scoping: &'t Scoping,
    pub(super) members: Members,
    pub(super) edits: Edits,
    pub(super) errors: Vec<Diagnostic>,
}

impl Eraser<'_> {
    pub(super) fn reject(&mut self, span: Span, construct: &str, hint: &str) {
        let message =
            format!("{construct} is not supported because it cannot be erased like a type");
        self.errors
            .push(Diagnostic::error(codes::REFUSED, span.into(), message).with_hint(hint));
    }

    /// Returns the offset of a token (`?`, `!` or a word) between two offsets.
    pub(super) fn find(&self, mark: &str, start: u32, end: u32) -> Option<u32> {
        let part = self.text.get(start as usize..end as usize)?;
        part.find(mark).map(|at| start + at as u32)
    }

    /// Replaces a character between two offsets with a space.
    pub(super) fn blank_mark(&mut self, mark: char, start: u32, end: u32) {
        if let Some(at) = self.find(mark.encode_utf8(&mut [0; 4]), start, end) {
            self.edits.blank(at, at + 1);
        }
    }

    /// Erases a suffix such as `as T`. Inserts a semicolon if the next line would otherwise continue the expression.
    pub(super) fn blank_suffix(&mut self, start: u32, end: u32) {
        let rest = self.text.get(end as usize..).unwrap_or_default();
        let next = rest.trim_start();
        let on_new_line = rest[..rest.len() - next.len()].contains('\n');
        if on_new_line && next.starts_with(['(', '[', '`']) {
            self.edits.blank_statement(Span::new(start, end));
        } else {
            self.edits.blank(start, end);
        }
    }
}

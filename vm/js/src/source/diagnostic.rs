//! Errors and warnings about a script, from the compiler and the build stage.
//!
//! Each has a stable code, a span and usually a hint. They render as plain or coloured text with the source line
//! underlined.

use annotate_snippets::{Annotation, AnnotationKind, Level, Renderer, Snippet};

use crate::codes::ErrorCode;
use crate::source::{Lookup, Position, Source, Span};

/// The severity of a diagnostic.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Severity {
    /// The script cannot be deployed.
    Error,
    /// A lint. The script can be deployed.
    Warning,
}

/// An error or warning about a script.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Diagnostic {
    /// Its severity.
    pub severity: Severity,
    /// Stable code.
    pub code: ErrorCode,
    /// A one-line description of the problem.
    pub message: String,
    /// The source range that it points at.
    pub span: Span,
    /// The text next to the underline. May be empty.
    pub label: String,
    /// Other relevant ranges, with their labels.
    pub related: Vec<(Span, String)>,
    /// Additional explanations.
    pub notes: Vec<String>,
    /// Advice on how to fix the problem.
    pub hint: Option<String>,
    /// An automatic fix.
    pub fix: Option<Fix>,
    /// Context from which a fix can be derived.
    pub repair: Option<Repair>,
}

/// Context for deriving a fix that the source text alone does not provide.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Repair {
    /// The wait whose message a `…Handle` shorthand or a curried updater implicitly refers to.
    Message(Span),
    /// The index of the list element that is not a command.
    Element(usize),
    /// The function that did not return a command.
    Body(Span),
}

/// A source edit that resolves a diagnostic.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Fix {
    /// A short description.
    pub title: String,
    /// Ranges and their replacements, sorted and not overlapping.
    pub edits: Vec<(Span, String)>,
}

impl Fix {
    /// Creates a fix from edits in any order.
    pub fn new(title: impl Into<String>, mut edits: Vec<(Span, String)>) -> Fix {
        edits.sort();
        Fix {
            title: title.into(),
            edits,
        }
    }
}

impl Diagnostic {
    /// Creates an error.
    pub fn error(code: ErrorCode, span: Span, message: impl Into<String>) -> Diagnostic {
        Diagnostic {
            severity: Severity::Error,
            code,
            message: message.into(),
            span,
            label: String::new(),
            related: Vec::new(),
            notes: Vec::new(),
            hint: None,
            fix: None,
            repair: None,
        }
    }

    /// Creates a warning.
    pub fn lint(code: ErrorCode, span: Span, message: impl Into<String>) -> Diagnostic {
        Diagnostic {
            severity: Severity::Warning,
            ..Diagnostic::error(code, span, message)
        }
    }

    /// Sets the text next to the underline.
    pub fn with_label(mut self, label: impl Into<String>) -> Diagnostic {
        self.label = label.into();
        self
    }

    /// Sets the hint.
    pub fn with_hint(mut self, hint: impl Into<String>) -> Diagnostic {
        self.hint = Some(hint.into());
        self
    }

    /// Sets the automatic fix.
    pub fn with_fix(mut self, fix: Fix) -> Diagnostic {
        self.fix = Some(fix);
        self
    }

    /// Sets the context for deriving a fix.
    pub fn with_repair(mut self, repair: Repair) -> Diagnostic {
        self.repair = Some(repair);
        self
    }

    /// Adds a note.
    pub fn with_note(mut self, note: impl Into<String>) -> Diagnostic {
        self.notes.push(note.into());
        self
    }

    /// Adds a related range.
    pub fn with_related(mut self, span: Span, label: impl Into<String>) -> Diagnostic {
        self.related.push((span, label.into()));
        self
    }

    /// Applies a function to its span, its related spans and the spans of its fix.
    pub fn each_span(&mut self, change: impl Fn(&mut Span)) {
        change(&mut self.span);
        self.related.iter_mut().for_each(|(span, _)| change(span));
        let edits = self.fix.iter_mut().flat_map(|fix| &mut fix.edits);
        edits.for_each(|(span, _)| change(span));
    }

    /// Returns the line and column of its start.
    pub fn position(&self, sources: &impl Lookup) -> Position {
        let found = sources.file_at(self.span.start);
        found.map_or(Position { line: 1, column: 1 }, |(source, base)| {
            source.position(self.span.start - base)
        })
    }

    /// Renders the diagnostic with the source line underlined. Related ranges in other files follow below.
    pub fn render(&self, sources: &impl Lookup, colours: bool) -> String {
        let mut marks: Vec<Mark<'_>> = Vec::new();
        let related = self.related.iter();
        let spans = std::iter::once((AnnotationKind::Primary, self.span, &self.label))
            .chain(related.map(|(span, label)| (AnnotationKind::Context, *span, label)));
        for (kind, span, label) in spans {
            let Some((source, base)) = sources.file_at(span.start) else {
                continue;
            };
            let mut annotation = kind.span(range(source, base, span));
            if !label.is_empty() {
                annotation = annotation.label(label);
            }
            match marks.iter_mut().find(|mark| mark.base == base) {
                Some(mark) => mark.annotations.push(annotation),
                None => marks.push(Mark {
                    source,
                    base,
                    annotations: vec![annotation],
                }),
            }
        }
        let snippets = marks.into_iter().map(|mark| {
            Snippet::source(&mark.source.text)
                .path(&mark.source.name)
                .fold(true)
                .annotations(mark.annotations)
        });
        let level = match self.severity {
            Severity::Error => Level::ERROR,
            Severity::Warning => Level::WARNING,
        };
        let mut group = level
            .primary_title(&self.message)
            .id(self.code.code)
            .elements(snippets);
        group = group.elements(self.notes.iter().map(|note| Level::NOTE.message(note)));
        group = group.elements(self.hint.iter().map(|hint| Level::HELP.message(hint)));
        let renderer = if colours {
            Renderer::styled()
        } else {
            Renderer::plain()
        };
        renderer.render(&[group])
    }
}

/// The annotations in one file.
struct Mark<'s> {
    source: &'s Source,
    base: u32,
    annotations: Vec<Annotation<'s>>,
}

/// Converts a span to a byte range of its file, clamped to the text.
fn range(source: &Source, base: u32, span: Span) -> std::ops::Range<usize> {
    let boundary = |offset: u32| {
        let mut at = (offset.saturating_sub(base) as usize).min(source.text.len());
        while !source.text.is_char_boundary(at) {
            at -= 1;
        }
        at
    };
    let start = boundary(span.start);
    start..boundary(span.end).max(start)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::codes;
    use crate::source::Sources;

    #[test]
    fn spans_are_shown_with_their_files() {
        let mut sources = Sources::from(Source::new("a.js", "import { x } from './b.js'"));
        let base = sources.add(Source::new("b.js", "const y = 1"));
        let text = Diagnostic::error(codes::IMPORT, Span::new(9, 10), "`x` is not there")
            .with_related(Span::new(base + 6, base + 7), "this is")
            .render(&sources, false);
        let expected = "error[E0109]: `x` is not there\n --> a.js:1:10\n  |\n1 | import { x } from './b.js'\n  |          ^\n  |\n ::: b.js:1:7\n  |\n1 | const y = 1\n  |       - this is";
        assert_eq!(text, expected);
    }

    #[test]
    fn the_source_line_is_underlined() {
        let source = Source::new("a.js", "const x = 1\nawait x\n");
        let text = Diagnostic::error(
            codes::REFUSED,
            Span::new(12, 17),
            "`await` is not part of the language",
        )
        .with_label("here")
        .with_hint("write `call(F, msg, m => …)`")
        .render(&source, false);
        let expected = "error[E0102]: `await` is not part of the language\n --> a.js:2:1\n  |\n2 | await x\n  | ^^^^^ here\n  |\n  = help: write `call(F, msg, m => …)`";
        assert_eq!(text, expected);
    }

    #[test]
    fn spans_outside_the_source_do_not_panic() {
        let source = Source::new("a.js", "é");
        assert!(
            Diagnostic::error(codes::SYNTAX, Span::new(1, 900), "x")
                .render(&source, false)
                .contains("a.js")
        );
    }
}

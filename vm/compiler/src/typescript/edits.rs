//! Text edits that preserve line numbers.

use oxc_span::Span;

/// A set of edits. Two edits must be disjoint, or one must contain the other.
#[derive(Default)]
pub(super) struct Edits {
    all: Vec<(Span, Edit)>,
}

enum Edit {
    /// Replaces a range with spaces, optionally starting with the given character.
    Blank(Option<char>),
    /// Replaces a range with text, padded with line breaks to preserve the line count.
    Text(String),
}

impl Edits {
    /// Replaces a range with spaces.
    pub(super) fn blank(&mut self, start: u32, end: u32) {
        if start < end {
            self.all.push((Span::new(start, end), Edit::Blank(None)));
        }
    }

    /// Replaces a statement or member with spaces and a semicolon, which keeps its neighbors separate.
    pub(super) fn blank_statement(&mut self, span: Span) {
        self.all.push((span, Edit::Blank(Some(';'))));
    }

    /// Replaces a range, which may be empty, with `text`.
    pub(super) fn replace(&mut self, start: u32, end: u32, text: impl Into<String>) {
        self.all
            .push((Span::new(start, end), Edit::Text(text.into())));
    }

    pub(super) fn apply(mut self, text: &str) -> String {
        // If two edits start at the same offset, the longer one wins.
        self.all
            .sort_by_key(|(span, _)| (span.start, std::cmp::Reverse(span.end)));
        let mut out = String::with_capacity(text.len());
        let mut at = 0;
        for (span, edit) in &self.all {
            let (start, end) = (span.start as usize, span.end as usize);
            if start < at {
                continue;
            }
            out.push_str(&text[at..start]);
            match edit {
                Edit::Blank(first) => blank_into(&text[start..end], *first, &mut out),
                Edit::Text(new) => {
                    out.push_str(new);
                    let lines = |text: &str| text.matches('\n').count();
                    let missing = lines(&text[start..end]).saturating_sub(lines(new));
                    out.extend(std::iter::repeat_n('\n', missing));
                }
            }
            at = end;
        }
        out.push_str(&text[at..]);
        out
    }
}

fn blank_into(text: &str, first: Option<char>, out: &mut String) {
    let mut first = first;
    for c in text.chars() {
        match c {
            '\n' | '\r' | '\u{2028}' | '\u{2029}' => out.push(c),
            _ => out.push(first.take().unwrap_or(' ')),
        }
    }
}

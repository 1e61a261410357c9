//! Renders runtime errors of scripts like compiler diagnostics, with the source line.

use server::terminal::escape;
use vm::Diagnostic;
use vm::error::StackFrame;
use vm::source::Span;
use vm::{ScriptError, Source, codes};

/// Renders an error, underlining the line of its innermost frame. `files` maps the file names in frames to sources.
#[must_use]
pub(crate) fn rendered(error: &ScriptError, files: &[(&str, &Source)], colours: bool) -> String {
    let source_of = |frame: &StackFrame| {
        let found = files.iter().find(|(name, _)| *name == frame.file);
        found.map(|(_, source)| *source)
    };
    let first = error.stack.first();
    let location = first.and_then(|frame| {
        let source = source_of(frame)?;
        Some((source, offset(source, frame.line, frame.column)))
    });
    let code = codes::ALL.iter().find(|code| code.code == error.code);
    let (Some((source, at)), Some(code)) = (location, code) else {
        return escape(&error.to_string()).into_owned();
    };
    let mut diagnostic = Diagnostic::error(*code, Span::new(at, at + 1), error.message.clone());
    for frame in error.stack.iter().skip(1) {
        let file = source_of(frame).map_or(frame.file.as_str(), |source| &source.name);
        let called = format!(
            "called from {} ({file}:{}:{})",
            frame.function, frame.line, frame.column
        );
        diagnostic = diagnostic.with_note(called);
    }
    diagnostic.render(source, colours)
}

/// Converts a line and a character column into a byte offset.
fn offset(source: &Source, line: u32, column: u32) -> u32 {
    let mut at = 0;
    for (number, text) in source.text.split_inclusive('\n').enumerate() {
        if number + 1 == line as usize {
            let columns = text.char_indices().nth(column as usize - 1);
            return (at + columns.map_or(text.len(), |(inside, _)| inside)) as u32;
        }
        at += text.len();
    }
    at as u32
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn offsets_count_characters_of_a_line() {
        let source = Source::new("a.js", "é\naéb\n");
        assert_eq!(offset(&source, 2, 3), 6);
        assert_eq!(offset(&source, 9, 1), 8);
    }
}

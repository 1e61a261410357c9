//! Prints tables, JSON and errors. Output for people passes through here, which escapes its control characters
//! and hides readable secrets.

mod indent;
pub(crate) mod story;

use std::io::IsTerminal;
use std::sync::atomic::{AtomicBool, Ordering};

use api::Problem;
use comfy_table::{ContentArrangement, Table, presets};
use serde::Serialize;
use server::known_secrets::redact;
pub(crate) use server::terminal::shell_word;
use server::terminal::{escape, escape_styled};

/// Returns whether standard error may be coloured.
#[must_use]
pub fn colours() -> bool {
    std::env::var_os("NO_COLOR").is_none_or(|value| value.is_empty())
        && std::io::stderr().is_terminal()
}

/// Prints a value as indented JSON. Escaping the control characters that JSON allows in strings keeps the value.
pub fn json<T: Serialize>(value: &T) -> anyhow::Result<()> {
    lines(&indent::indented(&serde_json::to_string(value)?));
    Ok(())
}

/// Whether standard output is reserved for [`event`].
static IS_RESERVED: AtomicBool = AtomicBool::new(false);

/// Reserves standard output for [`event`]. Other lines go to standard error from now on.
pub fn reserve_stdout() {
    IS_RESERVED.store(true, Ordering::Relaxed);
}

/// Prints an event as a line of JSON, if standard output is reserved for events.
pub fn event(event: &serde_json::Value) {
    if IS_RESERVED.load(Ordering::Relaxed) {
        write_line(std::io::stdout().lock(), &redact(&event.to_string()));
    }
}

/// Prints a line to standard output, with its control characters escaped, so that a key in it cannot forge another.
pub fn line(text: &str) {
    lines(&redact(text).replace('\n', "\\n"));
}

/// Like [`line()`], but keeps the line feeds.
pub fn lines(text: &str) {
    exact_line(&escape(&redact(text)));
}

/// Like [`line()`], for text that Troupe has coloured.
pub(crate) fn styled_line(text: &str) {
    if colours() || std::io::stdout().is_terminal() {
        exact_line(&escape_styled(&redact(text)));
    } else {
        lines(text);
    }
}

/// Prints source code or a patch, which must stay exact if it is piped.
pub(crate) fn source(text: &str) {
    if std::io::stdout().is_terminal() {
        lines(&text.replace("\r\n", "\n"));
    } else {
        exact_line(text);
    }
}

/// Prints a line to standard error, with its control characters escaped. This crate's `eprintln!` calls it.
pub(crate) fn note(message: std::fmt::Arguments<'_>) {
    std::eprintln!("{}", escape(&redact(&message.to_string())));
}

/// Like [`note`], for text that was rendered with [`colours`].
pub(crate) fn styled_note(text: &str) {
    if colours() {
        std::eprintln!("{}", escape_styled(&redact(text)));
    } else {
        eprintln!("{text}");
    }
}

/// Prints a line for programs, such as JSON, without escaping it. Exits silently if the pipe is closed.
pub(crate) fn exact_line(text: &str) {
    if IS_RESERVED.load(Ordering::Relaxed) {
        write_line(std::io::stderr().lock(), text);
    } else {
        write_line(std::io::stdout().lock(), text);
    }
}

fn write_line(mut out: impl std::io::Write, text: &str) {
    if writeln!(out, "{text}").is_err() {
        std::process::exit(0);
    }
}

/// Truncates `text` on a terminal, but not if the output is piped.
#[must_use]
pub fn fitting(text: &str, chars_max: usize) -> String {
    if std::io::stdout().is_terminal() {
        shortened(text, chars_max)
    } else {
        text.to_owned()
    }
}

/// Truncates `text` to `chars_max` characters, ending in an ellipsis.
#[must_use]
pub fn shortened(text: &str, chars_max: usize) -> String {
    if text.chars().count() <= chars_max {
        return text.to_owned();
    }
    let kept: String = text.chars().take(chars_max - 1).collect();
    format!("{kept}…")
}

/// Prints rows under a heading.
pub fn table(heading: &[&str], rows: impl IntoIterator<Item = Vec<String>>) {
    let mut table = Table::new();
    table
        .load_preset(presets::NOTHING)
        .set_content_arrangement(ContentArrangement::Disabled);
    table.set_header(heading.iter().map(|cell| cell.to_uppercase()));
    for row in rows {
        // Escapes change the width of a cell, and a line feed in it would look like another row.
        table.add_row(row.iter().map(|cell| escape(cell).replace('\n', "\\n")));
    }
    for column in table.column_iter_mut() {
        column.set_padding((0, 2));
    }
    lines(&table.trim_fmt());
}

/// Prints an error to standard error, with its causes and hint.
pub fn error(error: &anyhow::Error) {
    let (red, bold, end) = if colours() {
        ("\x1b[1;31m", "\x1b[1m", "\x1b[0m")
    } else {
        ("", "", "")
    };
    if let Some(problem) = error.downcast_ref::<Problem>() {
        for diagnostic in &problem.diagnostics {
            eprintln!("{diagnostic}");
        }
        std::eprintln!(
            "{red}error[{}]{end}{bold}: {}{end}",
            escape(&problem.code),
            escape(&problem.title)
        );
        if !problem.detail.is_empty() {
            eprintln!("  {}", problem.detail);
        }
        for frame in &problem.stack {
            eprintln!(
                "    at {} ({}:{}:{})",
                frame.function, frame.file, frame.line, frame.column
            );
        }
        if let Some(hint) = &problem.hint {
            std::eprintln!("{bold}hint{end}: {}", escape(hint));
        }
        return;
    }
    std::eprintln!("{red}error{end}: {}", escape(&redact(&error.to_string())));
    for cause in error.chain().skip(1) {
        eprintln!("  caused by: {cause}");
    }
}

/// Formats a number with its noun: "1 test" or "2 tests".
pub fn count(number: usize, noun: &str) -> String {
    format!("{number} {noun}{}", if number == 1 { "" } else { "s" })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_text_is_truncated_by_characters() {
        assert_eq!(shortened("äpfel", 5), "äpfel");
        assert_eq!(shortened("äpfel", 4), "äpf…");
    }
}

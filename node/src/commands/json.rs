//! Reads JSON input from an argument, a file or standard input.

use std::io::Read;
use std::path::Path;

use anyhow::{Context, anyhow};
use api::JsonText;

/// Parses a JSON argument. `name` identifies the argument in the error.
pub(super) fn argument(name: &str, text: &str) -> anyhow::Result<JsonText> {
    let text = argument_text(text)?;
    JsonText::parse(&text).map_err(|error| {
        anyhow!(
            "{name} is not valid JSON: {error}\nhint: use single quotes for the shell and double quotes for \
             strings: '{{ \"type\": \"HELLO\" }}'"
        )
    })
}

/// Returns the argument itself, or standard input for `-`.
pub(super) fn argument_text(argument: &str) -> anyhow::Result<String> {
    match argument {
        "-" => read(Path::new("-")),
        // The shell may have substituted a file's content, including its byte order mark.
        typed => Ok(vm::data::decode_text(typed.as_bytes())?.into_owned()),
    }
}

/// Reads a text file, or standard input for `-`.
pub(super) fn read(path: &Path) -> anyhow::Result<String> {
    let mut bytes = Vec::new();
    let (name, done) = if path == Path::new("-") {
        let read = std::io::stdin().read_to_end(&mut bytes);
        ("standard input".to_owned(), read.map(drop))
    } else {
        let read = std::fs::read(path).map(|read| bytes = read);
        (format!("`{}`", path.display()), read)
    };
    done.with_context(|| format!("cannot read {name}"))?;
    let text = vm::data::decode_text(&bytes).with_context(|| format!("cannot read {name}"))?;
    Ok(text.into_owned())
}

//! Reads JSON input from an argument, a file or standard input.

use std::io::Read;
use std::path::Path;

use anyhow::{Context, anyhow, ensure};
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

/// Parses the message of `send` or `call`: JSON, or the name of a handler followed by its arguments.
pub(super) fn message(first: &str, arguments: &[String]) -> anyhow::Result<JsonText> {
    let is_literal = arguments.is_empty() && JsonText::parse(first).is_ok();
    if is_literal || !is_handler_name(first) {
        ensure!(
            arguments.is_empty(),
            "unexpected argument `{}` after the message\nhint: quote a JSON message as one argument, or name a \
             handler first: `add 3`",
            arguments.join(" ")
        );
        return argument("the message", first);
    }
    let values = arguments.iter().enumerate().map(|(at, text)| {
        // Text that starts like an object, an array or a string is mistyped JSON rather than plain text.
        let is_json =
            text == "-" || text.starts_with(['{', '[', '"']) || JsonText::parse(text).is_ok();
        if is_json {
            argument(&format!("argument {} of `{first}`", at + 1), text)
        } else {
            Ok(JsonText::of(quoted(text)))
        }
    });
    let values = JsonText::list(&values.collect::<anyhow::Result<Vec<_>>>()?);
    Ok(JsonText::of(format!(
        "{{\"type\":{},\"args\":{values}}}",
        quoted(first)
    )))
}

fn is_handler_name(text: &str) -> bool {
    let is_letter = |letter: char| letter.is_alphabetic() || letter == '_' || letter == '$';
    text.starts_with(is_letter)
        && text
            .chars()
            .all(|letter| is_letter(letter) || letter.is_numeric())
}

fn quoted(text: &str) -> String {
    serde_json::Value::from(text).to_string()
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

#[cfg(test)]
mod tests {
    use super::*;

    fn parsed(words: &[&str]) -> Result<String, String> {
        let arguments: Vec<String> = words[1..].iter().map(ToString::to_string).collect();
        let parsed = message(words[0], &arguments);
        parsed
            .map(|json| json.to_string())
            .map_err(|error| error.to_string())
    }

    #[test]
    fn a_message_is_json_or_a_handler_with_arguments() {
        for (words, expected) in [
            (&["{\"a\":1}"][..], "{\"a\":1}"),
            (&["null"], "null"),
            (&["reset"], r#"{"type":"reset","args":[]}"#),
            (
                &["add", "-3", "ann", "\"7\"", "[true]"],
                r#"{"type":"add","args":[-3,"ann","7",[true]]}"#,
            ),
        ] {
            assert_eq!(parsed(words).as_deref(), Ok(expected));
        }
        for (words, expected) in [
            (&["{a:1}"][..], "the message is not valid JSON"),
            (&["{\"a\":", "1}"], "unexpected argument `1}`"),
            (&["add", "{a:1}"], "argument 1 of `add` is not valid JSON"),
        ] {
            assert!(
                parsed(words).unwrap_err().starts_with(expected),
                "{words:?}"
            );
        }
    }
}

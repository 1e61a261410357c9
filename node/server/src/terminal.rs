//! Makes users' text safe to show on a terminal, and to paste into a shell.

use std::borrow::Cow;

/// Returns whether a character can command a terminal, or reorder the text around it.
fn is_unsafe(character: char) -> bool {
    character.is_control() && !matches!(character, '\n' | '\t')
        || matches!(character, '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
}

/// Escapes control characters other than line feeds and tabs. The escapes are those of JSON, so a JSON string in the
/// text keeps its value.
#[must_use]
pub fn escape(text: &str) -> Cow<'_, str> {
    if !text.contains(is_unsafe) {
        return Cow::Borrowed(text);
    }
    let mut escaped = String::with_capacity(text.len());
    for character in text.chars() {
        match character {
            '\r' => escaped.push_str("\\r"),
            _ if is_unsafe(character) => {
                escaped.push_str(&format!("\\u{:04x}", u32::from(character)));
            }
            _ => escaped.push(character),
        }
    }
    Cow::Owned(escaped)
}

/// Like [`escape`], but keeps the sequences that set a colour or a font style.
#[must_use]
pub fn escape_styled(text: &str) -> String {
    let mut parts = text.split("\x1b[");
    let mut escaped = escape(parts.next().unwrap_or_default()).into_owned();
    for part in parts {
        let command = part.trim_start_matches(|it: char| it.is_ascii_digit() || it == ';');
        escaped.push_str(if command.starts_with('m') {
            "\x1b["
        } else {
            "\\u001b["
        });
        escaped.push_str(&escape(part));
    }
    escaped
}

/// Quotes a word for a POSIX shell, if it needs that. The result has no control characters.
#[must_use]
pub fn shell_word(word: &str) -> String {
    let is_plain =
        |character: char| character.is_alphanumeric() || "-_./+,@%:=~".contains(character);
    // Shells expand `~`, and zsh also `=`, at the start of a word.
    if !word.is_empty()
        && !word.starts_with(['=', '~'])
        && !word.contains("=~")
        && word.chars().all(is_plain)
    {
        return word.to_owned();
    }
    let is_hidden = |character: char| character.is_control() || is_unsafe(character);
    if !word.contains(is_hidden) {
        return format!("'{}'", word.replace('\'', r"'\''"));
    }
    let mut quoted = String::from("$'");
    for character in word.chars() {
        if is_hidden(character) || matches!(character, '\'' | '\\') {
            for byte in character.to_string().bytes() {
                quoted.push_str(&format!("\\{byte:03o}"));
            }
        } else {
            quoted.push(character);
        }
    }
    quoted.push('\'');
    quoted
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn control_characters_become_text() {
        let text = "ä\t\x1b[31m\r\x07\u{9b}\u{202e}\n";
        assert_eq!(escape(text), "ä\t\\u001b[31m\\r\\u0007\\u009b\\u202e\n");
        let json = serde_json::to_string(text).unwrap();
        assert_eq!(
            serde_json::from_str::<String>(&escape(&json)).unwrap(),
            text
        );
    }

    #[test]
    fn styled_text_keeps_only_its_styles() {
        let escaped = escape_styled("\x1b[1;31ma\x1b[2K\x1b]0;b\x1b[0m");
        assert_eq!(escaped, "\x1b[1;31ma\\u001b[2K\\u001b]0;b\x1b[0m");
    }

    #[test]
    fn a_shell_reads_a_quoted_word_back() {
        for word in [
            "",
            "Order/7",
            "a|b c",
            "it's $HOME *",
            "~",
            "\x1b1\n'\\ä\u{202e}",
        ] {
            let script = format!("printf '[%s]' {} end", escape(&shell_word(word)));
            let output = std::process::Command::new("bash")
                .args(["-c", &script])
                .output();
            assert_eq!(
                output.unwrap().stdout,
                format!("[{word}][end]").into_bytes()
            );
        }
    }
}

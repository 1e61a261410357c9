//! Splits source text, so that it can be compared without its layout and with other names.

/// Returns the words and the other characters of some code, without `export`, the final semicolon, and the lines that
/// have only a comment.
pub(super) fn words(text: &str) -> Vec<&str> {
    let is_letter = |character: char| character.is_alphanumeric() || "_$#".contains(character);
    let mut words = Vec::new();
    for line in text.lines().map(str::trim) {
        let mut rest = if line.starts_with("//") { "" } else { line };
        while let Some(first) = rest.chars().next() {
            let length = rest.find(|next| !is_letter(next)).unwrap_or(rest.len());
            let (word, after) = rest.split_at(length.max(first.len_utf8()));
            if !(words.is_empty() && matches!(word, "export" | "default")) {
                words.push(word);
            }
            rest = after.trim_start();
        }
    }
    words.pop_if(|last| *last == ";");
    words
}

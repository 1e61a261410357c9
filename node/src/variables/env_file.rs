//! Parses the format of `node --env-file`. Unlike the common crates, it never expands `$`, which passwords contain, and
//! it skips the lines that are meant for other tools.

use std::collections::BTreeMap;

/// Returns the values, and warnings about probable mistakes. These never quote a value.
pub(super) fn parse(text: &str) -> (BTreeMap<String, String>, Vec<String>) {
    let mut warnings = Vec::new();
    let mut values = BTreeMap::new();
    // Node.js drops every CR, and so reads a file with CR line ends as one value that includes the later secrets.
    let lines = text.split('\n').map(|line| line.trim_end_matches('\r'));
    let text = Vec::from_iter(lines).join("\n").replace('\r', "\n");
    let mut rest = text.trim_start_matches('\u{feff}');
    while !rest.is_empty() {
        let (line, mut next) = rest.split_once('\n').unwrap_or((rest, ""));
        let words = line.trim().trim_start_matches("export ");
        if let Some((name, after)) = words.split_once([':', ' ', '\t'])
            && super::is_name(name)
            && name == name.to_ascii_uppercase()
            && !after.trim_start().starts_with('=')
        {
            warnings.push(format!(
                "{name} is not set, because no `=` follows its name"
            ));
        }
        if let Some((name, value)) = line
            .split_once('=')
            .filter(|_| !line.trim_start().starts_with('#'))
        {
            let from_value = &rest[line.len() - value.trim_start().len()..];
            let value = match quoted(from_value) {
                Some((inside, after)) => {
                    next = after.split_once('\n').unwrap_or_default().1;
                    inside
                }
                None if from_value.starts_with(['"', '\'', '`']) => {
                    warnings.push(format!(
                        "the quote of {} is not closed, so it is part of the value",
                        name.trim()
                    ));
                    value.trim().to_owned()
                }
                None => value
                    .split('#')
                    .next()
                    .unwrap_or_default()
                    .trim()
                    .to_owned(),
            };
            let name = name.trim();
            values.insert(
                name.strip_prefix("export ")
                    .unwrap_or(name)
                    .trim()
                    .to_owned(),
                value,
            );
        }
        rest = next;
    }
    values.remove("");
    (values, warnings)
}

/// Returns the contents of the quotation marks with which a text starts, and what follows them.
fn quoted(text: &str) -> Option<(String, &str)> {
    let quote = text
        .chars()
        .next()
        .filter(|first| "\"'`".contains(*first))?;
    let (inside, after) = text[1..].split_once(quote)?;
    let inside = if quote == '"' {
        inside.replace("\\n", "\n")
    } else {
        inside.to_owned()
    };
    Some((inside, after))
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_file_is_read_as_node_reads_it() {
        let text = "\u{feff}# note\r\nexport A = one two # note\r\nB='p$a#s'\nC=\"x\\ny\nz\" # note\nD=\n[section]\n\
                    E.F-G=a=b\n=nameless\n  # H=1\nI=\"open";
        let values = Vec::from_iter(super::parse(text).0.into_values());
        assert_eq!(values, ["one two", "p$a#s", "x\ny\nz", "", "a=b", "\"open"]);
    }

    #[test]
    fn any_line_end_separates_variables() {
        for end in ["\n", "\r\n", "\r", "\r\r\n"] {
            let text = ["# note", "A=1", "B='x", "y'", "C=3\nD=4", ""].join(end);
            let values = Vec::from_iter(super::parse(&text).0.into_values());
            assert_eq!(values, ["1", "x\ny", "3", "4"], "{end:?}");
        }
    }

    #[test]
    fn probable_mistakes_get_a_warning() {
        let (_, warnings) =
            super::parse("A = 1\nB='x\nC: y'\n# D: 1\nURL: db://hidden?a=b\nKEY=\"hidden\nE=a b");
        assert_eq!(
            warnings,
            [
                "URL is not set, because no `=` follows its name",
                "the quote of KEY is not closed, so it is part of the value"
            ]
        );
    }
}

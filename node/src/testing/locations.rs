//! Maps the engine's stack traces and script errors to source locations and excerpts.

use vm::{ScriptError, Source};

use super::bundle::{Bundle, TestScript};
use super::modules::file_of;
use super::outcome::SourceLocation;
use crate::script_errors;

/// Returns the locations of a stack trace that are in the bundle, innermost first.
pub(super) fn locations(stack: &str, bundle: &Bundle) -> Vec<SourceLocation> {
    stack
        .lines()
        .filter_map(|line| parse_frame(line.trim().strip_prefix("at ")?))
        .filter(|location| bundle.modules.contains_key(&location.file))
        .collect()
}

/// Parses `name (file:line:column)` or `file:line:column`.
fn parse_frame(frame: &str) -> Option<SourceLocation> {
    let inside = frame.rsplit_once(" (").map_or(frame, |(_, inside)| inside);
    let inside = inside.trim_end_matches(')');
    let (rest, column) = inside.rsplit_once(':')?;
    let (file, line) = rest.rsplit_once(':')?;
    Some(SourceLocation {
        file: file_of(file).to_owned(),
        line: line.parse().ok()?,
        column: column.parse().ok()?,
    })
}

/// Formats a location and its source line, with a marker under the column.
pub(super) fn excerpt(location: &SourceLocation, bundle: &Bundle) -> String {
    let mut text = format!("at {}:{}:{}", location.file, location.line, location.column);
    let module = bundle.modules.get(&location.file);
    let line = module.and_then(|module| module.source.text.lines().nth(location.line as usize - 1));
    if let Some(line) = line {
        let number = location.line.to_string();
        let margin = " ".repeat(number.len());
        let before: String = line
            .chars()
            .take(location.column as usize - 1)
            .map(|c| if c == '\t' { '\t' } else { ' ' })
            .collect();
        text.push_str(&format!("\n  {number} | {line}\n  {margin} | {before}^"));
    }
    text
}

/// Returns the dotted name that ends at a location, such as `a.b` for the location of `b`.
pub(super) fn expression(location: &SourceLocation, bundle: &Bundle) -> Option<String> {
    let module = bundle.modules.get(&location.file)?;
    let line = module.source.text.lines().nth(location.line as usize - 1)?;
    name_at(line, location.column as usize - 1)
}

fn name_at(line: &str, column: usize) -> Option<String> {
    let characters: Vec<char> = line.chars().collect();
    let is_name = |c: char| c.is_alphanumeric() || c == '_' || c == '$';
    let behind = characters.get(column..)?.iter();
    let length = behind.take_while(|character| is_name(**character)).count();
    let before = characters[..column].iter().rev();
    let start = column
        - before
            .take_while(|character| is_name(**character) || **character == '.')
            .count();
    let name: String = characters[start..column + length].iter().collect();
    let name = name.trim_start_matches('.');
    (length > 0).then(|| name.to_owned())
}

/// Renders a script error, showing files by path instead of by their names in the program.
pub(super) fn script_error(error: &ScriptError, script: &TestScript, colours: bool) -> String {
    let names = script.script.program().sources().iter();
    let files: Vec<(&str, &Source)> = names
        .map(|source| source.name.as_str())
        .zip(&script.files)
        .collect();
    script_errors::rendered(error, &files, colours)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn frames_are_read_in_both_forms() {
        let found = parse_frame("f (a/b:c.test.js:3:14)").unwrap();
        assert_eq!(
            (found.file.as_str(), found.line, found.column),
            ("a/b:c.test.js", 3, 14)
        );
        assert_eq!(parse_frame("x.js#text:1:2").unwrap().file, "x.js");
        assert_eq!(parse_frame("native"), None);
    }

    #[test]
    fn name_at_includes_the_dotted_prefix() {
        let line = "  await a.b.cde(1); f(x).g(); (0)()";
        let at = |name: &str| name_at(line, line.find(name).unwrap());
        assert_eq!(at("cde").as_deref(), Some("a.b.cde"));
        assert_eq!(at("g()").as_deref(), Some("g"));
        assert_eq!(at("(0)"), None);
        assert_eq!(name_at(line, 99), None);
    }
}

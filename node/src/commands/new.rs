//! `troupe new`: creates a JavaScript or TypeScript project with a worker, a test and type declarations.

use std::path::Path;

use anyhow::{Context, bail};

use crate::arguments::NewArguments;
use crate::output;

/// Pairs of file name and content.
type Files = [(&'static str, &'static str)];

/// The files common to both languages, except the README.
const FILES: &Files = &[
    (
        "messages.jsonl",
        include_str!("../templates/messages.jsonl"),
    ),
    ("troupe.d.ts", compiler::TYPES),
    ("troupe-testing.d.ts", compiler::TESTING_TYPES),
    (".gitignore", include_str!("../templates/gitignore")),
];

const JAVASCRIPT: &Files = &[
    ("counter.js", include_str!("../templates/counter.js")),
    (
        "counter.test.js",
        include_str!("../templates/counter.test.js"),
    ),
    ("jsconfig.json", include_str!("../templates/jsconfig.json")),
];

const TYPESCRIPT: &Files = &[
    ("counter.ts", include_str!("../templates/counter.ts")),
    (
        "counter.test.ts",
        include_str!("../templates/counter.test.ts"),
    ),
    ("tsconfig.json", include_str!("../templates/tsconfig.json")),
];

/// The README for JavaScript. `NAME` is replaced with the directory's name.
const README: &str = include_str!("../templates/README.md");

pub(super) fn run(arguments: &NewArguments) -> anyhow::Result<()> {
    let folder = &arguments.name;
    let shown = folder.display();
    if !is_free(folder).with_context(|| format!("cannot create `{shown}`"))? {
        bail!("`{shown}` already exists and is not empty; choose another directory");
    }
    std::fs::create_dir_all(folder).with_context(|| format!("cannot create `{shown}`"))?;
    let (files, end) = match arguments.typescript {
        true => (TYPESCRIPT, "ts"),
        false => (JAVASCRIPT, "js"),
    };
    let write = |file: &str, text: &str| {
        let path = folder.join(file);
        std::fs::write(&path, text).with_context(|| format!("cannot write `{}`", path.display()))
    };
    for (file, text) in FILES.iter().chain(files) {
        write(file, text)?;
    }
    let name = std::path::absolute(folder)?;
    let name = name.file_name().unwrap_or_default().to_string_lossy();
    write("README.md", &readme(&name, arguments.typescript))?;
    output::line(&format!(
        "created {shown} with a worker, a test and type declarations. Next steps:\n"
    ));
    for (command, what) in next(&shown.to_string(), end) {
        output::line(format!("  {command:<50}{what}").trim_end());
    }
    Ok(())
}

/// Returns the suggested commands and their descriptions.
fn next(folder: &str, end: &str) -> [(String, String); 4] {
    [
        (format!("cd {}", quoted(folder)), String::new()),
        ("troupe test".to_owned(), format!("run counter.test.{end}")),
        (
            format!("troupe run counter.{end} --messages messages.jsonl"),
            "run one instance locally".to_owned(),
        ),
        (
            format!("troupe dev counter.{end}"),
            "start a node on port 7070".to_owned(),
        ),
    ]
}

fn readme(name: &str, typescript: bool) -> String {
    let text = match typescript {
        true => README
            .replace("counter.js", "counter.ts")
            .replace("counter.test.js", "counter.test.ts")
            .replace("jsconfig.json", "tsconfig.json"),
        false => README.to_owned(),
    };
    text.replace("NAME", name)
}

/// Quotes a path for the shell if it contains special characters.
fn quoted(path: &str) -> String {
    let is_plain = |letter: char| letter.is_alphanumeric() || "-_./+,@%:=".contains(letter);
    // A leading `-` would be parsed as an option.
    let path = match path.starts_with('-') {
        true => format!("./{path}"),
        false => path.to_owned(),
    };
    match path.chars().all(is_plain) {
        true => path,
        false => format!("'{}'", path.replace('\'', r"'\''")),
    }
}

/// Returns whether the directory is empty or does not exist.
fn is_free(folder: &Path) -> std::io::Result<bool> {
    match std::fs::read_dir(folder) {
        Ok(mut entries) => Ok(entries.next().is_none()),
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(true),
        Err(error) => Err(error),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_folder_is_shown_as_a_shell_takes_it() {
        for (path, shown) in [
            ("shop", "shop"),
            ("läden/1", "läden/1"),
            ("my shop", "'my shop'"),
            ("ann's", r"'ann'\''s'"),
            ("~x", "'~x'"),
            ("-x", "./-x"),
        ] {
            assert_eq!(quoted(path), shown);
        }
    }
}

//! `troupe new`: creates a project with a worker, a test and type declarations, a whole application, or an agent.

mod app;
mod packages;

use std::path::Path;

use anyhow::{Context, bail};

use crate::arguments::NewArguments;
use crate::output;
use packages::Packages;

/// Pairs of file name and content.
type Files = [(&'static str, &'static str)];

/// The files common to both languages, except the README.
const FILES: &Files = &[
    (
        "messages.jsonl",
        include_str!("../../templates/messages.jsonl"),
    ),
    ("troupe.d.ts", compiler::TYPES),
    ("troupe-testing.d.ts", compiler::TESTING_TYPES),
    (
        "vitest.config.mjs",
        include_str!("../../templates/app/agent/vitest.config.mjs"),
    ),
    (".gitignore", include_str!("../../templates/gitignore")),
];

const JAVASCRIPT: &Files = &[
    ("counter.js", include_str!("../../templates/counter.js")),
    (
        "counter.test.js",
        include_str!("../../templates/counter.test.js"),
    ),
    (
        "jsconfig.json",
        include_str!("../../templates/jsconfig.json"),
    ),
];

const TYPESCRIPT: &Files = &[
    ("counter.ts", include_str!("../../templates/counter.ts")),
    (
        "counter.test.ts",
        include_str!("../../templates/counter.test.ts"),
    ),
    (
        "tsconfig.json",
        include_str!("../../templates/tsconfig.json"),
    ),
];

/// The README for JavaScript. `NAME` is replaced with the directory's name.
const README: &str = include_str!("../../templates/README.md");

/// The rules of the programming model, under the name that coding assistants look for. Every project gets them.
const ASSISTANT_RULES: (&str, &str) = ("AGENTS.md", include_str!("../../templates/AGENTS.md"));

pub(in crate::commands) fn run(arguments: &NewArguments) -> anyhow::Result<()> {
    let directory = &arguments.name;
    let shown = directory.display();
    if !is_empty_or_missing(directory).with_context(|| format!("cannot create `{shown}`"))? {
        bail!("`{shown}` already exists and is not empty; choose another directory");
    }
    std::fs::create_dir_all(directory).with_context(|| format!("cannot create `{shown}`"))?;
    let name = std::path::absolute(directory)?;
    let name = name.file_name().unwrap_or_default().to_string_lossy();
    let application = match (arguments.agent, arguments.app, arguments.python) {
        _ if arguments.live => Some(app::Template::Live),
        (true, _, _) => Some(app::Template::Agent),
        (_, true, true) => Some(app::Template::Python),
        (_, true, false) => Some(app::Template::Typescript),
        _ => None,
    };
    let mut files = match application {
        Some(template) => app::files(template, &name),
        None => worker_files(&name, arguments.typescript),
    };
    files.push((ASSISTANT_RULES.0, ASSISTANT_RULES.1.to_owned()));
    let extension = if arguments.typescript { "ts" } else { "js" };
    if application.is_some()
        && let Some(packages) = Packages::find(arguments.packages.as_deref(), arguments.python)?
    {
        packages.add_to(directory, &mut files)?;
    }
    for (file, text) in files {
        let path = directory.join(file);
        let written = std::fs::create_dir_all(path.parent().unwrap_or(directory))
            .and_then(|()| std::fs::write(&path, text));
        written.with_context(|| format!("cannot write `{}`", path.display()))?;
    }
    let contents = match application {
        Some(app::Template::Agent) => "an agent, its tools, a chat page and a test",
        Some(app::Template::Live) => "workers, a React page, a backend and a browser test",
        Some(_) => "a worker, a service, a web backend and a test",
        None => "a worker, a test and type declarations",
    };
    output::lines(&format!("created {shown} with {contents}. Next steps:\n"));
    output::line(&format!("  cd {}", quoted(&shown.to_string())));
    let print = |command: &str, description: &str| {
        output::line(format!("  {command:<50}{description}").trim_end());
    };
    if let Some(template) = application {
        app::next_steps(template)
            .iter()
            .for_each(|(command, description)| print(command, description));
        output::lines("\nREADME.md explains how to run the application.");
        return Ok(());
    }
    print("troupe test", &format!("run counter.test.{extension}"));
    print(
        &format!("troupe run counter.{extension} --messages messages.jsonl"),
        "run one instance locally",
    );
    print(
        &format!("troupe dev counter.{extension}"),
        "start a node on port 7070",
    );
    Ok(())
}

fn manifest(name: &str, typescript: bool) -> String {
    let entry = if typescript {
        "counter.ts"
    } else {
        "counter.js"
    };
    let name = serde_json::json!(name);
    format!("{{\n  \"name\": {name},\n  \"entries\": [\"{entry}\"]\n}}\n")
}

/// Returns the paths and contents of a project with only a worker.
fn worker_files(name: &str, typescript: bool) -> Vec<(&'static str, String)> {
    let files = FILES
        .iter()
        .chain(if typescript { TYPESCRIPT } else { JAVASCRIPT });
    let files = files.map(|(path, text)| (*path, (*text).to_owned()));
    files
        .chain([
            ("README.md", readme(name, typescript)),
            (compiler::modules::MANIFEST, manifest(name, typescript)),
        ])
        .collect()
}

fn readme(name: &str, typescript: bool) -> String {
    let text = if typescript {
        README
            .replace("counter.js", "counter.ts")
            .replace("counter.test.js", "counter.test.ts")
            .replace("jsconfig.json", "tsconfig.json")
    } else {
        README.to_owned()
    };
    text.replace("NAME", name)
}

/// Quotes a path for the shell if it contains special characters.
fn quoted(path: &str) -> String {
    // A leading `-` would be parsed as an option.
    if path.starts_with('-') {
        output::shell_word(&format!("./{path}"))
    } else {
        output::shell_word(path)
    }
}

/// Returns whether the directory is empty or does not exist.
fn is_empty_or_missing(directory: &Path) -> std::io::Result<bool> {
    match std::fs::read_dir(directory) {
        Ok(mut entries) => Ok(entries.next().is_none()),
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(true),
        Err(error) => Err(error),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths_are_quoted_for_the_shell() {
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

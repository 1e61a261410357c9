//! `troupe check --fix`: applies fixes in memory until none is left, then writes the changed files.
//!
//! Each file is replaced atomically. A pass that introduces a syntax error is reverted.

use std::collections::BTreeMap;
use std::io::Write as _;
use std::path::Path;

use anyhow::Context;
use compiler::{AppliedFix, FileError, Files, FixedFile, apply_fixes};
use vm::Program;

use super::report::DiagnosticReport;
use super::{compile_all, diff};
use crate::arguments::{CheckArguments, Output};
use crate::output;
use crate::sources::ScriptRoot;

/// The maximum number of fix-and-recompile passes. No real script reaches it, since each pass applies at least one fix.
const PASSES_MAX: usize = 1000;

const SYNTAX: &str = "E0101";

/// The files on disk, overlaid with the fixes applied so far.
struct Overlay<'f> {
    directory: &'f ScriptRoot,
    changed: BTreeMap<String, String>,
}

impl Files for Overlay<'_> {
    fn read(&self, path: &str) -> Result<String, FileError> {
        match self.changed.get(path) {
            Some(text) => Ok(text.clone()),
            None => self.directory.read(path),
        }
    }

    fn list(&self, directory: &str) -> Vec<String> {
        self.directory.list(directory)
    }

    fn package(&self, directory: &str, name: &str) -> Option<String> {
        self.directory.package(directory, name)
    }

    fn environment(&self) -> Option<&str> {
        self.directory.environment()
    }

    fn variables(
        &self,
        declared: &compiler::modules::Declarations,
    ) -> compiler::modules::Variables {
        self.directory.variables(declared)
    }
}

/// Fixes the scripts and their imports. Returns the remaining diagnostics and the compiled programs.
pub(super) fn run(
    directory: &ScriptRoot,
    entries: &[String],
    arguments: &CheckArguments,
) -> anyhow::Result<(DiagnosticReport, Vec<Program>)> {
    let mut overlay = Overlay {
        directory,
        changed: BTreeMap::new(),
    };
    let mut applied: BTreeMap<String, Vec<AppliedFix>> = BTreeMap::new();
    let (mut found, mut programs) = compile_all(&overlay, entries);
    for _ in 0..PASSES_MAX {
        let pass = fixes(&found);
        if pass.is_empty() {
            break;
        }
        let before = overlay.changed.clone();
        for changed in &pass {
            let text = changed.text.clone();
            overlay.changed.insert(changed.path.clone(), text);
        }
        let (next, made) = compile_all(&overlay, entries);
        if syntax_errors(&next) > syntax_errors(&found) {
            overlay.changed = before;
            let files: Vec<&str> = pass.iter().map(|changed| changed.path.as_str()).collect();
            eprintln!(
                "the fixes for {} conflict and were skipped; apply them manually",
                files.join(", ")
            );
            break;
        }
        for changed in pass {
            applied
                .entry(changed.path)
                .or_default()
                .extend(changed.applied);
        }
        found = next;
        programs = made;
    }
    if overlay.changed.is_empty() {
        let is_clean = found.errors() + found.lints() == 0;
        let by_hand = "no automatic fixes are available; edit the files manually";
        print_status(arguments, if is_clean { "nothing to fix" } else { by_hand });
    }
    for (path, text) in &overlay.changed {
        let done = applied
            .get(path)
            .map_or(&[] as &[AppliedFix], Vec::as_slice);
        finish(directory, path, text, done, arguments)?;
    }
    Ok((found, programs))
}

/// Applies one pass of fixes in memory. A file that several scripts import gets only the fixes from the first script.
fn fixes(found: &DiagnosticReport) -> Vec<FixedFile> {
    let mut pass: Vec<FixedFile> = Vec::new();
    for (sources, diagnostics) in found.groups() {
        for changed in apply_fixes(sources, diagnostics) {
            if !pass.iter().any(|other| other.path == changed.path) {
                pass.push(changed);
            }
        }
    }
    pass
}

fn syntax_errors(found: &DiagnosticReport) -> usize {
    let all = found.groups().flat_map(|(_, all)| all);
    all.filter(|one| one.code.code == SYNTAX).count()
}

/// Writes a fixed file, or prints its diff for `--dry-run`.
fn finish(
    directory: &ScriptRoot,
    path: &str,
    text: &str,
    applied: &[AppliedFix],
    arguments: &CheckArguments,
) -> anyhow::Result<()> {
    let print = |line: &str| print_status(arguments, line);
    if arguments.dry_run {
        let before = directory.read(path).map_err(anyhow::Error::new);
        let before = before.with_context(|| format!("cannot read `{path}`"))?;
        print(diff::unified(path, &before, text).trim_end());
        return Ok(());
    }
    replace(&directory.path(path), text).with_context(|| format!("cannot write `{path}`"))?;
    let number = match applied.len() {
        1 => "1 fix".to_owned(),
        many => format!("{many} fixes"),
    };
    print(&format!("{path}: {number}"));
    for fix in applied {
        let line = fix.position.line;
        let column = fix.position.column;
        print(&format!(
            "  {} {line}:{column} {}",
            fix.code.code, fix.title
        ));
    }
    Ok(())
}

fn print_status(arguments: &CheckArguments, line: &str) {
    match arguments.output {
        // Standard output is reserved for the JSON.
        Output::Json => eprintln!("{line}"),
        Output::Table => output::source(line),
    }
}

/// Replaces a file atomically, keeping its permissions.
fn replace(path: &Path, text: &str) -> std::io::Result<()> {
    let path = std::fs::canonicalize(path)?;
    let directory = path.parent().unwrap_or(Path::new("."));
    let mut file = tempfile::NamedTempFile::new_in(directory)?;
    file.write_all(text.as_bytes())?;
    file.as_file()
        .set_permissions(std::fs::metadata(&path)?.permissions())?;
    file.as_file().sync_all()?;
    file.persist(&path).map_err(|error| error.error)?;
    Ok(())
}

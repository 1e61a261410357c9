//! Reports code that compiles, but would behave differently than in Node.js.
//!
//! The facts about a file are collected while it is compiled, so no package is parsed again. They are judged after the
//! build stage, which knows the functions that workers can reach. A lint about a package marks the import in the
//! script's own files that leads to it, so that `troupe-ignore` applies.

mod browser_builds;
mod built_ins;
mod callees;
mod file;
mod generated_code;
mod hashed_secrets;
mod known_packages;
mod locales;
mod names;
mod node_branches;
mod private_names;
mod program;
mod random_keys;
mod system;

use vm::source::diagnostic::Diagnostic;

pub(crate) use browser_builds::explain_errors;
pub(crate) use file::File;
pub(crate) use program::Program;

/// The facts about all files of a program.
#[derive(Debug, Default)]
pub(crate) struct Facts {
    imports: Vec<file::Import>,
    names: names::Facts,
    locales: locales::Facts,
    system: system::Facts,
    browser_builds: browser_builds::Facts,
    generated_code: generated_code::Facts,
    built_ins: built_ins::Facts,
    pub(crate) hashed_secrets: hashed_secrets::Facts,
    pub(crate) private_names: private_names::Facts,
    random_keys: random_keys::Facts,
}

impl Facts {
    /// Adds the facts about one file.
    pub(crate) fn scan(&mut self, file: &File<'_, '_>) {
        if file.source.is_runtime() {
            return;
        }
        let uses = file.module_uses();
        if file.source.is_own() {
            self.imports.extend(file.imports());
            self.names.scan(file);
            self.random_keys.scan(file);
        } else {
            self.generated_code.scan(file);
            self.private_names.scan(file);
        }
        self.locales.scan(file, &uses);
        self.built_ins.scan(file);
        self.system.scan(file, &uses);
        self.browser_builds.scan(file, &uses);
    }

    /// Returns the lints, unsorted.
    pub(crate) fn check(&self, program: &Program<'_>) -> Vec<Diagnostic> {
        let mut lints = self.names.check(program);
        lints.extend(self.locales.check(program));
        lints.extend(self.system.check(program));
        lints.extend(self.browser_builds.check(program, &self.system));
        lints.extend(self.generated_code.check(program));
        lints.extend(self.built_ins.check(program));
        lints.extend(self.hashed_secrets.check(program));
        lints.extend(self.random_keys.check(program));
        lints.extend(known_packages::check(program));
        lints
    }

    /// Returns the imports of the script's own files.
    pub(crate) fn imports(&self) -> &[file::Import] {
        &self.imports
    }
}

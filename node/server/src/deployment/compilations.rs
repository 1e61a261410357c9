//! Remembers which installed programs recent scripts compile to, so that a revert or a repeated deploy skips the compiler.

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;

use cluster::message::ProgramId;
use parking_lot::Mutex;
use transport::Namespace;

use super::{Deployed, Deployment, Scripts};

const COMPILATIONS_MAX: usize = 32;
/// Larger scripts, such as those with packages, would hold too much memory.
const SOURCE_BYTES_MAX: usize = 128 << 10;

/// The result of compiling an entry file, except for the program, which the gateway has.
struct Entry {
    program: ProgramId,
    lints: Vec<vm::Diagnostic>,
    sources: vm::Sources,
    project: Option<compiler::modules::Project>,
    compared_secrets: BTreeSet<String>,
}

struct Compilation {
    scripts: Scripts,
    entries: Vec<Entry>,
}

/// The latest compilations, newest first.
#[derive(Default)]
pub(super) struct Compilations(Mutex<VecDeque<Arc<Compilation>>>);

impl Compilations {
    pub(super) fn remember(&self, scripts: Scripts, programs: &[Deployed]) {
        let files = &scripts.files;
        let texts = files.texts.values().chain(files.variables.values());
        if texts.map(String::len).sum::<usize>() > SOURCE_BYTES_MAX || self.find(&scripts).is_some()
        {
            return;
        }
        let entries = programs.iter().map(|each| Entry {
            program: each.id(),
            lints: each.lints.clone(),
            // They include the runtime, and only lints refer to them.
            sources: if each.lints.is_empty() {
                vm::Sources::default()
            } else {
                each.sources.clone()
            },
            project: each.project.clone(),
            compared_secrets: each.compared_secrets.clone(),
        });
        let entries = entries.collect();
        let mut all = self.0.lock();
        all.push_front(Arc::new(Compilation { scripts, entries }));
        all.truncate(COMPILATIONS_MAX);
    }

    fn find(&self, scripts: &Scripts) -> Option<Arc<Compilation>> {
        let all = self.0.lock();
        let found = all
            .iter()
            .find(|it| it.scripts.entries == scripts.entries && it.scripts.files == scripts.files);
        found.cloned()
    }
}

impl Deployment {
    /// Returns the programs of scripts that were compiled recently, if all of them are installed.
    pub(super) async fn compiled_before(&self, scripts: &Scripts) -> Option<Vec<Deployed>> {
        let compilation = self.compilations.find(scripts)?;
        let system = self.gateway.system();
        let mut programs = Vec::new();
        for (file, entry) in scripts.entries.iter().zip(&compilation.entries) {
            let worker = system.programs.get(&entry.program)?.workers.first()?;
            let program = self
                .program_by(&Namespace::default(), worker, entry.program)
                .await?;
            programs.push(Deployed {
                file: file.clone(),
                program: Arc::unwrap_or_clone(program),
                lints: entry.lints.clone(),
                sources: entry.sources.clone(),
                project: entry.project.clone(),
                compared_secrets: entry.compared_secrets.clone(),
                is_return: false,
                scope: None,
            });
        }
        Some(programs)
    }
}

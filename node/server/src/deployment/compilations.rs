//! Remembers which installed programs recent entry files compile to, so that a deploy compiles only those that have changed.
//!
//! A compilation records what it has read, including the files that it has sought in vain. It stays valid while those reads have
//! the same results.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use cluster::message::ProgramId;
use compiler::modules::{Declarations, FileSet, Variables};
use compiler::{FileError, Files};
use parking_lot::Mutex;
use transport::Namespace;

use super::{Deployed, Deployment};

/// The approximate memory of all compilations.
const BYTES_MAX: usize = 32 << 20;
/// The approximate memory of one recorded read.
const READ_BYTES: usize = 200;

/// The inputs of a compilation.
#[derive(Default)]
pub(super) struct Reads {
    texts: BTreeMap<String, Option<blake3::Hash>>,
    listings: BTreeMap<String, Vec<String>>,
    packages: BTreeMap<(String, String), Option<String>>,
    environment: Option<String>,
    variables: Variables,
    salt: Option<[u8; 16]>,
}

fn hash_of(files: &FileSet, path: &str) -> Option<blake3::Hash> {
    files.texts.get(path).map(|it| blake3::hash(it.as_bytes()))
}

impl Reads {
    fn are_repeated_by(&self, files: &FileSet) -> bool {
        let (mut texts, mut packages) = (self.texts.iter(), self.packages.iter());
        self.environment == files.environment
            && self.variables == files.variables
            && self.salt == files.salt
            && texts.all(|(path, hash)| hash_of(files, path) == *hash)
            && (self.listings.iter()).all(|(directory, paths)| files.list(directory) == *paths)
            && packages.all(|((directory, name), found)| files.package(directory, name) == *found)
    }
}

/// Files that record how the compiler uses them.
pub(super) struct RecordingFiles<'a> {
    files: &'a FileSet,
    reads: RefCell<Reads>,
}

impl<'a> RecordingFiles<'a> {
    pub(super) fn new(files: &'a FileSet) -> Self {
        let reads = RefCell::new(Reads {
            environment: files.environment.clone(),
            variables: files.variables.clone(),
            salt: files.salt,
            ..Reads::default()
        });
        Self { files, reads }
    }

    pub(super) fn into_reads(self) -> Reads {
        self.reads.into_inner()
    }
}

impl Files for RecordingFiles<'_> {
    fn read(&self, path: &str) -> Result<String, FileError> {
        let texts = &mut self.reads.borrow_mut().texts;
        texts.insert(path.to_owned(), hash_of(self.files, path));
        self.files.read(path)
    }

    fn list(&self, directory: &str) -> Vec<String> {
        let paths = self.files.list(directory);
        let listings = &mut self.reads.borrow_mut().listings;
        listings.insert(directory.to_owned(), paths.clone());
        paths
    }

    fn package(&self, directory: &str, name: &str) -> Option<String> {
        let found = self.files.package(directory, name);
        let packages = &mut self.reads.borrow_mut().packages;
        packages.insert((directory.to_owned(), name.to_owned()), found.clone());
        found
    }

    fn environment(&self) -> Option<&str> {
        self.files.environment()
    }

    fn variables(&self, declarations: &Declarations) -> Variables {
        self.files.variables(declarations)
    }

    fn salt(&self) -> Option<[u8; 16]> {
        self.files.salt()
    }
}

/// The result of compiling an entry file, except for the program, which the gateway has.
struct Compilation {
    file: String,
    reads: Reads,
    program: ProgramId,
    lints: Vec<vm::Diagnostic>,
    sources: vm::Sources,
    project: Option<compiler::modules::Project>,
    compared_secrets: BTreeSet<String>,
}

impl Compilation {
    fn bytes(&self) -> usize {
        let texts = self.sources.iter().map(|it| &it.text);
        let texts = texts.map(|it| it.len());
        let variables = self.reads.variables.values().map(String::len);
        let reads = self.reads.texts.len() + self.reads.packages.len();
        reads * READ_BYTES + texts.chain(variables).sum::<usize>()
    }
}

/// The latest compilations, newest first.
#[derive(Default)]
pub(super) struct Compilations(Mutex<VecDeque<Arc<Compilation>>>);

impl Compilations {
    pub(super) fn remember(&self, compiled: &Deployed, reads: Reads) {
        let compilation = Compilation {
            file: compiled.file.clone(),
            reads,
            program: compiled.id(),
            lints: compiled.lints.clone(),
            // They include the runtime, and only lints refer to them.
            sources: if compiled.lints.is_empty() {
                vm::Sources::default()
            } else {
                compiled.sources.clone()
            },
            project: compiled.project.clone(),
            compared_secrets: compiled.compared_secrets.clone(),
        };
        let mut all = self.0.lock();
        all.push_front(Arc::new(compilation));
        let mut bytes = 0;
        all.retain(|it| {
            bytes += it.bytes();
            bytes <= BYTES_MAX
        });
    }

    fn find(&self, file: &str, files: &FileSet) -> Option<Arc<Compilation>> {
        let all = self.0.lock().clone();
        let mut of_file = all.into_iter().filter(|it| it.file == file);
        of_file.find(|it| it.reads.are_repeated_by(files))
    }
}

impl Deployment {
    /// Returns the program of an entry file that was compiled recently, if it is installed.
    pub(super) async fn compiled_before(&self, file: &str, files: &FileSet) -> Option<Deployed> {
        let compilation = self.compilations.find(file, files)?;
        let system = self.gateway.system();
        let worker = system.programs.get(&compilation.program)?.workers.first()?;
        let program = self
            .program_by(&Namespace::default(), worker, compilation.program)
            .await?;
        Some(Deployed {
            file: file.to_owned(),
            program: Arc::unwrap_or_clone(program),
            lints: compilation.lints.clone(),
            sources: compilation.sources.clone(),
            project: compilation.project.clone(),
            compared_secrets: compilation.compared_secrets.clone(),
            is_return: false,
            scope: None,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_compilation_is_valid_until_something_that_it_has_read_changes() {
        let texts = [
            (
                "a.ts",
                "import { n } from './n.js'; export const A = act(noop(), { idle: n });",
            ),
            ("b.ts", "export const B = act(noop());"),
            ("n.ts", "export const n = '1h';"),
        ];
        let files = FileSet {
            texts: texts.map(|(path, text)| (path.into(), text.into())).into(),
            ..FileSet::default()
        };
        let recording = RecordingFiles::new(&files);
        compiler::compile_files("a.ts", &recording, &vm::BuildLimits::default()).unwrap();
        let reads = recording.into_reads();
        let is_valid_with = |path: &str| {
            let mut changed = files.clone();
            changed
                .texts
                .insert(path.into(), "export const n = 3;".into());
            reads.are_repeated_by(&changed)
        };
        assert!(is_valid_with("b.ts"));
        for path in ["a.ts", "n.ts", "n.js", "troupe.project.json"] {
            assert!(!is_valid_with(path), "{path}");
        }
        let mut changed = files.clone();
        changed.variables.insert("MODE".into(), "live".into());
        assert!(!reads.are_repeated_by(&changed));
    }
}

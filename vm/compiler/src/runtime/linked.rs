//! Completes the files of a [`Linker`] with the runtime files that they need, for the engine that runs tests.

use vm::limits::BuildLimits;
use vm::source::RUNTIME_PREFIX;

use crate::modules::{FileFormat, LinkedFile, Linker, Rejected};

/// The files for another JavaScript engine.
#[derive(Clone, Debug)]
pub struct LinkedFiles {
    /// The modules that were added, the files that their imports lead to, and the runtime's files.
    pub files: Vec<LinkedFile>,
    /// The names of the runtime's ES modules, in the order in which they must run before any other file. They use the
    /// globals `runtime` and `native`, which `runtime.d.ts` and `natives.d.ts` describe.
    pub prelude: Vec<String>,
}

/// Returns whether the source with this name implements the script API, which needs a running worker.
fn is_script_api(name: &str) -> bool {
    let path = name.strip_prefix(RUNTIME_PREFIX);
    path.is_some_and(|path| path.starts_with("api/") || path == super::TASKS)
}

/// Adds the web APIs and the modules of Node.js that a linker's files mention, and returns all files.
///
/// # Errors
/// Fails if an import cannot be resolved, or if a limit is exceeded.
pub fn link(linker: Linker<'_>, limits: &BuildLimits) -> Result<LinkedFiles, Box<Rejected>> {
    let (mut graph, mut diagnostics) = linker.finish();
    diagnostics.extend(super::add_to(&mut graph, limits));
    if !diagnostics.is_empty() {
        let sources = graph.sources;
        return Err(Box::new(Rejected {
            sources,
            diagnostics,
        }));
    }
    let names: Vec<&String> = graph.sources.iter().map(|source| &source.name).collect();
    let prelude = graph.order[..graph.runtime_files.len()]
        .iter()
        .filter(|file| {
            graph.kinds[**file].format == FileFormat::Module && !is_script_api(names[**file])
        });
    let prelude = prelude.map(|file| names[*file].clone()).collect();
    let link = |(specifier, file): (String, usize)| (specifier, names[file].clone());
    let files = graph.sources.iter().zip(graph.kinds).zip(graph.imports);
    let files = files.map(|((source, kind), imports)| LinkedFile {
        source: source.clone(),
        format: kind.format,
        imports: imports.into_iter().map(link).collect(),
    });
    Ok(LinkedFiles {
        files: files.collect(),
        prelude,
    })
}

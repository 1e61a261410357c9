//! Adds the APIs that are written in TypeScript (`vm/runtime`) to the programs that use them.
//!
//! They are compiled into each such program, so a running instance keeps their behaviour when the node is upgraded.

mod catalog;
mod generated;
mod handlebars;
mod linked;
mod loader;
pub(crate) mod locales;
mod mentions;
mod names;
mod proxies;
mod scanner;
mod telemetry;

use vm::limits::BuildLimits;
use vm::source::Source;
use vm::source::diagnostic::Diagnostic;

use crate::modules::Graph;
use catalog::CATALOG;
pub use linked::{LinkedFiles, link};
use loader::Loader;
use mentions::Mentions;
pub(crate) use names::mentions;

/// The files whose exports compiled code calls.
pub(crate) const DECORATORS: &str = "language/decorators.ts";
pub(crate) const FUNCTION: &str = "language/function.ts";
pub(crate) const USING: &str = "language/using.ts";

/// The module `troupe` of a program with workflows or actors, and that of one which also has command trees.
const API: &str = "api/index.ts";
const API_WITH_TREES: &str = "api/trees.ts";

/// The file of every standard program. Instances hold its closures, and a migration carries those over only if the file
/// is unchanged, so it never changes.
const TASKS: &str = "tasks.ts";
const TASKS_TEXT: &str = include_str!("../../../runtime/tasks.ts");

/// Returns the globals that a program can lose if its reachable code does not name them.
fn optional_globals(mentions: &Mentions) -> Vec<&'static str> {
    let globals = CATALOG.iter().flat_map(catalog::Entry::all_globals);
    let is_optional = |name: &&str| !names::is_core_global(name) && !mentions.is_assembled(name);
    globals.filter(is_optional).collect()
}

/// The generated file with the manifest's `hosts`. A migration ignores the changes of files in this directory.
pub(crate) const HOSTS_FILE: &str = "troupe:api/declared-hosts.ts";

/// Returns whether a program stores the text of a file even if no worker can reach its functions.
pub(crate) fn is_always_stored(source: &Source) -> bool {
    source.is_own()
        || source.is_runtime() && !source.name.contains('/')
        || source.name == HOSTS_FILE
}

/// Adds the files that a program needs, to run before its own. Returns an error for each that this binary lacks.
pub(crate) fn add_to(graph: &mut Graph, limits: &BuildLimits) -> Vec<Diagnostic> {
    let mentions = Mentions::of(graph, limits);
    let uses_node = !graph.built_ins.is_empty();
    let used = CATALOG.iter().filter(|it| it.is_used(&mentions, uses_node));
    graph.globals = CATALOG
        .iter()
        .flat_map(catalog::Entry::all_globals)
        .collect();
    graph.optional_globals = optional_globals(&mentions);
    let built_ins = graph.built_ins.clone();
    let traced = telemetry::replaced_imports(graph);
    let templates = handlebars::files(graph);
    let api_use = graph.api_use();
    let files = graph.imports.len();
    let mut loader = Loader::new(graph, &mentions, limits);
    loader.include(TASKS);
    for entry in used {
        loader.include(entry.path);
    }
    if api_use.has_workflows() {
        let api = if api_use.has_trees() {
            API_WITH_TREES
        } else {
            API
        };
        loader.include(generated::RULES);
        for file in 0..files {
            loader.redirect(file, "troupe", api);
        }
    }
    for (file, specifier) in built_ins {
        loader.link(file, "", &specifier);
    }
    for (file, specifier) in traced {
        loader.redirect(file, &specifier, telemetry::PATH);
    }
    if let Some((entry, compiler)) = templates {
        loader.redirect(entry, handlebars::SPECIFIER, handlebars::PATH);
        loader.provide(handlebars::PATH, handlebars::ORIGINAL, compiler);
    }
    loader.finish()
}

/// Adds the file for the timers that packages set while they load. It runs first, because other files keep `setTimeout`.
pub(crate) fn add_module_timers(graph: &mut Graph, limits: &BuildLimits) -> Vec<Diagnostic> {
    let mentions = Mentions::default();
    let mut loader = Loader::new(graph, &mentions, limits);
    loader.include("packages/timers.ts");
    loader.finish()
}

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
mod proxies;
mod released;
mod scanner;
mod telemetry;

use vm::Edition;
use vm::limits::BuildLimits;
use vm::source::diagnostic::Diagnostic;
use vm::source::{Source, Span};

use crate::modules::Graph;
use catalog::CATALOG;
pub use linked::{LinkedFiles, link};
use loader::Loader;
use mentions::Mentions;
pub(crate) use released::{defines, mentions};

/// The files whose exports compiled code calls.
pub(crate) const DECORATORS: &str = "language/decorators.ts";
pub(crate) const FUNCTION: &str = "language/function.ts";
pub(crate) const USING: &str = "language/using.ts";

/// The module `troupe` of edition 3.
const API: &str = "api/index.ts";

/// The retry rules of `"retries": "requests"`, which steps with `rerun` also follow.
const RETRIES: &str = "api/retries/index.ts";

/// The file that gives `upgrade` to earlier editions, and the specifier under which their files find it.
pub(crate) const UPGRADE: &str = "api/upgrade.ts";

/// Returns the globals that a program can lose if its reachable code does not name them.
fn optional_globals(mentions: &Mentions) -> Vec<&'static str> {
    let globals = CATALOG.iter().flat_map(catalog::Entry::all_globals);
    let is_optional = |name: &&str| !defines(name) && !mentions.is_assembled(name);
    globals.filter(is_optional).collect()
}

/// Returns whether a program stores the text of a file even if no worker can reach its functions.
pub(crate) fn is_always_stored(source: &Source) -> bool {
    source.is_own() || source.is_runtime() && !source.name.contains('/')
}

fn needs_retries(graph: &Graph) -> bool {
    let may_rerun = || graph.sources.iter().any(|it| mentions(&it.text, "rerun"));
    graph.can_resend_requests
        && graph.edition.records_steps()
        && (graph.resends_requests() || may_rerun())
}

/// Returns the error for a program whose retry rules need a newer semantics version.
fn retries_unavailable() -> Diagnostic {
    let message = "`\"retries\": \"requests\"` needs semantics version 7, which is not active";
    Diagnostic::error(vm::codes::BAD_MANIFEST, Span::default(), message)
        .with_hint("finish the upgrade of the cluster, or remove the line from the manifest")
}

/// Adds the files that a program needs, to run before its own. Returns an error for each that this binary lacks.
pub(crate) fn add_to(graph: &mut Graph, limits: &BuildLimits) -> Vec<Diagnostic> {
    let is_too_early = graph.resends_requests() && !graph.can_resend_requests;
    let has_retries = needs_retries(graph);
    let mentions = if graph.has_platform {
        Mentions::of(graph, limits)
    } else {
        Mentions::default()
    };
    let (is_first, uses_node) = (graph.edition == Edition::First, !graph.built_ins.is_empty());
    let is_replaced = |path: &&str| !is_first && CATALOG.iter().any(|entry| entry.replaces(path));
    let released = released::needed(graph).filter(|path| !is_replaced(path));
    let used = CATALOG
        .iter()
        .filter(|entry| entry.is_used(&mentions, is_first, uses_node));
    let paths: Vec<&str> = released.chain(used.map(|entry| entry.path)).collect();
    if graph.has_platform {
        let globals = CATALOG.iter().flat_map(catalog::Entry::all_globals);
        let is_reserved = |name: &&str| !is_first || !mentions.may_be_address(name);
        graph.globals = globals.filter(is_reserved).collect();
    }
    graph.optional_globals = optional_globals(&mentions);
    let built_ins = graph.built_ins.clone();
    let traced = if graph.records_spans {
        telemetry::replaced_imports(graph)
    } else {
        Vec::new()
    };
    let templates = handlebars::files(graph).filter(|_| graph.compiles_templates);
    let importers = if graph.edition.imports_api() {
        0..graph.imports.len()
    } else {
        0..0
    };
    let upgrade_importers = std::mem::take(&mut graph.upgrade_importers);
    let mut loader = Loader::new(graph, &mentions, limits);
    for path in paths {
        loader.include(path);
    }
    for file in upgrade_importers
        .into_iter()
        .filter(|_| importers.is_empty())
    {
        loader.redirect(file, UPGRADE, UPGRADE);
    }
    for file in importers {
        loader.redirect(file, "troupe", API);
    }
    if has_retries {
        loader.include(RETRIES);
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
    let mut errors = loader.finish();
    errors.extend(is_too_early.then(retries_unavailable));
    errors
}

/// Adds the file for the timers that packages set while they load. It runs first, because other files keep `setTimeout`.
pub(crate) fn add_module_timers(graph: &mut Graph, limits: &BuildLimits) -> Vec<Diagnostic> {
    let mentions = Mentions::default();
    let mut loader = Loader::new(graph, &mentions, limits);
    loader.include("packages/timers.ts");
    loader.finish()
}

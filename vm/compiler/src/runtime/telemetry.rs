//! Connects `@opentelemetry/api` to the run's trace.
//!
//! The package's default tracer and context manager do nothing. Registering others would make a script's own
//! registration fail, so the imports of those two files lead to a runtime file instead.

use vm::source::PACKAGE_PREFIX;

use crate::modules::Graph;

pub(super) const PATH: &str = "telemetry/opentelemetry.ts";
const PACKAGE: &str = "@opentelemetry/api";
const REPLACED: [&str; 2] = ["ProxyTracer", "NoopContextManager"];

/// Returns the imports of the replaced files, each as the index of a file and a specifier.
pub(super) fn replaced_imports(graph: &Graph) -> Vec<(usize, String)> {
    let is_in_package = |name: &str| {
        let path = name
            .strip_prefix(PACKAGE_PREFIX)
            .and_then(|it| it.strip_prefix(PACKAGE));
        path.is_some_and(|path| path.starts_with(['/', ':']))
    };
    let is_replaced = |specifier: &&String| {
        let stem = specifier
            .rsplit('/')
            .next()
            .and_then(|file| file.split('.').next());
        stem.is_some_and(|stem| REPLACED.contains(&stem))
    };
    let files = graph.sources.iter().zip(&graph.imports).enumerate();
    let files = files.filter(|(_, (source, _))| is_in_package(&source.name));
    let found = files.flat_map(|(file, (_, imports))| {
        imports
            .keys()
            .filter(is_replaced)
            .map(move |it| (file, it.clone()))
    });
    found.collect()
}

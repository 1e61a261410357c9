//! Puts the runtime's `packages/handlebars.ts` between Handlebars and its compiler.

use vm::source::PACKAGE_PREFIX;

use crate::modules::Graph;

/// The generated file that takes the place of the compiler, and its specifier for the original.
pub(super) const PATH: &str = "packages/handlebars.cjs";
pub(super) const ORIGINAL: &str = "package:original";
pub(super) const EXPORTS: &str =
    r#"require("/packages/handlebars.ts").adapt(require("package:original"))"#;
/// The import that leads there instead.
pub(super) const SPECIFIER: &str = "./handlebars/compiler/compiler";

/// Returns the indices of the package's entry file and of its compiler.
pub(super) fn files(graph: &Graph) -> Option<(usize, usize)> {
    let is_in_package = |name: &str| {
        let path = name.strip_prefix(PACKAGE_PREFIX);
        path.and_then(|it| it.strip_prefix("handlebars"))
            .is_some_and(|path| path.starts_with(['/', ':']))
    };
    let mut files = graph.sources.iter().zip(&graph.imports).enumerate();
    files.find_map(|(file, (source, imports))| {
        let compiler = imports.get(SPECIFIER)?;
        is_in_package(&source.name).then_some((file, *compiler))
    })
}

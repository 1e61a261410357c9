//! The runtime files whose text depends on the program, or that only connect others.

use serde_json::json;

use super::catalog::Forms;
use super::handlebars;
use super::mentions::Mentions;
use crate::modules::Graph;

/// Only a program that uses streams has one of these.
const STREAM_FORMS: [&str; 5] = [
    "ReadableStream",
    ".getReader",
    ".pipeThrough",
    ".pipeTo",
    ".tee",
];

/// The file from which a node learns that a program has the safe rules.
pub(super) const RULES: &str = "retries.cjs";

/// Returns the text of the generated file at a path, if there is one.
pub(super) fn text(path: &str, graph: &Graph, mentions: &Mentions) -> Option<String> {
    let exports = match path {
        "settings.cjs" => {
            let uses_streams = STREAM_FORMS.iter().any(|form| mentions.has(form));
            vm::stored::settings_exports(uses_streams, !graph.built_ins.is_empty())
        }
        RULES => vm::stored::SAFE_RULES_EXPORTS.to_owned(),
        handlebars::PATH => handlebars::EXPORTS.to_owned(),
        "locales.cjs" => mentions.tags.to_source(),
        // As CommonJS, a module of Node.js can be a function, and any name can be imported from it.
        _ => match path.strip_prefix("node:")?.strip_suffix(".cjs")? {
            name if crate::modules::is_supported_built_in(name) => {
                format!("require(\"/node/{name}.ts\").default")
            }
            name => format!(
                "require(\"/node/internal/unsupported.ts\").unsupportedModule({})",
                json!(name)
            ),
        },
    };
    Some(format!("module.exports = {exports};\n"))
}

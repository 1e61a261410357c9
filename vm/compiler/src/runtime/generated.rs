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

/// Returns the text of the generated file at a path, if there is one.
pub(super) fn text(path: &str, graph: &Graph, mentions: &Mentions) -> Option<String> {
    let exports = match path {
        "settings.cjs" => json!({
            "edition": graph.edition.number(),
            "usesStreams": STREAM_FORMS.iter().any(|form| mentions.has(form)),
            "usesNode": !graph.built_ins.is_empty(),
        })
        .to_string(),
        // A change to `settings.cjs` would make a migration reset the state of all files that import it.
        "retries.cjs" => json!({
            "resendsRequests": graph.resends_requests(),
            "canRecall": graph.can_resend_requests,
        })
        .to_string(),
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

//! The runtime files whose text depends on the program, or that only connect others.

use std::collections::BTreeSet;
use std::fmt::Write;

use serde_json::json;

use super::catalog::Forms;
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
        "locales.cjs" => locales(mentions),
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

/// Returns an object with the data of English, and of each locale that the program names, with its parents.
fn locales(mentions: &Mentions) -> String {
    let tags = mentions.tags.iter().map(String::as_str).chain(["en"]);
    let with_parents: BTreeSet<&str> = tags
        .flat_map(|tag| {
            tag.match_indices('-')
                .map(|(at, _)| &tag[..at])
                .chain([tag])
        })
        .collect();
    let mut object = "{\n".to_owned();
    for tag in with_parents {
        if runtime_files::library(&format!("locales/{tag}.cjs")).is_some() {
            let _ = writeln!(
                object,
                "  \"{tag}\": require(\"/libraries/locales/{tag}.cjs\"),"
            );
        }
    }
    object + "}"
}

//! Serves the files of packages to the JavaScript engine, for tests that import them directly or through a script.
//!
//! The engine knows only ES modules. A CommonJS or JSON file runs when it is first imported, and is then presented as a
//! module that exports its properties.

use std::collections::BTreeMap;

use compiler::modules::{FileFormat, LinkedFile};
use rquickjs::context::EvalOptions;
use rquickjs::{Ctx, Result};
use serde_json::json;

/// The global that `js/require.js` defines.
const REGISTRY: &str = "troupe:require";

/// Returns the text of the ES module that stands for `file`, which is one of `files`.
pub(super) fn module_text(
    ctx: &Ctx<'_>,
    files: &BTreeMap<String, LinkedFile>,
    file: &LinkedFile,
) -> Result<String> {
    if file.format == FileFormat::Module {
        return Ok(file.source.text.clone());
    }
    if !ctx.globals().contains_key(REGISTRY)? {
        ctx.eval::<(), _>(include_str!("js/require.js"))?;
        files.values().try_for_each(|file| define(ctx, file))?;
    }
    let load = format!(
        "globalThis[{}].load({})",
        json!(REGISTRY),
        json!(file.source.name)
    );
    let names: Vec<String> = ctx.eval(format!("Object.keys(Object({load}))"))?;
    let mut text = format!("const all = {load};\nexport default all;\n");
    for (at, name) in names.iter().filter(|name| *name != "default").enumerate() {
        let name = json!(name);
        text.push_str(&format!(
            "const _{at} = all[{name}]; export {{ _{at} as {name} }};\n"
        ));
    }
    Ok(text)
}

/// Registers a CommonJS or JSON file without running it.
fn define(ctx: &Ctx<'_>, file: &LinkedFile) -> Result<()> {
    let text = &file.source.text;
    let body = match file.format {
        FileFormat::Module => return Ok(()),
        FileFormat::CommonJs if text.starts_with("#!") => format!("//{text}"),
        FileFormat::CommonJs => text.clone(),
        FileFormat::Json => format!("module.exports = JSON.parse({})", json!(text)),
    };
    let (registry, name, links) = (
        json!(REGISTRY),
        json!(file.source.name),
        json!(file.imports),
    );
    let mut options = EvalOptions::default();
    options.strict = false;
    options.filename = Some(file.source.name.clone());
    let definition =
        format!("{{ links: {links}, body: function (exports, require, module) {{ {body}\n}} }}");
    ctx.eval_with_options(
        format!("globalThis[{registry}].definitions.set({name}, {definition})"),
        options,
    )
}

//! Serves the files of packages and of the runtime to the JavaScript engine, for tests that import them directly or
//! through a script.
//!
//! The engine knows only ES modules. A CommonJS or JSON file runs when it is first imported, and is then presented as a
//! module that exports its properties.

use std::collections::{BTreeMap, BTreeSet};

use compiler::Rejected;
use compiler::modules::{FileFormat, LinkedFile, Linker};
use compiler::typescript::erase;
use rquickjs::context::EvalOptions;
use rquickjs::{Ctx, Module, Result};
use serde_json::json;
use vm::BuildLimits;
use vm::source::RUNTIME_PREFIX;

/// The global that `js/require.js` defines.
const REGISTRY: &str = "troupe:require";

/// Gives a runtime file the built-ins from `js/platform.js`. It has no line break, so that line numbers stay correct.
const RUNTIME_HEADER: &str = "const { runtime, native } = globalThis['troupe:platform']; ";

/// The files that a test needs besides its own ES modules.
#[derive(Default)]
pub(super) struct Packages {
    /// The files by name, with their types erased. The test's own modules are here for their imports.
    pub(super) files: BTreeMap<String, LinkedFile>,
    /// The runtime's modules, in evaluation order.
    prelude: Vec<String>,
    /// The names that are imported from each CommonJS file of the runtime. A module of Node.js that is not supported
    /// has every name, so it cannot list them.
    imported_names: BTreeMap<String, BTreeSet<String>>,
}

impl Packages {
    /// Returns the files of a linker, together with the runtime files that they need.
    pub(super) fn link(
        linker: Linker<'_>,
        limits: &BuildLimits,
    ) -> std::result::Result<Packages, Box<Rejected>> {
        let linked = compiler::link(linker, limits)?;
        let mut packages = Packages {
            prelude: linked.prelude,
            ..Packages::default()
        };
        for mut file in linked.files {
            let uses_runtime = file
                .imports
                .values()
                .any(|name| name.starts_with(RUNTIME_PREFIX));
            if file.format == FileFormat::Module && (uses_runtime || file.source.is_typescript()) {
                let erased = erase(&file.source, limits).map_err(|diagnostics| {
                    let sources = file.source.clone().into();
                    Box::new(Rejected {
                        sources,
                        diagnostics,
                    })
                })?;
                for import in erased.imports {
                    let target = file.imports.get(&import.specifier);
                    if let Some(target) = target.filter(|name| name.starts_with(RUNTIME_PREFIX)) {
                        let names = packages.imported_names.entry(target.clone()).or_default();
                        names.extend(import.names.into_iter().map(|(name, _)| name));
                    }
                }
                file.source.text = erased.text;
            }
            packages.files.insert(file.source.name.clone(), file);
        }
        Ok(packages)
    }

    /// Registers the CommonJS files, and evaluates the runtime's modules, which those can require.
    pub(super) fn install(&self, ctx: &Ctx<'_>) -> Result<()> {
        ctx.eval::<(), _>(include_str!("js/require.js"))?;
        self.files.values().try_for_each(|file| define(ctx, file))?;
        for name in &self.prelude {
            let (registry, file) = (json!(REGISTRY), json!(name));
            let text = format!(
                "import * as exports from {file}; globalThis[{registry}].modules.set({file}, {{ exports }});"
            );
            Module::evaluate(ctx.clone(), format!("{name}#prelude"), text)?.finish::<()>()?;
        }
        Ok(())
    }

    /// Returns the text of the ES module that stands for one of the files.
    pub(super) fn module_text(&self, ctx: &Ctx<'_>, file: &LinkedFile) -> Result<String> {
        if file.format == FileFormat::Module {
            let header = if file.source.is_runtime() {
                RUNTIME_HEADER
            } else {
                ""
            };
            return Ok(format!("{header}{}", file.source.text));
        }
        let load = format!(
            "globalThis[{}].load({})",
            json!(REGISTRY),
            json!(file.source.name)
        );
        let own: Vec<String> = ctx.eval(format!("Object.keys(Object({load}))"))?;
        let imported = self
            .imported_names
            .get(&file.source.name)
            .into_iter()
            .flatten();
        let names: BTreeSet<&String> = own.iter().chain(imported).collect();
        let mut text = format!("const all = {load};\nexport default all;\n");
        for (at, name) in names
            .into_iter()
            .filter(|name| *name != "default")
            .enumerate()
        {
            let name = json!(name);
            text.push_str(&format!(
                "const _{at} = all[{name}]; export {{ _{at} as {name} }};\n"
            ));
        }
        Ok(text)
    }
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

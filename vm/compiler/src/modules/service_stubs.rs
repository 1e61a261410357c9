//! Replaces a module that defines services with stubs for them, so that a worker can import it.
//!
//! The stubs depend only on the names, so an edit of a handler changes no program.

use std::collections::BTreeMap;

use oxc_allocator::Allocator;
use oxc_ast::ast::{Declaration, Expression, Program, Statement};
use oxc_syntax::module_record::{ExportExportName, ImportEntry, ImportImportName};
use vm::limits::BuildLimits;
use vm::source::Source;

use crate::syntax::{literal_text, parse_leniently};

const SDK: &str = "@troupe/sdk";

/// The start of every module of stubs.
pub(crate) const HEADER: &str = "// Stubs for the services of this file, whose code runs in a process of its own.\n\
                                 import { service } from \"troupe\";\n";

/// Returns the module that stands for `source` in a program, if `source` defines services with the SDK.
#[must_use]
pub fn service_stubs(source: &Source, limits: &BuildLimits) -> Option<String> {
    if !source.text.contains(SDK) {
        return None;
    }
    let allocator = Allocator::default();
    let parsed = parse_leniently(&allocator, source, limits).filter(|it| !it.panicked)?;
    let import = parsed
        .module_record
        .import_entries
        .iter()
        .find(|it| imports_service(it))?;
    let values = top_level_values(&parsed.program);
    let mut stubs = BTreeMap::new();
    for entry in &parsed.module_record.local_export_entries {
        let exported = match &entry.export_name {
            ExportExportName::Name(it) => it.name.as_str(),
            ExportExportName::Default(_) | ExportExportName::Null => "default",
        };
        let local = entry.local_name.name().map_or("default", |it| it.as_str());
        if let Some(name) = values
            .get(local)
            .and_then(|it| service_name(it, import, &values))
        {
            stubs.insert(exported, serde_json::Value::from(name));
        }
    }
    let lines = stubs.iter().map(|(exported, name)| match *exported {
        "default" => format!("export default service({name});\n"),
        _ => format!("export const {exported} = service({name});\n"),
    });
    Some(std::iter::once(HEADER.to_owned()).chain(lines).collect())
}

fn imports_service(entry: &ImportEntry<'_>) -> bool {
    let has_service = match &entry.import_name {
        ImportImportName::Name(it) => it.name == "service",
        ImportImportName::NamespaceObject => true,
        ImportImportName::Default(_) => false,
    };
    has_service && entry.module_request.name == SDK && !entry.is_type
}

/// The initial values of variables by name, and the default export under `default`.
type Values<'a> = BTreeMap<&'a str, &'a Expression<'a>>;

fn top_level_values<'a>(program: &'a Program<'a>) -> Values<'a> {
    let mut values = Values::new();
    for statement in &program.body {
        let declaration = match statement {
            Statement::ExportDeclaration(it) => Some(&it.declaration),
            Statement::ExportDefaultDeclaration(it) => {
                values.extend(it.declaration.as_expression().map(|it| ("default", it)));
                None
            }
            other => other.as_declaration(),
        };
        if let Some(Declaration::VariableDeclaration(all)) = declaration {
            values.extend(all.declarations.iter().filter_map(|it| {
                Some((
                    it.id.get_binding_identifier()?.name.as_str(),
                    it.init.as_ref()?,
                ))
            }));
        }
    }
    values
}

/// Returns the name in a call of the SDK's `service`, if it is a literal or a variable that holds one.
fn service_name<'a>(
    value: &'a Expression<'a>,
    import: &ImportEntry<'_>,
    values: &Values<'a>,
) -> Option<&'a str> {
    let Expression::CallExpression(call) = value.get_inner_expression() else {
        return None;
    };
    let local = import.local_name.name.as_str();
    if !call.callee.is_specific_id(local)
        && !call.callee.is_specific_member_access(local, "service")
    {
        return None;
    }
    let name = match call.arguments.first()?.as_expression()? {
        Expression::Identifier(it) => values.get(it.name.as_str())?,
        other => other,
    };
    literal_text(name.get_inner_expression())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn exports(text: &str) -> Option<String> {
        let stubs = service_stubs(&Source::new("a.ts", text), &BuildLimits::default())?;
        Some(stubs.replace(HEADER, "").trim().to_owned())
    }

    #[test]
    fn each_form_of_export_gets_a_stub() {
        let (named, default) = (
            "export const A = service(\"Bank\");",
            "export default service(\"Bank\");",
        );
        for (import, body, expected) in [
            (
                "{ service }",
                "export const A = service('Bank', {}), limit = 1",
                named,
            ),
            (
                "{ service as define }",
                "const b = define(`Bank`, {}) as X; export { b as A }",
                named,
            ),
            (
                "* as sdk",
                "const N = 'Bank' as const; export const A = sdk.service(N, {})",
                named,
            ),
            ("{ service }", "export default service('Bank', {})", default),
            (
                "{ service }",
                "const a = service('Bank', {}); export default a",
                default,
            ),
            (
                "{ service }",
                "export const A = service(process.env.NAME, {})",
                "",
            ),
        ] {
            let text = format!("import {import} from '@troupe/sdk'; {body}");
            assert_eq!(exports(&text).as_deref(), Some(expected), "{text}");
        }
        assert_eq!(exports("import type { service } from '@troupe/sdk'"), None);
    }
}

//! Lists the places at which a program may call a method of a worker, so that a deploy can find its old callers.
//!
//! A stub is followed through variables, and by name through fields, imports and the functions that return it.

use std::collections::BTreeMap;

use oxc_ast::AstKind;
use oxc_ast::ast::{CallExpression, Expression};
use vm::Program;
use vm::future_calls::Calls;

use super::keyed_steps::{argument, declaration, value};
use crate::syntax::parsed::{File, with_file};

/// A call that may reach a worker.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CallSite {
    /// Identifies it among [`Calls`].
    pub end: u32,
    /// The worker, or `None` if the receiver may be any stub or another object.
    pub worker: Option<String>,
    /// The method, unless it is computed.
    pub method: Option<String>,
    /// The number of arguments, unless it is computed.
    pub count: Option<usize>,
}

/// The calls of a program that concern other workers.
#[derive(Debug, Default)]
pub struct CallSites {
    /// The calls of methods.
    pub methods: Vec<CallSite>,
    /// The calls of `spawn`, with the child, which runs the same program.
    pub children: Vec<(u32, String)>,
    /// The calls of `upgrade`.
    pub upgrades: Calls,
    /// The workers whose stubs are stored or passed on, with `None` for a computed one.
    pub passed_on: Vec<Option<String>>,
    /// Whether the program calls `schedule.set`.
    pub sets_schedules: bool,
}

struct Search<'p> {
    program: &'p Program,
    /// The variables, fields and functions that hold or return a stub. The worker is `None` if they differ.
    holders: BTreeMap<String, Option<String>>,
    sites: CallSites,
}

/// Finds the calls in the script's own files.
#[must_use]
pub fn call_sites(program: &Program) -> CallSites {
    let mut search = Search {
        program,
        holders: BTreeMap::new(),
        sites: CallSites::default(),
    };
    let sources = program.sources();
    let files = (0..sources.len()).filter_map(|at| sources.file(at));
    let files = Vec::from_iter(files.filter(|(source, _)| source.is_own()));
    for (source, _) in files
        .iter()
        .filter(|(source, _)| source.text.contains("remote"))
    {
        with_file(source, |file| search.read_stubs(file));
    }
    for (source, base) in files {
        with_file(source, |file| {
            for call in file
                .semantic
                .nodes()
                .iter()
                .filter_map(|it| it.kind().as_call_expression())
            {
                search.read_call(file, call, base + call.span.end);
            }
        });
    }
    search.sites
}

/// Returns the last name of an expression. An import has the name under which it is exported.
fn name_of(file: &File<'_, '_>, expression: &Expression<'_>) -> Option<String> {
    let declared = declaration(file, expression).map(|id| file.semantic.nodes().kind(id));
    match (expression, declared) {
        (_, Some(AstKind::ImportSpecifier(it))) => Some(it.imported.name().to_string()),
        (_, Some(AstKind::FormalParameter(_))) => None,
        (Expression::Identifier(it), _) => Some(it.name.to_string()),
        (Expression::StaticMemberExpression(it), _) => Some(it.property.name.to_string()),
        (Expression::PrivateFieldExpression(it), _) => Some(it.field.name.to_string()),
        _ => None,
    }
}

/// Returns the name of the variable or field that a value initializes, or of the function that returns it.
fn holder_of<'a>(around: impl Iterator<Item = AstKind<'a>>) -> Option<String> {
    for kind in around {
        match kind {
            AstKind::VariableDeclarator(it) => {
                return Some(it.id.get_binding_identifier()?.name.to_string());
            }
            AstKind::PropertyDefinition(it) => return Some(it.key.name()?.into_owned()),
            AstKind::MethodDefinition(it) => return Some(it.key.name()?.into_owned()),
            AstKind::Function(it) if it.id.is_some() => {
                return Some(it.id.as_ref()?.name.to_string());
            }
            AstKind::Function(_)
            | AstKind::ArrowFunctionExpression(_)
            | AstKind::FunctionBody(_)
            | AstKind::ExpressionStatement(_)
            | AstKind::ReturnStatement(_)
            | AstKind::TSAsExpression(_) => {}
            _ => break,
        }
    }
    None
}

fn property<'a>(object: &'a Expression<'a>, name: &str) -> Option<&'a Expression<'a>> {
    let Expression::ObjectExpression(object) = object else {
        return None;
    };
    let mut properties = object.properties.iter().filter_map(|it| it.as_property());
    Some(
        &properties
            .find(|it| it.key.is_specific_static_name(name))?
            .value,
    )
}

fn text<'a>(file: &File<'_, 'a>, expression: &'a Expression<'a>) -> Option<String> {
    crate::syntax::literal_text(value(file, expression)).map(str::to_owned)
}

impl Search<'_> {
    /// Returns the worker that the first argument of a call is, names, or has in its address.
    fn worker<'a>(&self, file: &File<'_, 'a>, call: &'a CallExpression<'a>) -> Option<String> {
        let given = argument(call, 0)?;
        match value(file, given) {
            Expression::StringLiteral(it) => it.value.as_str().split('/').next().map(str::to_owned),
            Expression::TemplateLiteral(it) => Some(
                it.quasis
                    .first()?
                    .value
                    .raw
                    .as_str()
                    .split_once('/')?
                    .0
                    .to_owned(),
            ),
            _ => {
                let name = name_of(file, given)?;
                let mut workers = self.program.workers();
                workers
                    .find(|it| it.present_name() == name)
                    .map(|it| it.name.clone())
            }
        }
    }

    fn read_stubs(&mut self, file: &File<'_, '_>) {
        let nodes = file.semantic.nodes();
        for node in nodes.iter() {
            let Some(call) = node.kind().as_call_expression() else {
                continue;
            };
            if name_of(file, &call.callee).as_deref() != Some("remote") {
                continue;
            }
            let worker = self.worker(file, call);
            if let Some(holder) = holder_of(file.ancestors(node.id())) {
                let known = self.holders.entry(holder).or_insert_with(|| worker.clone());
                if *known != worker {
                    *known = None;
                }
            }
            if worker.is_none()
                || !matches!(
                    nodes.parent_kind(node.id()),
                    AstKind::StaticMemberExpression(_)
                )
            {
                self.sites.passed_on.push(worker);
            }
        }
    }

    fn read_call<'a>(
        &mut self,
        file: &File<'_, 'a>,
        call: &'a CallExpression<'a>,
        end: u32,
    ) -> Option<()> {
        let callee = call.callee.get_inner_expression();
        let (receiver, method) = match (callee, name_of(file, callee).as_deref()) {
            (Expression::StaticMemberExpression(it), name) => (&it.object, name.map(str::to_owned)),
            (Expression::ComputedMemberExpression(it), _) => {
                (&it.object, text(file, &it.expression))
            }
            (_, name) => return self.read_function(file, call, name?, end),
        };
        let receiver = value(file, receiver.get_inner_expression());
        let held = |name: Option<String>| self.holders.get(&name?).cloned().flatten();
        let worker = match receiver {
            Expression::CallExpression(inner) => match name_of(file, &inner.callee) {
                Some(name) if name == "remote" => self.worker(file, inner),
                Some(name) if name == "service" => return None,
                name => held(name),
            },
            Expression::ThisExpression(_)
            | Expression::NewExpression(_)
            | Expression::ArrayExpression(_) => return None,
            other => held(name_of(file, other)),
        };
        self.sites.sets_schedules |= method.as_deref() == Some("set")
            && name_of(file, receiver).as_deref() == Some("schedule");
        let has_spread = call.arguments.iter().any(|it| it.as_expression().is_none());
        let count = (!has_spread).then_some(call.arguments.len());
        self.sites.methods.push(CallSite {
            end,
            worker,
            method,
            count,
        });
        Some(())
    }

    fn read_function<'a>(
        &mut self,
        file: &File<'_, 'a>,
        call: &'a CallExpression<'a>,
        name: &str,
        end: u32,
    ) -> Option<()> {
        match name {
            "upgrade" => self.sites.upgrades.extend([end]),
            "spawn" => {
                let child = self.worker(file, call)?;
                self.sites.children.push((end, child));
            }
            "call" | "send" => {
                let message = value(file, argument(call, 1)?);
                let method = property(message, "type").and_then(|it| text(file, it));
                let worker = self.worker(file, call);
                if worker.is_none() && method.is_some() {
                    self.sites.passed_on.push(None);
                }
                self.sites.methods.push(CallSite {
                    end,
                    worker,
                    method,
                    count: None,
                });
            }
            _ => {}
        }
        Some(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stubs_are_followed_through_variables_fields_and_helpers_in_reachable_code() {
        let source = "import { actor, remote as stub, send, service } from 'troupe';
export const Till = actor(class { a() {} b() {} c() {} d() {} unused() { return till().unreached(); } });
const till = () => stub(Till, 1), pass = to => to.e();
export const Shop = actor(class {
  #far = stub('Far', 1);
  async buy(name) {
    const own = stub(Till, 2);
    await own.a(); await till().b(); await this.#far.c(); await service('Till').x(); // troupe-ignore W0031: no call of the actor
    send(`Till/${name}`, { type: 'd', args: [] });
    await own[name](); await pass(own);
  }
});";
        let files = BTreeMap::from([("a.js".to_owned(), source.to_owned())]);
        let program = crate::compile_files("a.js", &files, &vm::BuildLimits::default())
            .unwrap()
            .program;
        let reached = program.possible_calls("Shop");
        let sites = call_sites(&program)
            .methods
            .into_iter()
            .filter(|it| reached.contains(&it.end));
        let shown = sites.map(|it| {
            format!(
                "{}.{}",
                it.worker.unwrap_or_default(),
                it.method.unwrap_or_default()
            )
        });
        assert_eq!(
            Vec::from_iter(shown),
            [".e", "Till.a", "Till.b", "Far.c", "Till.d", "Till."]
        );
    }
}

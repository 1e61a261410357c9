//! Lists the keyed steps of a program, so that a deploy can notice that one has been renamed, or has another form of key.
//!
//! A step counts as keyed unless its options visibly lack a key. Names are followed through constants and helpers.

use std::collections::{BTreeMap, BTreeSet};

use oxc_ast::AstKind;
use oxc_ast::ast::{CallExpression, Expression, Statement};
use oxc_semantic::AstNode;
use oxc_span::GetSpan;
use vm::Program;

use crate::syntax::literal_text;
use crate::syntax::parsed::{File, with_file};

/// The maximum depth of helpers that pass a name to `step`.
const HELPERS_MAX: usize = 3;
const KEY_DEPTH_MAX: usize = 8;

#[derive(Default)]
struct Search {
    /// The functions that take the name of a keyed step, with the position of that argument.
    helpers: BTreeMap<String, usize>,
    /// The string constants of all files, by name.
    constants: BTreeMap<String, String>,
    /// The literal parts of the results of the functions that only return a value, by name.
    results: BTreeMap<String, String>,
    steps: Vec<Site>,
}

/// A call that names a keyed step.
struct Site {
    name: String,
    is_new: bool,
    key_text: Option<String>,
    /// The offset of its end in the program.
    end: u32,
}

/// The keyed steps with one name.
#[derive(Clone, Debug, Default)]
pub struct KeyedStep {
    /// Whether it has `formerly: null`, which declares that it continues no other.
    pub is_new: bool,
    /// The literal parts of each key whose source shows them, such as `pay:` for `` `pay:${id}` ``.
    pub key_texts: BTreeSet<String>,
}

/// The keyed steps, by the names under which they store their results.
pub type KeyedSteps = BTreeMap<String, KeyedStep>;

/// Returns the keyed steps of each worker that has some. A step that no worker visibly reaches counts for all.
#[must_use]
pub fn keyed_steps(program: &Program) -> BTreeMap<String, KeyedSteps> {
    let sites = sites(program);
    let mut steps = BTreeMap::<String, KeyedSteps>::new();
    if sites.is_empty() {
        return steps;
    }
    let workers = Vec::from_iter(
        program
            .workers()
            .map(|it| (it, program.possible_calls(&it.name))),
    );
    for site in sites {
        // A worker that calls another also reaches its code, so the place of the step takes precedence.
        let mut owners = Vec::from_iter(
            workers
                .iter()
                .filter(|(it, _)| (it.span.start..it.span.end).contains(&site.end)),
        );
        if owners.is_empty() {
            owners.extend(
                workers
                    .iter()
                    .filter(|(_, calls)| calls.contains(&site.end)),
            );
        }
        if owners.is_empty() {
            owners.extend(&workers);
        }
        for (worker, _) in owners {
            let own = steps.entry(worker.name.clone()).or_default();
            let step = own.entry(site.name.clone()).or_default();
            step.is_new = site.is_new;
            step.key_texts.extend(site.key_text.clone());
        }
    }
    steps
}

fn sites(program: &Program) -> Vec<Site> {
    let sources = program.sources();
    let mut search = Search::default();
    for _ in 0..=HELPERS_MAX {
        let known = search.known();
        search.steps.clear();
        let files = (0..sources.len()).filter_map(|at| sources.file(at));
        for (source, base) in files.filter(|(source, _)| source.is_own()) {
            with_file(source, |file| search.read(file, base));
        }
        if known == search.known() {
            break;
        }
    }
    search.steps
}

pub(super) fn argument<'a>(call: &'a CallExpression<'a>, at: usize) -> Option<&'a Expression<'a>> {
    Some(
        call.arguments
            .get(at)?
            .as_expression()?
            .get_inner_expression(),
    )
}

pub(super) fn declaration(
    file: &File<'_, '_>,
    name: &Expression<'_>,
) -> Option<oxc_semantic::NodeId> {
    let (scoping, reference) = (file.semantic.scoping(), name.get_identifier_reference()?);
    let symbol = scoping
        .get_reference(reference.reference_id.get()?)
        .symbol_id()?;
    Some(scoping.symbol_declaration(symbol))
}

/// Returns the initializer of a variable, and any other expression itself.
pub(super) fn value<'a>(file: &File<'_, 'a>, expression: &'a Expression<'a>) -> &'a Expression<'a> {
    let variable = declaration(file, expression)
        .and_then(|id| file.semantic.nodes().kind(id).as_variable_declarator());
    let plain = variable.filter(|it| it.id.get_binding_identifier().is_some());
    plain
        .and_then(|it| it.init.as_ref())
        .map_or(expression, Expression::get_inner_expression)
}

fn may_have_key<'a>(file: &File<'_, 'a>, options: &'a Expression<'a>) -> bool {
    let Expression::ObjectExpression(options) = value(file, options) else {
        return true;
    };
    options.properties.iter().any(|it| {
        it.as_property()
            .is_none_or(|it| it.key.is_specific_static_name("key"))
    })
}

/// Returns the name that a function has from itself or from the node around it.
fn function_name(kind: AstKind<'_>) -> Option<String> {
    match kind {
        AstKind::Function(it) => Some(it.id.as_ref()?.name.to_string()),
        AstKind::VariableDeclarator(it) => Some(it.id.get_binding_identifier()?.name.to_string()),
        AstKind::MethodDefinition(it) => Some(it.key.name()?.into_owned()),
        AstKind::ObjectProperty(it) => Some(it.key.name()?.into_owned()),
        _ => None,
    }
}

/// Returns the name of the function of which `name` is a parameter, and its position.
fn parameter(file: &File<'_, '_>, name: &Expression<'_>) -> Option<(String, usize)> {
    let (nodes, id) = (file.semantic.nodes(), declaration(file, name)?);
    let own = nodes.kind(id).as_formal_parameter()?;
    let mut around = nodes.ancestor_kinds(id);
    let at = around
        .next()?
        .as_formal_parameters()?
        .items
        .iter()
        .position(|it| it.span == own.span)?;
    let function = around.take(2).find_map(function_name);
    Some((function?, at))
}

/// Returns the result of a function whose body is an expression or one `return`.
fn only_result<'a>(function: AstKind<'a>) -> Option<&'a Expression<'a>> {
    let body = match function {
        AstKind::ArrowFunctionExpression(it) if it.is_expression() => return it.get_expression(),
        AstKind::ArrowFunctionExpression(it) => it.get_function_body()?,
        AstKind::Function(it) => it.body.as_deref()?,
        _ => return None,
    };
    match &body.statements[..] {
        [Statement::ReturnStatement(it)] => it.argument.as_ref(),
        _ => None,
    }
}

impl Search {
    fn known(&self) -> (usize, usize, BTreeMap<String, String>) {
        (
            self.helpers.len(),
            self.constants.len(),
            self.results.clone(),
        )
    }

    fn read_function<'a>(&mut self, file: &File<'_, 'a>, node: &AstNode<'a>) -> Option<()> {
        let around = [node.kind(), file.semantic.nodes().parent_kind(node.id())];
        let name = around.into_iter().find_map(function_name)?;
        let text = self.literal_parts(file, only_result(node.kind())?, 0)?;
        self.results.insert(name, text);
        Some(())
    }

    fn read(&mut self, file: &File<'_, '_>, base: u32) {
        for node in file.semantic.nodes().iter() {
            match node.kind() {
                AstKind::VariableDeclarator(variable) => {
                    let text = variable.init.as_ref().and_then(literal_text);
                    let constant = variable.id.get_binding_identifier().zip(text);
                    self.constants.extend(
                        constant.map(|(name, text)| (name.name.to_string(), text.to_owned())),
                    );
                }
                AstKind::CallExpression(call) => drop(self.read_call(file, call, base)),
                kind if kind.is_function_like() => drop(self.read_function(file, node)),
                _ => {}
            }
        }
    }

    fn read_call<'a>(
        &mut self,
        file: &File<'_, 'a>,
        call: &'a CallExpression<'a>,
        base: u32,
    ) -> Option<()> {
        let callee = match &call.callee {
            Expression::PrivateFieldExpression(it) => it.field.name.as_str(),
            _ => call.callee_name()?,
        };
        let at = match callee {
            "step" => may_have_key(file, argument(call, 2)?).then_some(0)?,
            helper => *self.helpers.get(helper)?,
        };
        let name = argument(call, at)?;
        if let Some((helper, at)) = parameter(file, name) {
            self.helpers.insert(helper, at);
            return Some(());
        }
        let objects =
            (0..call.arguments.len()).filter_map(|at| match value(file, argument(call, at)?) {
                Expression::ObjectExpression(it) => {
                    Some(it.properties.iter().filter_map(|it| it.as_property()))
                }
                _ => None,
            });
        let option = |name| {
            let mut properties = objects.clone().flatten();
            let found = properties.find(|it| it.key.is_specific_static_name(name));
            found.map(|it| &it.value)
        };
        let former = option("formerly");
        let is_new = former.is_some_and(Expression::is_null);
        self.steps.push(Site {
            name: self.text(file, former.filter(|_| !is_new).unwrap_or(name)),
            is_new,
            key_text: option("key").and_then(|key| self.literal_parts(file, key, 0)),
            end: base + call.span.end,
        });
        Some(())
    }

    /// Returns the literal text and the methods in a key, unless a longer function or a condition computes it.
    fn literal_parts<'a>(
        &self,
        file: &File<'_, 'a>,
        key: &'a Expression<'a>,
        depth: usize,
    ) -> Option<String> {
        // A constant can refer to itself.
        let inner =
            |part| (depth < KEY_DEPTH_MAX).then(|| self.literal_parts(file, part, depth + 1))?;
        match value(file, key) {
            Expression::StringLiteral(it) => Some(it.value.to_string()),
            Expression::TemplateLiteral(it) => {
                let mut text = String::new();
                for (at, quasi) in it.quasis.iter().enumerate() {
                    text += quasi.value.raw.as_str();
                    text += &it.expressions.get(at).map_or(Some(String::new()), inner)?;
                }
                Some(text)
            }
            Expression::BinaryExpression(it) => Some(inner(&it.left)? + &inner(&it.right)?),
            Expression::Identifier(it) => Some(
                self.constants
                    .get(it.name.as_str())
                    .cloned()
                    .unwrap_or_default(),
            ),
            Expression::CallExpression(call) => {
                let name = call.callee_name()?;
                let arguments = (0..call.arguments.len()).map(|at| inner(argument(call, at)?));
                let arguments: String = arguments.collect::<Option<_>>()?;
                match (self.results.get(name), &call.callee) {
                    (Some(result), _) => Some(format!("{result}{arguments}")),
                    (None, Expression::StaticMemberExpression(it)) if name == "toString" => {
                        Some(inner(&it.object)? + &arguments)
                    }
                    (None, Expression::StaticMemberExpression(it)) => {
                        Some(format!("{}.{name}({arguments})", inner(&it.object)?))
                    }
                    (None, _) => (name == "String").then_some(arguments),
                }
            }
            other => other.is_member_expression().then(String::new),
        }
    }

    /// Returns the value of a name, or else what stays the same while its value does.
    fn text<'a>(&self, file: &File<'_, 'a>, name: &'a Expression<'a>) -> String {
        match value(file, name) {
            Expression::StringLiteral(it) => it.value.to_string(),
            Expression::TemplateLiteral(it) => {
                Vec::from_iter(it.quasis.iter().map(|it| it.value.raw.as_str())).join("${…}")
            }
            Expression::Identifier(it) => self
                .constants
                .get(it.name.as_str())
                .cloned()
                .unwrap_or_else(|| "${…}".to_owned()),
            other => other.span().source_text(&file.source.text).to_owned(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_followed_through_constants_templates_and_helpers() {
        let source = "import { actor, step } from 'troupe';
const NAME = 'constant', retried = { retry: false }, f = () => 1;
const once = (key, name, more) => step(name, f, { key, ...more }), keyed = key => ({ key });
export const Payer = actor(class {
  #twice(name) { return once(1, name); }
  async pay(key) {
    await step(NAME, f, { key });
    await step(`template ${key}`, f, keyed(key));
    await step('plain', f, retried);
    await once(key, 'renamed', { formerly: 'helper' });
    await once(key, 'new', { formerly: null });
    await this.#twice('method');
  }
});";
        let files = BTreeMap::from([("a.js".to_owned(), source.to_owned())]);
        let compiled = crate::compile_files("a.js", &files, &vm::BuildLimits::default());
        let steps = &keyed_steps(&compiled.unwrap().program)["Payer"];
        let names = Vec::from_iter(steps.keys());
        assert_eq!(
            names,
            ["constant", "helper", "method", "new", "template ${…}"]
        );
        assert!(steps["new"].is_new && !steps["helper"].is_new);
    }

    #[test]
    fn the_literal_parts_of_a_key_do_not_depend_on_its_spelling() {
        let source = "import { actor, step } from 'troupe';
const f = () => 1, PREFIX = 'pay:';
function keyOf(id) { return PREFIX + id; }
export const Payer = actor(class {
  async pay(order) {
    await step('same', f, { key: `pay:${order.id}` });
    await step('same', f, { key: PREFIX + order.id });
    await step('same', f, { key: `${PREFIX}${order}` });
    await step('same', f, { key: f(order) });
    await step('same', f, { key: keyOf(order.id) });
    await step('bare', f, { key: order.id });
    await step('bare', f, { key: String(order.id) });
    await step('lower', f, { key: order.id.toLowerCase() });
  }
});";
        let files = BTreeMap::from([("a.js".to_owned(), source.to_owned())]);
        let compiled = crate::compile_files("a.js", &files, &vm::BuildLimits::default());
        let steps = &keyed_steps(&compiled.unwrap().program)["Payer"];
        assert_eq!(Vec::from_iter(&steps["same"].key_texts), ["pay:"]);
        assert_eq!(Vec::from_iter(&steps["bare"].key_texts), [""]);
        assert_eq!(
            Vec::from_iter(&steps["lower"].key_texts),
            [".toLowerCase()"]
        );
    }

    #[test]
    fn each_worker_has_its_own_steps() {
        let source = "import { actor, remote, step, workflow } from 'troupe';
const f = () => 1, refund = key => step('refund', f, { key });
export const Customer = actor(class { pay(key) { return step('collect', f, { key }); } });
export const Order = workflow(async key => { await remote(Customer, 1).pay(key); await refund(key); });";
        let files = BTreeMap::from([("a.js".to_owned(), source.to_owned())]);
        let compiled = crate::compile_files("a.js", &files, &vm::BuildLimits::default());
        let steps = keyed_steps(&compiled.unwrap().program);
        assert_eq!(Vec::from_iter(steps["Customer"].keys()), ["collect"]);
        assert_eq!(Vec::from_iter(steps["Order"].keys()), ["refund"]);
    }
}

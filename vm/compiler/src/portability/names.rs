//! Reports a capitalised undeclared name that is used as a value, which usually means that an import is missing.
//!
//! Node.js throws a `ReferenceError` for such a name. Here it is an address, so `cents > LIMIT` is merely false.

use std::collections::BTreeSet;

use oxc_ast::AstKind;
use oxc_ast::ast::{
    BinaryExpression, BinaryOperator, CallExpression, Expression, FormalParameters,
};
use oxc_semantic::{NodeId, SymbolId};
use oxc_span::{GetSpan, Span};
use vm::codes;
use vm::source::diagnostic::Diagnostic;

use super::file::{File, STEPS_MAX, Site, bound};
use super::program::Program;

/// The services that every node has.
const SERVICES: [&str; 3] = ["Http", "Bus", "Log"];
/// The functions whose first argument is an address.
const TAKE_ADDRESS: &str =
    "send call remote spawn worker kill cancel stateOf effect waitForValue reply get";
/// The functions of the script API whose later arguments are messages or configurations, which can be addresses.
const TAKE_MESSAGE: &str = "send call spawn effect reply complete withState state";
/// The methods of strings, numbers and arrays that never take an address.
const TAKE_PRIMITIVE: &str = "slice substring toFixed toPrecision padStart padEnd repeat startsWith endsWith split \
    join at charAt replace replaceAll match matchAll test toString toLocaleString";
/// The options of the script API whose values are numbers or durations.
const NUMERIC_OPTIONS: &str = "timeout attempts backoff concurrency delay within budget";
/// The properties that usually hold a class, a schema or a constant.
const CLASS_PROPERTIES: &str = "kind type class model schema status component constructor";
/// The words by which an expression is recognized as an address.
const ADDRESS_WORDS: [&str; 8] = [
    "sender", "from", "self", "outbox", "address", "target", "worker", "service",
];
/// The number of nodes that are examined for one use of a name.
const NODES_MAX: usize = 256;

/// How a value is used. If it has several uses, the greatest counts.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Usage {
    /// It is stored, returned or sent, which suits an address as well as any other value.
    Neutral,
    /// It is passed to a function that another file exports.
    Argument(Parameter),
    /// An address would work, as in a template, but other values are far more common.
    Unusual,
    /// An address makes no sense.
    Value,
    Address,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Parameter {
    file: usize,
    function: String,
    index: usize,
}

#[derive(Debug, Default)]
pub(super) struct Facts {
    undeclared: Vec<(String, Site, Usage)>,
    parameters: Vec<(Parameter, Usage)>,
    /// The capitalised names that files declare at their top level, with the index of the file.
    declared: Vec<(String, usize)>,
}

impl Facts {
    pub(super) fn scan(&mut self, file: &File<'_, '_>) {
        let scoping = file.semantic.scoping();
        for (node, kind) in file.kinds() {
            if let AstKind::IdentifierReference(name) = kind
                && name.name.starts_with(char::is_uppercase)
                && file.symbol(name).is_none()
                && (name.reference_id.get()).is_some_and(|id| {
                    let reference = scoping.get_reference(id);
                    reference.is_value() && !reference.flags().is_value_as_type()
                })
            {
                let usage = Flow::new(file).usage(node, 0);
                (self.undeclared).push((name.name.to_string(), file.site_of(node), usage));
            }
        }
        let symbols = scoping.get_bindings(scoping.root_scope_id()).values();
        for symbol in symbols.copied().collect::<BTreeSet<_>>() {
            let (name, flags) = (scoping.symbol_name(symbol), scoping.symbol_flags(symbol));
            if name.starts_with(char::is_uppercase) && flags.is_value() && !flags.is_ambient() {
                self.declared.push((name.to_owned(), file.index));
            }
            let all = parameters(file, scoping.symbol_declaration(symbol));
            for (index, item) in all.iter().flat_map(|all| &all.items).enumerate() {
                let parameter = Parameter {
                    file: file.index,
                    function: name.to_owned(),
                    index,
                };
                let usage = Flow::new(file).variable(bound(&item.pattern), 0);
                self.parameters.push((parameter, usage));
            }
        }
    }

    fn resolve<'f>(&'f self, mut usage: &'f Usage) -> &'f Usage {
        for _ in 0..STEPS_MAX {
            let Usage::Argument(wanted) = usage else {
                break;
            };
            let known = self.parameters.iter().find(|(known, _)| known == wanted);
            usage = known.map_or(&Usage::Neutral, |(_, usage)| usage);
        }
        usage
    }

    pub(super) fn check(&self, program: &Program<'_>) -> Vec<Diagnostic> {
        let compiled: BTreeSet<&str> =
            (program.addresses.iter().map(|(name, _)| &**name)).collect();
        let uses = (self.undeclared.iter()).filter(|(name, ..)| compiled.contains(name.as_str()));
        let uses: Vec<_> = uses
            .map(|(name, site, usage)| (name.as_str(), site, self.resolve(usage)))
            .collect();
        let addressed = uses.iter().filter(|(.., usage)| **usage == Usage::Address);
        let mut addresses: BTreeSet<&str> = addressed.map(|(name, ..)| *name).collect();
        addresses.extend(program.workers.iter().copied().chain(SERVICES));
        let lints = uses.iter().filter_map(|&(name, site, usage)| {
            let declared = self.declared.iter().find(|(known, _)| known == name);
            let home = declared.and_then(|(_, file)| program.source(*file));
            let is_constant = name.len() > 1 && !name.contains(char::is_lowercase);
            let is_address = addresses.contains(name);
            let is_mistake = match usage {
                Usage::Address => false,
                Usage::Value => true,
                Usage::Unusual => !is_address,
                _ => !is_address && (is_constant || home.is_some()),
            };
            let hint = match home {
                _ if is_address => format!(
                    "to reach the worker or service, write `call({name}, …)` or `remote({name})`"
                ),
                Some(home) => format!("import it, as `{}` declares or imports it", home.name),
                None => format!(
                    "import or declare it; if it is a worker or service, write `worker(\"{name}\")`"
                ),
            };
            let message = format!("`{name}` is not declared, so it is an address, not a value");
            is_mistake.then(|| {
                Diagnostic::lint(codes::UNDECLARED_VALUE, site.span, message).with_hint(hint)
            })
        });
        lints.collect()
    }
}

fn is_in(list: &str, name: &str) -> bool {
    list.split_whitespace().any(|known| known == name)
}

/// Returns the parameters of the function that a node declares.
fn parameters<'a>(file: &File<'_, 'a>, declaration: NodeId) -> Option<&'a FormalParameters<'a>> {
    match file.kind(declaration) {
        AstKind::Function(function) => Some(&function.params),
        AstKind::VariableDeclarator(it) => match it.init.as_ref()?.get_inner_expression() {
            Expression::ArrowFunctionExpression(function) => Some(&function.params),
            Expression::FunctionExpression(function) => Some(&function.params),
            _ => None,
        },
        _ => None,
    }
}

/// Follows a value through the variables and functions of a file.
struct Flow<'f, 's, 'a> {
    file: &'f File<'s, 'a>,
    nodes: usize,
}

impl<'f, 's, 'a> Flow<'f, 's, 'a> {
    fn new(file: &'f File<'s, 'a>) -> Self {
        Flow { file, nodes: 0 }
    }

    fn variable(&mut self, symbol: Option<SymbolId>, steps: usize) -> Usage {
        let file = self.file;
        let reads = symbol
            .filter(|_| steps < STEPS_MAX)
            .map(|it| file.reads(it));
        let reads = reads.into_iter().flatten().take(NODES_MAX);
        let usages = reads.map(|node| match self.usage(node, steps + 1) {
            // A variable that holds an optional address is tested like any other.
            Usage::Value if is_test(file, node) => Usage::Unusual,
            usage => usage,
        });
        usages.max().unwrap_or(Usage::Neutral)
    }

    fn usage(&mut self, node: NodeId, steps: usize) -> Usage {
        self.nodes += 1;
        if self.nodes > NODES_MAX {
            return Usage::Neutral;
        }
        if is_test(self.file, node) {
            return Usage::Value;
        }
        let (consumer, span) = self.file.consumer(node);
        if let Some(symbol) = self
            .file
            .written(consumer)
            .filter(|_| !self.is_update(consumer))
        {
            return self.variable(Some(symbol), steps);
        }
        match self.file.kind(consumer) {
            AstKind::CallExpression(call) if call.callee.span() == span => {
                self.applied(consumer, steps)
            }
            AstKind::CallExpression(call) => self.argument(call, span, steps),
            AstKind::NewExpression(new) if new.callee.span() == span => Usage::Value,
            AstKind::NewExpression(new) if self.file.global(&new.callee).is_some() => {
                Usage::Unusual
            }
            AstKind::BinaryExpression(operation) => self.operand(operation, span),
            AstKind::ConditionalExpression(_) | AstKind::LogicalExpression(_) => {
                self.usage(consumer, steps)
            }
            AstKind::StaticMemberExpression(read) => match read.property.name.as_str() {
                "toString" => Usage::Unusual,
                _ => Usage::Value,
            },
            AstKind::ComputedMemberExpression(read) if read.object.span() == span => Usage::Value,
            AstKind::ObjectProperty(property) => match property.key.static_name() {
                _ if property.value.span() != span => Usage::Unusual,
                Some(key) if is_in(NUMERIC_OPTIONS, &key) => Usage::Unusual,
                Some(key) if is_in(CLASS_PROPERTIES, &key) => Usage::Unusual,
                _ => Usage::Neutral,
            },
            AstKind::AssignmentExpression(_) if self.is_update(consumer) => Usage::Unusual,
            AstKind::ComputedMemberExpression(_)
            | AstKind::TemplateLiteral(_)
            | AstKind::SwitchStatement(_)
            | AstKind::ThrowStatement(_)
            | AstKind::VariableDeclarator(_) => Usage::Unusual,
            AstKind::SwitchCase(_) => match self.file.semantic.nodes().parent_kind(consumer) {
                AstKind::SwitchStatement(switch) => self.compared(&switch.discriminant),
                _ => Usage::Unusual,
            },
            AstKind::UnaryExpression(_)
            | AstKind::SpreadElement(_)
            | AstKind::ForOfStatement(_)
            | AstKind::ForInStatement(_)
            | AstKind::TaggedTemplateExpression(_)
            | AstKind::Decorator(_)
            | AstKind::Class(_) => Usage::Value,
            _ => Usage::Neutral,
        }
    }

    fn is_update(&self, node: NodeId) -> bool {
        matches!(self.file.kind(node), AstKind::AssignmentExpression(it)
            if !it.operator.is_assign() && !it.operator.is_logical())
    }

    fn operand(&self, operation: &BinaryExpression<'a>, span: Span) -> Usage {
        let is_left = operation.left.span() == span;
        match operation.operator {
            operator if operator.is_equality() && is_left => self.compared(&operation.right),
            operator if operator.is_equality() => self.compared(&operation.left),
            BinaryOperator::Addition => Usage::Unusual,
            _ => Usage::Value,
        }
    }

    fn compared(&self, other: &Expression<'a>) -> Usage {
        let initial = self
            .file
            .declaration(other)
            .map(|it| self.file.kind(it).span());
        let is_address = [other.span()].into_iter().chain(initial).any(|span| {
            let text = self.file.source.slice(span.into()).to_ascii_lowercase();
            ADDRESS_WORDS.iter().any(|word| text.contains(word))
        });
        if is_address {
            Usage::Neutral
        } else {
            Usage::Unusual
        }
    }

    /// Judges `Name(…)`, which applies a reactive function if its result is observed.
    fn applied(&mut self, call: NodeId, steps: usize) -> Usage {
        let mut ancestors = self.file.semantic.nodes().ancestor_kinds(call);
        let is_reactive = ancestors.any(
            |kind| matches!(kind, AstKind::CallExpression(it) if self.api(&it.callee) == Some("reactive")),
        );
        if is_reactive || self.usage(call, steps) == Usage::Address {
            Usage::Address
        } else {
            Usage::Unusual
        }
    }

    /// Returns the specifier and the name of a named import.
    fn import(&self, expression: &Expression<'a>) -> Option<(&'a str, &'a str)> {
        let node = self.file.declaration(expression)?;
        let AstKind::ImportDeclaration(import) = self.file.semantic.nodes().parent_kind(node)
        else {
            return None;
        };
        let name = match self.file.kind(node) {
            AstKind::ImportSpecifier(it) => it.imported.name().as_str(),
            _ => "default",
        };
        Some((import.source.value.as_str(), name))
    }

    /// Returns the name of a global or of an import from `troupe`.
    fn api(&self, callee: &Expression<'a>) -> Option<&'a str> {
        let imported = self
            .import(callee)
            .filter(|(module, _)| *module == "troupe");
        imported.map_or_else(|| self.file.global(callee), |(_, name)| Some(name))
    }

    fn argument(&mut self, call: &CallExpression<'a>, span: Span, steps: usize) -> Usage {
        let index = call.arguments.iter().position(|it| it.span() == span);
        let (index, callee) = (index.unwrap_or(0), call.callee.get_inner_expression());
        let declaration = self.file.declaration(callee);
        if let Some(all) = declaration.and_then(|node| parameters(self.file, node)) {
            let symbol = all.items.get(index).and_then(|it| bound(&it.pattern));
            return self.variable(symbol, steps);
        }
        let member = callee.as_member_expression();
        let holder = member.map_or(callee, |member| member.object());
        match (self.api(callee), self.import(holder)) {
            (Some(name), _) if index == 0 && is_in(TAKE_ADDRESS, name) => Usage::Address,
            (Some(name), _) if is_in(TAKE_MESSAGE, name) => Usage::Neutral,
            (Some(_), _) => Usage::Unusual,
            (None, _) if callee.is_specific_id("get") => Usage::Address,
            (None, Some((specifier, function))) => match self.file.target(specifier) {
                Some(target) if target.is_own() && member.is_none() => Usage::Argument(Parameter {
                    file: self.file.targets[specifier],
                    function: function.to_owned(),
                    index,
                }),
                Some(target) if !target.is_own() && !target.text.contains("troupe") => {
                    Usage::Unusual
                }
                _ => Usage::Neutral,
            },
            (None, None) => {
                let method = member.and_then(|member| member.static_property_name());
                let is_built_in = self.file.global(holder).is_some_and(|it| it != "console");
                if is_built_in || method.is_some_and(|name| is_in(TAKE_PRIMITIVE, name)) {
                    Usage::Unusual
                } else {
                    Usage::Neutral
                }
            }
        }
    }
}

/// Returns whether a node is a condition. An address is always true.
fn is_test(file: &File<'_, '_>, node: NodeId) -> bool {
    let (consumer, span) = file.consumer(node);
    match file.kind(consumer) {
        AstKind::IfStatement(_)
        | AstKind::WhileStatement(_)
        | AstKind::DoWhileStatement(_)
        | AstKind::ForStatement(_) => true,
        AstKind::ConditionalExpression(it) => it.test.span() == span,
        AstKind::LogicalExpression(it) => it.left.span() == span,
        AstKind::UnaryExpression(it) => it.operator.is_not() || it.operator.is_typeof(),
        _ => false,
    }
}

//! Finds the forms that `mentions` describes in one file.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

use oxc_ast::AstKind;
use oxc_ast::ast::{
    Argument, AssignmentExpression, AssignmentTarget, BinaryExpression, BinaryOperator,
    BindingPattern, Expression, Program, PropertyKey, TSType, TemplateLiteral, UnaryOperator,
    VariableDeclaration, VariableDeclarator,
};
use oxc_ast_visit::Visit;
use oxc_span::{GetSpan, Span};

use super::catalog::WORDS;
use super::locales::Tags;
use super::proxies::Proxies;

/// The known characters that a computed string needs to count as a name: as a key, and anywhere else.
const KEY_PATTERN_MIN: usize = 2;
const STRING_PATTERN_MIN: usize = 8;

/// The name of a receiver that is a call of `setTimeout` or `setInterval`.
const NEW_TIMER: &str = "(timer)";
const TIMER_OBJECT: &str = "Timeout.close";
/// The methods of a timer that have an effect in a worker, which `ref` and `unref` do not.
const TIMER_METHODS: [&str; 3] = ["refresh", "hasRef", "close"];

/// `Function`, and the names that scripts give to the constructors that have no global.
const FUNCTION_CONSTRUCTORS: [&str; 4] = [
    "Function",
    "AsyncFunction",
    "GeneratorFunction",
    "AsyncGeneratorFunction",
];

/// The findings in all files so far. Only the names in the catalog's conditions are recorded.
#[derive(Default)]
pub(super) struct Findings {
    pub(super) forms: BTreeSet<String>,
    /// The globals that a file uses without testing for them.
    pub(super) required: BTreeSet<&'static str>,
    /// The names whose value may reach another variable.
    pub(super) aliased: BTreeSet<&'static str>,
    /// The methods and properties that a class or an object literal declares.
    declared: BTreeSet<&'static str>,
    /// The names that a computed string can spell.
    pub(super) assembled: BTreeSet<&'static str>,
    proxies: Proxies,
    /// The methods that a file calls without arguments or a test. In the script's own files, each has the name from which
    /// its receiver comes.
    bare_calls: BTreeSet<(&'static str, Option<String>)>,
}

impl Findings {
    /// Returns whether the program may call this method on an object of the runtime.
    pub(super) fn may_call_built_in(&self, method: &str) -> bool {
        let is_proxy = |name: &str| self.proxies.has_name(name);
        let mut calls = self.bare_calls.iter();
        !self.declared.contains(method)
            && calls.any(|(called, receiver)| {
                *called == method && !receiver.as_deref().is_some_and(is_proxy)
            })
    }
}

/// What the parent of an expression does with its value.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Usage {
    /// It only examines it, as `typeof` and a condition do.
    Tested,
    /// It reads a property.
    Holder,
    /// It calls it with at most this many arguments.
    Called(usize),
    /// It uses it as the key of a property.
    Key,
    Other,
}

struct Scanner<'f, 'a> {
    findings: &'f mut Findings,
    tags: &'f mut Tags,
    is_own: bool,
    /// The usage of the expressions whose parent has been visited, unless it is `Other`.
    usages: BTreeMap<Span, Usage>,
    used: BTreeSet<&'static str>,
    /// The globals that the file declares or tests for.
    excused: BTreeSet<&'static str>,
    /// The methods that the file calls without arguments, each with the name of its receiver.
    called: BTreeSet<(&'static str, Option<&'a str>)>,
    /// The candidates for `Findings::bare_calls`.
    bare_calls: BTreeSet<(&'static str, Option<&'a str>)>,
    /// The variables and properties to which the file assigns a new timer.
    timers: BTreeSet<&'a str>,
    /// The variables and properties whose value, if it is a timer, must be an object although no method is called.
    examined: BTreeSet<&'a str>,
    /// The methods that the file tests for.
    probed: BTreeSet<&'static str>,
    /// The string literals, if this is one of the script's own files.
    strings: Vec<&'a str>,
    indexes_global_object: bool,
}

/// Adds the forms and the language tags of a file.
pub(super) fn scan(program: &Program<'_>, is_own: bool, findings: &mut Findings, tags: &mut Tags) {
    let mut scanner = Scanner {
        findings,
        tags,
        is_own,
        usages: BTreeMap::new(),
        used: BTreeSet::new(),
        excused: BTreeSet::new(),
        called: BTreeSet::new(),
        bare_calls: BTreeSet::new(),
        timers: BTreeSet::from([NEW_TIMER]),
        examined: BTreeSet::new(),
        probed: BTreeSet::new(),
        strings: Vec::new(),
        indexes_global_object: false,
    };
    scanner.visit_program(program);
    scanner.tags.end_file();
    scanner.findings.proxies.end_file();
    if scanner.indexes_global_object {
        (scanner.used).extend(scanner.strings.iter().filter_map(|text| word(text)));
    }
    let Findings {
        forms,
        required,
        bare_calls,
        ..
    } = scanner.findings;
    required.extend(scanner.used.difference(&scanner.excused));
    // A package that tests for a method has a fallback, but the script's own code may not: `timer.refresh?.()`.
    if is_own && !scanner.examined.is_disjoint(&scanner.timers) {
        forms.insert(TIMER_OBJECT.to_owned());
    }
    for (method, receiver) in &scanner.called {
        if !scanner.probed.contains(method)
            && receiver.is_some_and(|name| scanner.timers.contains(name))
        {
            forms.insert(format!("Timeout.{method}"));
        }
    }
    for (method, receiver) in scanner.bare_calls {
        if !scanner.probed.contains(method) {
            bare_calls.insert((method, receiver.map(str::to_owned)));
        }
    }
}

/// Adds the forms of a string, which the program may use as any name.
pub(super) fn add_string(text: &str, findings: &mut Findings) {
    if let Some(name) = word(text) {
        add_property(name, Usage::Other, findings);
    }
}

fn add_property(name: &'static str, usage: Usage, findings: &mut Findings) {
    findings.forms.extend([name.to_owned(), format!(".{name}")]);
    findings.aliased.insert(name);
    let arguments = match usage {
        Usage::Called(count) => count,
        _ => usize::MAX,
    };
    add_arguments(name, arguments, findings);
}

fn add_arguments(name: &str, count: usize, findings: &mut Findings) {
    (findings.forms).extend((1..=count.min(2)).map(|count| format!(".{name}/{count}")));
}

fn word(text: &str) -> Option<&'static str> {
    WORDS.get(text).copied()
}

fn name_of<'a>(expression: &Expression<'a>) -> Option<&'a str> {
    Some(expression.get_identifier_reference()?.name.as_str())
}

/// Returns the last name of a variable or property, or [`NEW_TIMER`].
fn receiver_name<'a>(expression: &Expression<'a>) -> Option<&'a str> {
    match expression.get_inner_expression() {
        Expression::CallExpression(call) => {
            let callee = name_of(&call.callee).or_else(|| call.callee_name());
            matches!(callee, Some("setTimeout" | "setInterval")).then_some(NEW_TIMER)
        }
        Expression::PrivateFieldExpression(field) => Some(field.field.name.as_str()),
        other => name_of(other).or_else(|| other.get_member_expr()?.static_property_name()),
    }
}

/// Returns the last name of the variable, property or function from which a value comes.
fn source_name<'a>(expression: &Expression<'a>) -> Option<&'a str> {
    match expression.get_inner_expression() {
        Expression::CallExpression(call) => receiver_name(&call.callee),
        other => receiver_name(other),
    }
}

fn is_global_object(expression: &Expression<'_>) -> bool {
    name_of(expression).is_some_and(|it| matches!(it, "globalThis" | "global" | "self" | "window"))
}

fn text_of<'a>(expression: &Expression<'a>) -> Option<&'a str> {
    match expression.get_inner_expression() {
        Expression::StringLiteral(text) => Some(text.value.as_str()),
        Expression::TemplateLiteral(text) => Some(text.single_quasi()?.as_str()),
        _ => None,
    }
}

impl<'a> Scanner<'_, 'a> {
    fn add(&mut self, form: impl Into<String>) {
        self.findings.forms.insert(form.into());
    }

    fn note(&mut self, expression: &Expression<'a>, usage: Usage) {
        let span = match expression.get_inner_expression() {
            Expression::Identifier(it) if word(&it.name).is_some() => it.span,
            it @ (Expression::StaticMemberExpression(_)
            | Expression::ComputedMemberExpression(_)) => it.span(),
            it if usage == Usage::Key && !it.is_identifier_reference() => it.span(),
            _ => return,
        };
        self.usages.insert(span, usage);
    }

    fn take_usage(&mut self, span: Span) -> Usage {
        self.usages.remove(&span).unwrap_or(Usage::Other)
    }

    fn identifier(&mut self, name: &'static str, span: Span) {
        self.add(name);
        self.used.insert(name);
        if !matches!(self.take_usage(span), Usage::Tested | Usage::Holder) {
            self.findings.aliased.insert(name);
        }
    }

    fn member(&mut self, object: &Expression<'a>, name: &str, usage: Usage) {
        // These return arrays, not iterators.
        let is_static =
            name_of(object) == Some("Object") && matches!(name, "keys" | "values" | "entries");
        let Some(name) = word(name).filter(|_| !is_static) else {
            return;
        };
        add_property(name, usage, self.findings);
        if TIMER_METHODS.contains(&name) {
            self.examined.extend(receiver_name(object));
        }
        if usage == Usage::Called(0) && !self.findings.proxies.is_receiver(object) {
            let receiver = if self.is_own {
                source_name(object)
            } else {
                None
            };
            self.bare_calls.insert((name, receiver));
        }
        match usage {
            Usage::Called(0) => self.called.insert((name, receiver_name(object))),
            Usage::Called(_) => false,
            _ => self.probed.insert(name),
        };
        if let Some(object) = name_of(object) {
            self.add(format!("{object}.{name}"));
        }
        if is_global_object(object) {
            // A package often copies a global to a variable, and tests that.
            match usage {
                Usage::Holder | Usage::Called(_) => self.used.insert(name),
                Usage::Other if self.is_own => self.used.insert(name),
                _ => self.excused.insert(name),
            };
        }
    }

    fn computed_member(&mut self, object: &Expression<'a>, key: &Expression<'a>, usage: Usage) {
        if let Some(name) = text_of(key) {
            return self.member(object, name, usage);
        }
        if key.is_number_literal() {
            return;
        }
        self.note(key, Usage::Key);
        if matches!(usage, Usage::Called(0)) {
            self.examined.extend(receiver_name(object));
        }
        self.indexes_global_object |= name_of(object) == Some("globalThis");
        if let Some(holder) = name_of(object).and_then(word) {
            self.add(format!("{holder}[]"));
        }
        if self.is_own && matches!(usage, Usage::Called(_)) {
            self.add("[]()");
        }
    }

    fn call(&mut self, callee: &Expression<'a>, arguments: &[Argument<'a>], is_optional: bool) {
        let has_spread = arguments.iter().any(Argument::is_spread);
        let count = if has_spread {
            usize::MAX
        } else {
            arguments.len()
        };
        if !is_optional {
            self.note(callee, Usage::Called(count));
        }
        let mut function = callee;
        if let Some(member) = callee.get_member_expr()
            && matches!(member.static_property_name(), Some("apply" | "call"))
        {
            function = member.object();
        }
        let is_trivial = match arguments {
            [Argument::StringLiteral(text)] => {
                matches!(text.value.trim_end_matches(';'), "" | "return this")
            }
            other => other.is_empty(),
        };
        if name_of(function).is_some_and(|name| FUNCTION_CONSTRUCTORS.contains(&name))
            && !is_trivial
        {
            self.add("Function()");
        }
    }

    fn holder(&mut self, object: &Expression<'a>, name: Option<&str>, is_optional: bool) {
        let usage = match name {
            _ if is_optional => Usage::Tested,
            Some("apply" | "bind" | "call") if object.get_member_expr().is_some() => {
                Usage::Called(usize::MAX)
            }
            _ => Usage::Holder,
        };
        self.note(object, usage);
    }

    fn string(&mut self, text: &'a str) {
        add_string(text, self.findings);
        if self.is_own {
            self.strings.push(text);
        }
    }

    /// Adds the names that a computed string with this start and end can spell.
    fn pattern(&mut self, start: &str, end: &str, span: Span) {
        let is_key = self.take_usage(span) == Usage::Key;
        let needed = if is_key {
            KEY_PATTERN_MIN
        } else {
            STRING_PATTERN_MIN
        };
        if start.len() + end.len() >= needed {
            let names = WORDS
                .iter()
                .filter(|it| it.starts_with(start) && it.ends_with(end));
            for name in names {
                add_property(name, Usage::Other, self.findings);
                self.findings.assembled.insert(name);
            }
        }
    }

    fn template(&mut self, template: &TemplateLiteral<'a>) {
        match &template.quasis[..] {
            [only] => self.string(only.value.raw.as_str()),
            [first, .., last] => self.pattern(&first.value.raw, &last.value.raw, template.span),
            [] => {}
        }
    }

    fn binary(&mut self, binary: &BinaryExpression<'a>) {
        match binary.operator {
            BinaryOperator::Addition => {
                // A name has at most three parts, which keeps the scan of a long sum linear.
                let first = match &binary.left {
                    Expression::BinaryExpression(inner) => &inner.left,
                    other => other,
                };
                let [start, end] = [first, &binary.right].map(|it| text_of(it).unwrap_or_default());
                self.pattern(start, end, binary.span);
            }
            operator if operator.is_equality() => {
                self.note(&binary.left, Usage::Tested);
                self.note(&binary.right, Usage::Tested);
            }
            _ => {}
        }
    }

    /// Notes a key of an object literal or a class. The program may iterate over the keys and call methods by them.
    fn key(&mut self, key: &PropertyKey<'a>) {
        if let Some(name) = key.static_name().and_then(|name| word(&name)) {
            self.findings.declared.insert(name);
            if self.is_own {
                add_arguments(name, usize::MAX, self.findings);
            }
        }
    }

    fn assigned(&mut self, target: Option<&'a str>, value: Option<&Expression<'a>>) {
        if value.and_then(receiver_name) == Some(NEW_TIMER) {
            self.timers.extend(target);
        }
    }

    fn assignment(&mut self, assignment: &AssignmentExpression<'a>) {
        let target = match &assignment.left {
            AssignmentTarget::AssignmentTargetIdentifier(it) => it.name.as_str(),
            AssignmentTarget::PrivateFieldExpression(it) => it.field.name.as_str(),
            AssignmentTarget::StaticMemberExpression(it) => {
                self.findings.declared.extend(word(&it.property.name));
                it.property.name.as_str()
            }
            _ => return,
        };
        self.assigned(Some(target), Some(&assignment.right));
    }

    fn declarator(&mut self, declarator: &VariableDeclarator<'a>) {
        let name = declarator.id.get_identifier_name();
        self.assigned(name.map(|name| name.as_str()), declarator.init.as_ref());
        if let Some(Expression::ConditionalExpression(choice)) = &declarator.init
            && [&choice.consequent, &choice.alternate]
                .iter()
                .any(|it| it.is_specific_id("Function"))
        {
            self.add("Function()");
        }
        if matches!(declarator.id, BindingPattern::ObjectPattern(_)) {
            (self.examined).extend(declarator.init.as_ref().and_then(receiver_name));
        }
        // In `const { Buffer } = globalThis`, the variable would excuse the global.
        if let BindingPattern::ObjectPattern(pattern) = &declarator.id
            && self.is_own
            && declarator.init.as_ref().is_some_and(is_global_object)
        {
            let names = pattern
                .properties
                .iter()
                .filter_map(|it| word(&it.key.static_name()?));
            self.findings.required.extend(names);
        }
    }

    fn using(&mut self, declaration: &VariableDeclaration<'a>) {
        self.add("using()");
        let mut values = declaration
            .declarations
            .iter()
            .filter_map(|it| it.init.as_ref());
        if values.any(|value| receiver_name(value) == Some(NEW_TIMER)) {
            // Disposing of a timer closes it.
            self.add(TIMER_OBJECT);
        }
    }

    fn property(&mut self, name: Option<&str>) {
        if let Some(name) = name.and_then(word) {
            add_property(name, Usage::Other, self.findings);
        }
    }

    fn unary(&mut self, operator: UnaryOperator, argument: &Expression<'a>) {
        if operator.is_typeof() {
            self.excused.extend(name_of(argument).and_then(word));
        }
        self.note(argument, Usage::Tested);
    }
}

impl<'a> Visit<'a> for Scanner<'_, 'a> {
    fn enter_node(&mut self, node: AstKind<'a>) {
        self.tags.visit(node, self.is_own);
        if self.is_own {
            self.findings.proxies.visit(node);
        }
        match node {
            AstKind::IdentifierReference(it) if let Some(name) = word(&it.name) => {
                self.identifier(name, it.span);
            }
            AstKind::BindingIdentifier(it) => self.excused.extend(word(&it.name)),
            AstKind::StringLiteral(it) => self.string(it.value.as_str()),
            AstKind::TemplateLiteral(it) => self.template(it),
            AstKind::StaticMemberExpression(it) => {
                let usage = self.take_usage(it.span);
                self.holder(&it.object, Some(&it.property.name), it.optional);
                self.member(&it.object, &it.property.name, usage);
            }
            AstKind::ComputedMemberExpression(it) => {
                let usage = self.take_usage(it.span);
                self.holder(&it.object, text_of(&it.expression), it.optional);
                self.computed_member(&it.object, &it.expression, usage);
            }
            AstKind::CallExpression(it) => self.call(&it.callee, &it.arguments, it.optional),
            AstKind::NewExpression(it) => {
                self.call(&it.callee, &it.arguments, false);
            }
            AstKind::UnaryExpression(it) => self.unary(it.operator, &it.argument),
            AstKind::BinaryExpression(it) => self.binary(it),
            AstKind::IfStatement(it) => self.note(&it.test, Usage::Tested),
            AstKind::ConditionalExpression(it) => self.note(&it.test, Usage::Tested),
            AstKind::LogicalExpression(it) => self.note(&it.left, Usage::Tested),
            AstKind::ObjectProperty(it) => self.key(&it.key),
            AstKind::MethodDefinition(it) => self.key(&it.key),
            AstKind::TSMethodSignature(it) => self.key(&it.key),
            AstKind::PropertyDefinition(it) => {
                self.key(&it.key);
                if let Some(Cow::Borrowed(name)) = it.key.name() {
                    self.assigned(Some(name), it.value.as_ref());
                }
            }
            AstKind::AssignmentExpression(it) => self.assignment(it),
            AstKind::VariableDeclarator(it) => self.declarator(it),
            AstKind::BindingProperty(it) => self.property(it.key.static_name().as_deref()),
            AstKind::AssignmentTargetPropertyProperty(it) => {
                self.property(it.name.static_name().as_deref());
            }
            AstKind::AssignmentTargetPropertyIdentifier(it) => {
                self.property(Some(&it.binding.name));
            }
            AstKind::ImportSpecifier(it) => self.property(Some(&it.imported.name())),
            AstKind::ExportSpecifier(it) => self.property(Some(&it.local.name())),
            AstKind::VariableDeclaration(it) if it.kind.is_using() => self.using(it),
            AstKind::Function(it) if it.generator => self.add("*"),
            AstKind::Decorator(_) => self.add("@"),
            _ => {}
        }
    }

    fn visit_ts_type(&mut self, _: &TSType<'a>) {}
}

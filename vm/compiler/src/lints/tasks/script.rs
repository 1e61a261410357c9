//! Resolves the names in one file: functions of the script API, constants, stubs and workers.

use std::collections::BTreeMap;

use oxc_ast::AstKind;
use oxc_ast::ast::{
    CallExpression, ClassElement, Expression, IdentifierReference, MethodDefinitionKind,
    ObjectPropertyKind,
};
use oxc_semantic::{AstNodes, NodeId, Semantic, SymbolFlags, SymbolId};
use oxc_span::GetSpan;
use vm::source::Span;

/// The number of constants through which a value is followed, which also ends cycles.
const ALIASES_MAX: usize = 8;

/// A worker of the program. Its spans are program-wide.
pub(crate) struct Worker {
    pub(crate) name: String,
    /// The span of the call that defines it.
    pub(crate) span: Span,
    /// The span of the async function or of the class's constructor. `None` for a command tree.
    pub(crate) body: Option<Span>,
    /// The handlers, if the worker is a class.
    pub(crate) handlers: Option<Vec<String>>,
    /// The getters of its class.
    pub(crate) getters: Vec<String>,
    pub(crate) is_daemon: bool,
    pub(crate) is_exported: bool,
}

/// The state that the files of a program share.
pub(super) struct Program<'w> {
    pub(super) has_trees: bool,
    pub(super) workers: &'w [Worker],
    /// The undeclared names that are compiled to addresses.
    addresses: &'w [(String, Span)],
    /// The exported workers of each file that has been checked, by export name.
    pub(super) exports: BTreeMap<usize, BTreeMap<String, &'w Worker>>,
    /// The exported stubs of those files.
    pub(super) stubs: BTreeMap<usize, BTreeMap<String, Route<'w>>>,
    /// The property names of their exported objects, if all are known.
    pub(super) objects: BTreeMap<usize, BTreeMap<String, Vec<String>>>,
}

impl<'w> Program<'w> {
    pub(super) fn new(
        has_trees: bool,
        workers: &'w [Worker],
        addresses: &'w [(String, Span)],
    ) -> Program<'w> {
        Program {
            has_trees,
            workers,
            addresses,
            exports: BTreeMap::new(),
            stubs: BTreeMap::new(),
            objects: BTreeMap::new(),
        }
    }

    pub(super) fn is_address(&self, name: &str) -> bool {
        self.addresses.iter().any(|(known, _)| known == name)
    }
}

/// The receiver of a message.
#[derive(Clone, Copy)]
pub(super) enum Target<'w> {
    Worker(&'w Worker),
    /// A name without a key that no worker of the program has.
    Service,
    /// Such a name with a key: an instance of a worker in another program.
    Instance,
    Unknown,
}

/// The target of a request, and the facts about its options that remain known in another file.
#[derive(Clone)]
pub(super) struct Route<'w> {
    pub(super) target: Target<'w>,
    /// The target's name, or else its source text.
    pub(super) name: String,
    pub(super) is_one_way: bool,
}

/// The value of a property in an options argument.
pub(super) enum Property<'a> {
    Absent,
    Value(&'a Expression<'a>),
    Unknown,
}

/// One of the script's own files. Its spans are relative to the file.
pub(super) struct Script<'s, 'w, 'a> {
    pub(super) semantic: &'s Semantic<'a>,
    pub(super) program: &'s Program<'w>,
    /// All calls, ordered by their start.
    pub(super) calls: Vec<&'a CallExpression<'a>>,
    /// The async functions and classes that are workers.
    pub(super) bodies: BTreeMap<NodeId, &'w Worker>,
    base: u32,
    imports: &'s BTreeMap<String, usize>,
}

/// Returns an argument without its type assertions, unless it is spread.
pub(super) fn argument<'a>(call: &'a CallExpression<'a>, at: usize) -> Option<&'a Expression<'a>> {
    let argument = call.arguments.get(at)?.as_expression()?;
    Some(argument.get_inner_expression())
}

/// Returns the object and the method name of `object.method(…)`.
pub(super) fn method<'a>(call: &'a CallExpression<'a>) -> Option<(&'a Expression<'a>, &'a str)> {
    let member = call.callee.get_inner_expression().as_member_expression()?;
    let object = member.object().get_inner_expression();
    Some((object, member.static_property_name()?))
}

impl<'s, 'w, 'a> Script<'s, 'w, 'a> {
    pub(super) fn new(
        semantic: &'s Semantic<'a>,
        base: u32,
        imports: &'s BTreeMap<String, usize>,
        program: &'s Program<'w>,
    ) -> Self {
        let workers = program.workers.iter();
        let by_body: BTreeMap<Span, &Worker> = workers
            .filter_map(|worker| Some((worker.body?, worker)))
            .collect();
        let nodes = semantic.nodes();
        let is_class = |node: &NodeId| matches!(nodes.kind(*node), AstKind::Class(_));
        let (mut calls, mut bodies) = (Vec::new(), BTreeMap::new());
        for node in nodes.iter() {
            let (id, kind) = (node.id(), node.kind());
            if let AstKind::CallExpression(call) = kind {
                calls.push(call);
            }
            let Some(&worker) = by_body.get(&Span::from(kind.span()).shifted(base)) else {
                continue;
            };
            let body = match worker.handlers {
                Some(_) => [id]
                    .into_iter()
                    .chain(nodes.ancestor_ids(id))
                    .find(is_class),
                None => kind.is_function_like().then_some(id),
            };
            bodies.extend(body.map(|body| (body, worker)));
        }
        calls.sort_by_key(|call| call.span.start);
        Script {
            semantic,
            program,
            calls,
            bodies,
            base,
            imports,
        }
    }

    pub(super) fn nodes(&self) -> &'s AstNodes<'a> {
        self.semantic.nodes()
    }

    /// Returns the calls that start inside a span.
    pub(super) fn calls_in(&self, span: oxc_span::Span) -> &[&'a CallExpression<'a>] {
        let before = |offset: u32| self.calls.partition_point(|call| call.span.start < offset);
        &self.calls[before(span.start)..before(span.end)]
    }

    /// Returns the variable that a name refers to. `declare const` only gives a type to an undeclared name.
    pub(super) fn symbol(&self, name: &IdentifierReference<'a>) -> Option<SymbolId> {
        let scoping = self.semantic.scoping();
        let symbol = scoping.get_reference(name.reference_id.get()?).symbol_id();
        symbol.filter(|symbol| !scoping.symbol_flags(*symbol).contains(SymbolFlags::Ambient))
    }

    /// Returns the node that declares the variable that an expression reads.
    pub(super) fn declaration(&self, expression: &Expression<'a>) -> Option<NodeId> {
        let symbol = self.symbol(expression.get_identifier_reference()?)?;
        Some(self.semantic.scoping().symbol_declaration(symbol))
    }

    /// Returns the specifier and the export name if an expression reads a named import.
    fn import(&self, expression: &Expression<'a>) -> Option<(&'a str, &'a str)> {
        let node = self.declaration(expression)?;
        match (self.nodes().kind(node), self.nodes().parent_kind(node)) {
            (AstKind::ImportSpecifier(name), AstKind::ImportDeclaration(import)) => {
                Some((import.source.value.as_str(), name.imported.name().as_str()))
            }
            _ => None,
        }
    }

    /// Returns the name of an expression that is undeclared or imported from `troupe`.
    pub(super) fn global(&self, expression: &'a Expression<'a>) -> Option<&'a str> {
        let name = expression.get_identifier_reference()?;
        match self.symbol(name) {
            None => Some(name.name.as_str()),
            Some(_) => self
                .import(expression)
                .and_then(|(specifier, name)| (specifier == "troupe").then_some(name)),
        }
    }

    /// Returns whether an expression is a function of the API whose name is distinctive enough to be recognized in any
    /// namespace or re-export.
    pub(super) fn is_api(&self, expression: &'a Expression<'a>, name: &str) -> bool {
        let value = self.value(expression);
        match value.as_member_expression() {
            Some(member) => member.static_property_name() == Some(name),
            None => self
                .import(value)
                .is_some_and(|(_, imported)| imported == name),
        }
    }

    /// Returns the name of the global function that is called.
    pub(super) fn callee(&self, call: &'a CallExpression<'a>) -> Option<&'a str> {
        self.global(&call.callee)
    }

    /// Returns the names in a call such as `Promise.race(…)`.
    pub(super) fn global_method(&self, call: &'a CallExpression<'a>) -> Option<(&'a str, &'a str)> {
        let (object, name) = method(call)?;
        Some((self.global(object)?, name))
    }

    /// Returns the initializer of the variable that an expression reads, if nothing assigns to it.
    pub(super) fn initializer(&self, expression: &Expression<'a>) -> Option<&'a Expression<'a>> {
        let symbol = self.symbol(expression.get_identifier_reference()?)?;
        let scoping = self.semantic.scoping();
        match self.nodes().kind(scoping.symbol_declaration(symbol)) {
            AstKind::VariableDeclarator(variable)
                if variable.id.is_binding_identifier() && !scoping.symbol_is_mutated(symbol) =>
            {
                variable.init.as_ref()
            }
            _ => None,
        }
    }

    /// Replaces constants by their initializers.
    pub(super) fn value(&self, mut expression: &'a Expression<'a>) -> &'a Expression<'a> {
        for _ in 0..ALIASES_MAX {
            let Some(initializer) = self.initializer(expression) else {
                break;
            };
            expression = initializer;
        }
        expression.get_inner_expression()
    }

    /// Looks up a property of an options argument, which may be missing.
    pub(super) fn option(&self, options: Option<&'a Expression<'a>>, name: &str) -> Property<'a> {
        let object = match options.map(|options| self.value(options)) {
            None => return Property::Absent,
            Some(Expression::ObjectExpression(object)) => object,
            Some(_) => return Property::Unknown,
        };
        for property in object.properties.iter().rev() {
            let ObjectPropertyKind::ObjectProperty(property) = property else {
                return Property::Unknown;
            };
            match property.key.static_name() {
                None => return Property::Unknown,
                Some(key) if key == name => return Property::Value(&property.value),
                Some(_) => {}
            }
        }
        Property::Absent
    }

    /// Returns the names of all properties of an object, which may be imported or spread from others.
    pub(super) fn property_names(&self, object: &'a Expression<'a>) -> Option<Vec<String>> {
        let mut names = Vec::new();
        let mut objects = vec![object];
        for _ in 0..ALIASES_MAX {
            let Some(object) = objects.pop().map(|it| self.value(it)) else {
                return Some(names);
            };
            let Expression::ObjectExpression(literal) = object else {
                let (specifier, name) = self.import(object)?;
                let exports = self.program.objects.get(self.imports.get(specifier)?)?;
                names.extend_from_slice(exports.get(name)?);
                continue;
            };
            for property in &literal.properties {
                match property {
                    ObjectPropertyKind::SpreadProperty(spread) => objects.push(&spread.argument),
                    ObjectPropertyKind::ObjectProperty(own) => {
                        names.push(own.key.static_name()?.into_owned());
                    }
                }
            }
        }
        None
    }

    /// Returns the value of an option that is known to be set.
    pub(super) fn given(
        &self,
        options: Option<&'a Expression<'a>>,
        name: &str,
    ) -> Option<&'a Expression<'a>> {
        match self.option(options, name) {
            Property::Value(value) => Some(self.value(value)).filter(|value| !value.is_undefined()),
            Property::Absent | Property::Unknown => None,
        }
    }

    /// Like `value`, but also replaces `this.name` by the field's initializer, which a method may have overwritten.
    pub(super) fn likely_value(&self, expression: &'a Expression<'a>) -> &'a Expression<'a> {
        let value = self.value(expression);
        let (object, name) = match value {
            Expression::StaticMemberExpression(member) => {
                (&member.object, member.property.name.as_str())
            }
            Expression::PrivateFieldExpression(member) => {
                (&member.object, member.field.name.as_str())
            }
            _ => return value,
        };
        let Expression::ThisExpression(this) = object else {
            return value;
        };
        let class = self
            .nodes()
            .ancestor_kinds(this.node_id.get())
            .find_map(AstKind::as_class_body);
        let initializer = class
            .into_iter()
            .flat_map(|class| &class.body)
            .find_map(|element| match element {
                ClassElement::PropertyDefinition(field)
                    if field.key.name().is_some_and(|key| key == name) =>
                {
                    field.value.as_ref()
                }
                _ => None,
            });
        initializer.map_or(value, |initializer| self.value(initializer))
    }

    /// Returns the route of a stub that is imported from another of the script's files.
    pub(super) fn imported_stub(&self, stub: &Expression<'a>) -> Option<Route<'w>> {
        let (specifier, name) = self.import(stub)?;
        self.program
            .stubs
            .get(self.imports.get(specifier)?)?
            .get(name)
            .cloned()
    }

    /// Returns the function of this file that an expression evaluates to.
    pub(super) fn function(&self, expression: &'a Expression<'a>) -> Option<NodeId> {
        match self.value(expression) {
            Expression::ArrowFunctionExpression(function) => Some(function.node_id.get()),
            Expression::FunctionExpression(function) => Some(function.node_id.get()),
            Expression::Identifier(name) => {
                let (symbol, scoping) = (self.symbol(name)?, self.semantic.scoping());
                let node = scoping.symbol_declaration(symbol);
                (self.nodes().kind(node).is_function_like() && !scoping.symbol_is_mutated(symbol))
                    .then_some(node)
            }
            Expression::StaticMemberExpression(member) => {
                self.own_method(&member.object, &member.property.name, false)
            }
            Expression::PrivateFieldExpression(member) => {
                self.own_method(&member.object, &member.field.name, true)
            }
            _ => None,
        }
    }

    /// Returns the method of the enclosing class that `this.name` or `this.#name` refers to.
    fn own_method(&self, object: &Expression<'a>, name: &str, is_private: bool) -> Option<NodeId> {
        let Expression::ThisExpression(this) = object else {
            return None;
        };
        let nodes = self.nodes();
        let mut ancestors = nodes.ancestor_ids(this.node_id.get());
        let member = nodes
            .parent_id(ancestors.find(|node| matches!(nodes.kind(*node), AstKind::Function(_)))?);
        let (AstKind::MethodDefinition(caller), AstKind::ClassBody(class)) =
            (nodes.kind(member), nodes.parent_kind(member))
        else {
            return None;
        };
        class.body.iter().find_map(|element| match element {
            ClassElement::MethodDefinition(found)
                if found.kind == MethodDefinitionKind::Method
                    && found.r#static == caller.r#static
                    && found.key.is_private_identifier() == is_private
                    && found.key.name().is_some_and(|key| key == name) =>
            {
                Some(found.value.node_id.get())
            }
            _ => None,
        })
    }

    /// Returns whether a node is a function that returns a promise.
    pub(super) fn is_async(&self, node: NodeId) -> bool {
        match self.nodes().kind(node) {
            AstKind::ArrowFunctionExpression(function) => function.r#async,
            AstKind::Function(function) => function.r#async && !function.generator,
            _ => false,
        }
    }

    /// Returns the functions around a node, innermost first.
    pub(super) fn functions_around(&self, node: NodeId) -> impl Iterator<Item = NodeId> {
        let nodes = self.nodes();
        nodes
            .ancestor_ids(node)
            .filter(move |node| nodes.kind(*node).is_function_like())
    }

    /// Returns the async or class worker in which a node runs. Static members can also run elsewhere.
    pub(super) fn worker_around(&self, node: NodeId) -> Option<&'w Worker> {
        let nodes = self.nodes();
        nodes.ancestor_ids(node).find_map(|node| {
            let class = || nodes.parent_id(nodes.parent_id(node));
            let body = match nodes.kind(node) {
                AstKind::MethodDefinition(member) if !member.r#static => class(),
                AstKind::PropertyDefinition(member) if !member.r#static => class(),
                kind if kind.is_function_like() => node,
                _ => return None,
            };
            self.bodies.get(&body).copied()
        })
    }

    /// Returns whether a node is in async code, in which the script API acts at once instead of creating commands.
    pub(super) fn is_in_async_code(&self, node: NodeId) -> bool {
        self.functions_around(node)
            .any(|function| self.is_async(function))
            || self.worker_around(node).is_some()
    }

    /// Resolves the target of a message.
    pub(super) fn target(&self, target: &'a Expression<'a>) -> Target<'w> {
        let (mut target, mut has_key) = (self.value(target), false);
        if let Expression::CallExpression(call) = target
            && self.callee(call) == Some("worker")
            && let Some(name) = argument(call, 0)
        {
            (target, has_key) = (self.value(name), call.arguments.len() > 1);
        }
        let name = match target {
            Expression::StringLiteral(name) => Some(name.value.as_str()),
            _ => self
                .global(target)
                .filter(|name| self.program.is_address(name)),
        };
        let mut workers = self.program.workers.iter();
        let worker = match (name, self.import(target)) {
            (Some(name), _) => workers.find(|worker| worker.is_exported && worker.name == name),
            (_, Some((specifier, name))) => {
                let exports = self
                    .imports
                    .get(specifier)
                    .and_then(|file| self.program.exports.get(file));
                exports.and_then(|exports| exports.get(name).copied())
            }
            _ => self.worker_created_by(target),
        };
        match worker {
            Some(worker) => Target::Worker(worker),
            None if name.is_some() && !has_key => Target::Service,
            None if name.is_some() => Target::Instance,
            None => Target::Unknown,
        }
    }

    /// Returns the worker of an `act` call, unless the call creates several.
    fn worker_created_by(&self, expression: &Expression<'a>) -> Option<&'w Worker> {
        let span = Span::from(expression.get_inner_expression().span()).shifted(self.base);
        let mut workers = self
            .program
            .workers
            .iter()
            .filter(|worker| worker.span == span);
        workers.next().filter(|_| workers.next().is_none())
    }

    /// Returns the target and the options of a call of `remote`.
    pub(super) fn remote(
        &self,
        remote: &'a CallExpression<'a>,
    ) -> Option<(Target<'w>, Option<&'a Expression<'a>>)> {
        if !matches!(self.callee(remote), Some("remote" | "service"))
            || remote.arguments.iter().any(|argument| argument.is_spread())
        {
            return None;
        }
        // An imported constant may hold options, so it is not taken for a key.
        let is_options = |second: &&'a Expression<'a>| {
            let second = self.value(second);
            matches!(second, Expression::ObjectExpression(_)) || self.import(second).is_some()
        };
        let second = argument(remote, 1);
        let has_key = second.is_some_and(|second| !is_options(&second) && !second.is_undefined());
        let target = match self.target(argument(remote, 0)?) {
            Target::Service if has_key => Target::Instance,
            target => target,
        };
        Some((target, argument(remote, 2).or(second.filter(is_options))))
    }

    /// Returns whether a call is a stub's method that waits for a reply.
    pub(super) fn is_waiting_stub_call(&self, call: &'a CallExpression<'a>) -> bool {
        let stub = method(call).map(|(stub, _)| self.value(stub));
        let Some(Expression::CallExpression(remote)) = stub else {
            return false;
        };
        self.remote(remote)
            .is_some_and(|(_, options)| matches!(self.option(options, "wait"), Property::Absent))
    }

    /// Returns the workers that are declared as `export const Name = act(…)`.
    pub(super) fn exported_workers(&self) -> BTreeMap<String, &'w Worker> {
        self.exported(|value| self.worker_created_by(value))
    }

    /// Returns the exported variables whose initializers `pick` accepts.
    pub(super) fn exported<T>(
        &self,
        pick: impl Fn(&'a Expression<'a>) -> Option<T>,
    ) -> BTreeMap<String, T> {
        let nodes = self.nodes();
        let exports = nodes.iter().filter_map(|node| {
            let AstKind::VariableDeclarator(variable) = node.kind() else {
                return None;
            };
            let AstKind::ExportDeclaration(_) = nodes.parent_kind(nodes.parent_id(node.id()))
            else {
                return None;
            };
            let name = variable.id.get_binding_identifier()?.name.to_string();
            Some((name, pick(variable.init.as_ref()?)?))
        });
        exports.collect()
    }

    /// Returns the names that are passed to `remote` or `worker` as strings.
    pub(super) fn literal_names(&self) -> impl Iterator<Item = String> {
        self.calls.iter().filter_map(|call| {
            match (self.callee(call)?, self.value(argument(call, 0)?)) {
                ("remote" | "worker" | "service", Expression::StringLiteral(name)) => {
                    Some(name.value.to_string())
                }
                _ => None,
            }
        })
    }
}

//! Reports uses of the script API that would always fail in a running async or class worker.

use oxc_ast::AstKind;
use oxc_ast::ast::{BindingPattern, CallExpression, ClassElement, FormalParameters};
use oxc_semantic::NodeId;
use oxc_span::GetSpan;
use vm::codes;
use vm::source::diagnostic::Diagnostic;
use vm::text::closest;
use vm::turn::tree_command_message;

use super::script::{Script, Target, argument};

/// The functions of the script API that async code cannot call.
const TREE_ONLY: &[&str] = &[
    "act",
    "clock",
    "compensate",
    "computeState",
    "delay",
    "effect",
    "modifyState",
    "noop",
    "parallel",
    "reactive",
    "readState",
    "sequence",
    "waitFor",
    "when",
    "whenState",
    "whileLoop",
    "withState",
];

pub(super) fn check(script: &Script<'_, '_, '_>) -> Vec<Diagnostic> {
    let mut found = Vec::new();
    // The commands inside a reported command are part of the same mistake.
    let mut reported_until = 0;
    for &call in &script.calls {
        if call.span.start >= reported_until
            && let Some(error) = tree_command(script, call)
        {
            reported_until = call.span.end;
            found.push(error);
        }
        found.extend(receive_in_class(script, call));
        found.extend(async_predicate(script, call));
        found.extend(unknown_handler(script, call));
        found.extend(global_as_target(script, call));
    }
    for body in script.bodies.keys() {
        found.extend(tree_helpers(script, *body));
    }
    found
}

fn tree_command<'a>(
    script: &Script<'_, '_, 'a>,
    call: &'a CallExpression<'a>,
) -> Option<Diagnostic> {
    let name = script
        .callee(call)
        .filter(|name| TREE_ONLY.contains(name))?;
    let node = call.node_id.get();
    // An async function that is not a worker could build a tree at deploy time, but would not await its commands.
    let is_awaited = matches!(
        script.nodes().parent_kind(node),
        AstKind::AwaitExpression(_)
    ) && script.functions_around(node).next().is_some();
    if !is_awaited && script.worker_around(node).is_none() {
        return None;
    }
    let message = tree_command_message(name);
    let error = |problem: &str| Diagnostic::error(codes::STAGE, call.callee.span().into(), problem);
    Some(match message.split_once("; ") {
        Some((problem, fix)) => error(problem).with_hint(fix),
        None => error(&message),
    })
}

fn receive_in_class<'a>(
    script: &Script<'_, '_, 'a>,
    call: &'a CallExpression<'a>,
) -> Option<Diagnostic> {
    script.callee(call).filter(|name| *name == "receive")?;
    script
        .worker_around(call.node_id.get())?
        .handlers
        .as_ref()?;
    let message = "a class cannot use `receive`, because its methods get all messages";
    let hint = "add a method for the message; to wait for it, set a field in a `concurrent` method and use `until`";
    Some(Diagnostic::error(codes::STAGE, call.span.into(), message).with_hint(hint))
}

fn async_predicate<'a>(
    script: &Script<'_, '_, 'a>,
    call: &'a CallExpression<'a>,
) -> Option<Diagnostic> {
    let name = script.callee(call)?;
    let predicate = match name {
        "receive" | "until" => argument(call, 0)?,
        "waitForValue" if script.is_in_async_code(call.node_id.get()) => argument(call, 1)?,
        _ => return None,
    };
    script
        .function(predicate)
        .filter(|function| script.is_async(*function))?;
    let message = format!("the predicate of `{name}` cannot be async");
    let hint = "remove `async`, and await what the predicate needs before or after the wait";
    Some(Diagnostic::error(codes::BAD_ARGUMENT, predicate.span().into(), message).with_hint(hint))
}

fn unknown_handler<'a>(
    script: &Script<'_, '_, 'a>,
    call: &'a CallExpression<'a>,
) -> Option<Diagnostic> {
    let stub = script.stub_call(call)?;
    let Target::Worker(worker) = stub.target else {
        return None;
    };
    let handlers = worker.handlers.as_ref()?;
    if handlers.iter().any(|handler| handler == stub.method) {
        return None;
    }
    let message = format!("`{}` has no method `{}`", worker.name, stub.method);
    let hint = match closest(stub.method, handlers.iter().map(String::as_str)) {
        Some(guess) => format!("did you mean `{guess}`?"),
        None if handlers.is_empty() => "add a public method to the class".to_owned(),
        None => format!("its methods are `{}`", handlers.join("`, `")),
    };
    Some(Diagnostic::error(codes::NO_HANDLER, call.callee.span().into(), message).with_hint(hint))
}

fn global_as_target<'a>(
    script: &Script<'_, '_, 'a>,
    call: &'a CallExpression<'a>,
) -> Option<Diagnostic> {
    script
        .callee(call)
        .filter(|name| matches!(*name, "call" | "send" | "remote" | "worker"))?;
    let target = argument(call, 0)?;
    let name = script.global(target)?;
    if !name.starts_with(char::is_uppercase) || script.program.is_address(name) {
        return None;
    }
    let message =
        format!("`{name}` is a JavaScript global, not the address of a worker or service");
    let hint = match script.callee(call)? {
        callee @ ("remote" | "worker") => {
            format!("pass the name as a string: `{callee}(\"{name}\")`")
        }
        _ => format!("write the address as `worker(\"{name}\")`"),
    };
    Some(Diagnostic::error(codes::NOT_AN_ADDRESS, target.span().into(), message).with_hint(hint))
}

/// Returns the parameters of an async function or of a class's constructor.
fn parameters<'a>(body: AstKind<'a>) -> Option<&'a FormalParameters<'a>> {
    match body {
        AstKind::ArrowFunctionExpression(function) => Some(&function.params),
        AstKind::Function(function) => Some(&function.params),
        AstKind::Class(class) => class.body.body.iter().find_map(|element| match element {
            ClassElement::MethodDefinition(method) if method.kind.is_constructor() => {
                Some(&*method.value.params)
            }
            _ => None,
        }),
        _ => None,
    }
}

/// Reports `complete` and `fail` in a worker's second parameter.
fn tree_helpers(script: &Script<'_, '_, '_>, body: NodeId) -> Vec<Diagnostic> {
    let kind = script.nodes().kind(body);
    let second = parameters(kind).and_then(|parameters| parameters.items.get(1));
    let Some(BindingPattern::ObjectPattern(pattern)) = second.map(|second| &second.pattern) else {
        return Vec::new();
    };
    let errors = pattern.properties.iter().filter_map(|property| {
        let name = property
            .key
            .static_name()
            .filter(|_| !property.value.is_assignment_pattern())?;
        let (worker, hint) = match (name.as_ref(), kind) {
            ("complete" | "fail", AstKind::Class(_)) => {
                ("a class", "a handler answers with `return` or `throw`")
            }
            ("complete", _) => ("an async worker", "use `return result`"),
            ("fail", _) => ("an async worker", "use `throw new Error(…)`"),
            _ => return None,
        };
        let message = format!("`{name}` is a command of a tree and is not passed to {worker}");
        Some(Diagnostic::error(codes::STAGE, property.span.into(), message).with_hint(hint))
    });
    errors.collect()
}

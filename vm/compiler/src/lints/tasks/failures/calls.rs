//! Recognizes the calls that wait for the answer to a request, including those of SDKs.

use oxc_ast::AstKind;
use oxc_ast::ast::{CallExpression, Expression};

use crate::lints::tasks::requests::request;
use crate::lints::tasks::script::{Script, method};

/// The packages whose exports make requests without a client object.
const HTTP_PACKAGES: [&str; 4] = ["axios", "ky", "node-fetch", "ofetch"];

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Receiver {
    Worker,
    Service,
    Server,
}

impl Receiver {
    pub(super) fn is_retried(self) -> bool {
        self != Receiver::Worker
    }
}

pub(super) fn receiver<'a>(
    script: &Script<'_, '_, 'a>,
    call: &'a CallExpression<'a>,
) -> Option<Receiver> {
    if matches!(script.callee(call), Some("start" | "resultOf" | "spawn")) {
        return Some(Receiver::Worker);
    }
    let Some(route) = request(script, call) else {
        return server_of_package(script, call);
    };
    if route.is_one_way {
        None
    } else if route.name == "Http" {
        Some(Receiver::Server)
    } else if route.is_service() && !route.name.contains('/') {
        Some(Receiver::Service)
    } else {
        Some(Receiver::Worker)
    }
}

/// Recognizes `axios.post(…)`, and a method of a client's resource, such as `stripe.charges.create(…)`. A method of the
/// object itself is not enough, because parsers and queues are also created with `new`.
fn server_of_package<'a>(
    script: &Script<'_, '_, 'a>,
    call: &'a CallExpression<'a>,
) -> Option<Receiver> {
    let mut root = call.callee.get_inner_expression();
    let mut depth = 0;
    while let Some(member) = root.as_member_expression() {
        let object = member.object().get_inner_expression();
        if matches!(object, Expression::ThisExpression(_)) {
            break;
        }
        root = object;
        depth += 1;
    }
    let name = method(call).map_or("get", |(_, name)| name);
    let is_client = match script.likely_value(root) {
        Expression::NewExpression(new) => {
            // The helpers for webhooks only verify signatures.
            let is_local = call
                .span
                .source_text(script.semantic.source_text())
                .contains(".webhooks.");
            package(script, &new.callee).is_some() && (depth > 1 || name == "send") && !is_local
        }
        other => package(script, other).is_some_and(|name| HTTP_PACKAGES.contains(&name)),
    };
    (is_client && is_used_as_promise(script, call)).then_some(Receiver::Server)
}

fn is_used_as_promise(script: &Script<'_, '_, '_>, call: &CallExpression<'_>) -> bool {
    let nodes = script.nodes();
    let mut around = nodes.ancestor_kinds(call.node_id.get());
    match around.find(|kind| {
        !matches!(
            kind,
            AstKind::ExpressionStatement(_) | AstKind::FunctionBody(_)
        )
    }) {
        Some(AstKind::AwaitExpression(_) | AstKind::ReturnStatement(_)) => true,
        Some(AstKind::ArrowFunctionExpression(function)) => function.span.end == call.span.end,
        Some(AstKind::StaticMemberExpression(member)) => {
            matches!(member.property.name.as_str(), "then" | "catch" | "json")
        }
        _ => false,
    }
}

/// Returns the package from which a name is imported.
fn package<'a>(script: &Script<'_, '_, 'a>, name: &Expression<'a>) -> Option<&'a str> {
    let import = script
        .nodes()
        .parent_kind(script.declaration(name)?)
        .as_import_declaration()?;
    Some(import.source.value.as_str()).filter(|it| !it.starts_with('.') && !it.starts_with("node:"))
}

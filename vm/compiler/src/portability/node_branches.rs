//! Finds the conditions by which a package mistakes a worker for Node.js.
//!
//! Before semantics version 5, `process` had only `env`, so an unchanged package can take another branch than it did.

use oxc_ast::AstKind;
use oxc_ast::ast::{BinaryOperator, Expression, LogicalOperator, Statement};
use oxc_semantic::NodeId;
use oxc_span::GetSpan;

use super::file::{File, STEPS_MAX};

/// The properties that the runtime's `process_basics.ts` defines. All are truthy.
const PROPERTIES: [&str; 11] = [
    "arch", "argv", "cwd", "hrtime", "nextTick", "pid", "platform", "release", "title", "version",
    "versions",
];

/// Returns the property of `process` whose presence makes a worker take the branch that contains a node.
pub(super) fn selecting_property<'a>(file: &File<'_, 'a>, node: NodeId) -> Option<&'a str> {
    let span = file.kind(node).span();
    let selects = |test: &Expression<'a>, needed: bool| {
        let mut condition = Condition {
            file,
            property: None,
        };
        let value = condition.value(test, 0)?;
        if value == needed {
            condition.property
        } else {
            None
        }
    };
    file.ancestors(node).find_map(|kind| match kind {
        AstKind::IfStatement(it) => {
            selects(&it.test, it.consequent.span().contains_inclusive(span))
        }
        AstKind::ConditionalExpression(it) => {
            selects(&it.test, it.consequent.span().contains_inclusive(span))
        }
        AstKind::LogicalExpression(it) => selects(&it.left, it.operator == LogicalOperator::And),
        AstKind::FunctionBody(body) => {
            body.statements
                .iter()
                .find_map(|statement| match statement {
                    Statement::IfStatement(it)
                        if it.span.end <= span.start && it.consequent.is_jump_statement() =>
                    {
                        selects(&it.test, false)
                    }
                    _ => None,
                })
        }
        _ => None,
    })
}

struct Condition<'f, 's, 'a> {
    file: &'f File<'s, 'a>,
    /// The last of `PROPERTIES` that it has read.
    property: Option<&'a str>,
}

impl<'a> Condition<'_, '_, 'a> {
    /// Returns whether an expression is truthy in a worker, if that depends only on `process`.
    fn value(&mut self, expression: &Expression<'a>, depth: usize) -> Option<bool> {
        if depth > 2 * STEPS_MAX {
            return None;
        }
        match expression.get_inner_expression() {
            Expression::UnaryExpression(it) if it.operator.is_not() => {
                Some(!self.value(&it.argument, depth + 1)?)
            }
            Expression::LogicalExpression(it) => {
                let left = self.value(&it.left, depth + 1)?;
                if left == (it.operator == LogicalOperator::And) {
                    self.value(&it.right, depth + 1)
                } else {
                    Some(left)
                }
            }
            Expression::BinaryExpression(it) if it.operator.is_equality() => {
                let ((Expression::UnaryExpression(operand), Expression::StringLiteral(name))
                | (Expression::StringLiteral(name), Expression::UnaryExpression(operand))) =
                    (&it.left, &it.right)
                else {
                    return None;
                };
                let expects_equal = matches!(
                    it.operator,
                    BinaryOperator::Equality | BinaryOperator::StrictEquality
                );
                (operand.operator.is_typeof() && self.exists(&operand.argument))
                    .then(|| expects_equal != (name.value == "undefined"))
            }
            other if self.exists(other) => Some(true),
            other => {
                let declaration = self.file.kind(self.file.declaration(other)?);
                self.value(
                    declaration.as_variable_declarator()?.init.as_ref()?,
                    depth + 1,
                )
            }
        }
    }

    fn exists(&mut self, expression: &Expression<'a>) -> bool {
        let is_process = |it: &Expression<'a>| {
            self.file.global(it) == Some("process")
                || it.is_specific_member_access("globalThis", "process")
        };
        if let Some(member) = expression.get_member_expr()
            && is_process(member.object())
            && let Some(name) = member.static_property_name()
            && PROPERTIES.contains(&name)
        {
            self.property = Some(name);
            return true;
        }
        is_process(expression)
    }
}

//! Recognizes the expressions that give a point in time.

use oxc_ast::AstKind;
use oxc_ast::ast::{BinaryOperator, CallExpression, Expression, UnaryOperator};
use oxc_span::GetSpan;

use crate::lints::tasks::script::{Script, argument, method};

/// September 2001 as a timestamp, and almost 32 years as a duration.
const TIMESTAMP_MIN: f64 = 1e12;
const YEAR_MS: f64 = 365.0 * 86_400_000.0;
/// The number of operands that are examined, which also ends cycles of variables.
const OPERANDS_MAX: usize = 64;

/// A sum has the greatest kind of its operands.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Quantity {
    Constant,
    Unknown,
    Timestamp,
    /// A timestamp may have been subtracted, so adding one can give a duration.
    Difference,
}

pub(super) fn is_date<'a>(script: &Script<'_, '_, 'a>, value: &'a Expression<'a>) -> bool {
    matches!(script.value(value), Expression::NewExpression(it) if script.global(&it.callee) == Some("Date"))
}

/// Returns whether an expression counts the milliseconds since 1970.
pub(super) fn is_timestamp<'a>(script: &Script<'_, '_, 'a>, value: &'a Expression<'a>) -> bool {
    let mut classifier = Classifier {
        script,
        operands_left: OPERANDS_MAX,
    };
    classifier.quantity(value) == Quantity::Timestamp
}

struct Classifier<'x, 's, 'w, 'a> {
    script: &'x Script<'s, 'w, 'a>,
    operands_left: usize,
}

impl<'a> Classifier<'_, '_, '_, 'a> {
    fn quantity(&mut self, written: &'a Expression<'a>) -> Quantity {
        if self.operands_left == 0 {
            return Quantity::Difference;
        }
        self.operands_left -= 1;
        match self.script.value(written) {
            // A whole number of years is meant as a duration.
            Expression::NumericLiteral(it)
                if it.value >= TIMESTAMP_MIN && it.value % YEAR_MS != 0.0 =>
            {
                Quantity::Timestamp
            }
            Expression::NumericLiteral(_) => Quantity::Constant,
            Expression::UnaryExpression(it) if it.operator == UnaryOperator::UnaryPlus => {
                self.converted(&it.argument)
            }
            Expression::UnaryExpression(_) => Quantity::Difference,
            Expression::BinaryExpression(it) => {
                let left = self.quantity(&it.left);
                let right = self.quantity(&it.right);
                match it.operator {
                    BinaryOperator::Addition => left.max(right),
                    BinaryOperator::Subtraction if right == Quantity::Constant => left,
                    BinaryOperator::Subtraction => Quantity::Difference,
                    _ => left.max(right).min(Quantity::Unknown),
                }
            }
            Expression::CallExpression(call) => self.result(call).unwrap_or(Quantity::Unknown),
            other => self.field(other).unwrap_or(Quantity::Unknown),
        }
    }

    /// Classifies a value that is converted to a number.
    fn converted(&mut self, value: &'a Expression<'a>) -> Quantity {
        if is_date(self.script, value) {
            Quantity::Timestamp
        } else {
            self.quantity(value)
        }
    }

    fn result(&mut self, call: &'a CallExpression<'a>) -> Option<Quantity> {
        if self.script.callee(call) == Some("Number") {
            return Some(self.converted(argument(call, 0)?));
        }
        let (object, name) = method(call)?;
        match (self.script.global(object), name) {
            (Some("Date"), "now" | "parse" | "UTC")
            | (_, "getTime" | "setHours" | "setUTCHours" | "setDate" | "setUTCDate") => {
                Some(Quantity::Timestamp)
            }
            (_, "valueOf") => Some(self.converted(object)),
            (Some("Math"), "max" | "round" | "floor" | "ceil") => {
                let values = (0..call.arguments.len()).filter_map(|at| argument(call, at));
                values.map(|value| self.quantity(value)).max()
            }
            _ => None,
        }
    }

    /// Classifies `this.name` by all the values that its class gives it.
    fn field(&mut self, field: &'a Expression<'a>) -> Option<Quantity> {
        let script = self.script;
        let Expression::ThisExpression(this) = field.as_member_expression()?.object() else {
            return None;
        };
        let class = script
            .nodes()
            .ancestor_kinds(this.node_id.get())
            .find_map(AstKind::as_class_body)?;
        let source = script.semantic.source_text();
        let name = field.span().source_text(source);
        let initial = script.likely_value(field);
        let mut quantity = Quantity::Unknown;
        if initial.span() != field.span() && !matches!(initial, Expression::UnaryExpression(_)) {
            quantity = quantity.max(self.quantity(initial));
        }
        for node in script.nodes().iter() {
            if let AstKind::AssignmentExpression(it) = node.kind()
                && class.span.contains_inclusive(it.span)
                && it.left.span().source_text(source) == name
            {
                if !matches!(it.operator.as_str(), "=" | "+=" | "??=" | "||=") {
                    return Some(Quantity::Difference);
                }
                quantity = quantity.max(self.quantity(&it.right));
            }
        }
        Some(quantity)
    }
}

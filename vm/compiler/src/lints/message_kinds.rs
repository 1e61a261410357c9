//! Infers the kinds of messages that a predicate accepts from its source.
//!
//! For example, `m => m.type === "paid" || m.refund` accepts two kinds. Any unrecognized form yields `None`.

use std::collections::BTreeMap;

use oxc_ast::ast::{
    Argument, BindingPattern, CallExpression, Expression, FormalParameters, PropertyKey,
};
use oxc_syntax::operator::{BinaryOperator, LogicalOperator, UnaryOperator};

use super::function_analysis::with_function;

/// A class of messages, described by the properties that they must have and, if fixed, each property's value.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct MessageKind(BTreeMap<String, Option<String>>);

impl MessageKind {
    fn of(property: &str, value: Option<String>) -> Vec<MessageKind> {
        vec![MessageKind(BTreeMap::from([(property.to_owned(), value)]))]
    }

    /// Returns the intersection of two kinds, or `None` if they require different values for a property.
    fn and(&self, other: &MessageKind) -> Option<MessageKind> {
        let mut both = self.clone();
        for (property, value) in &other.0 {
            let known = both.0.entry(property.clone()).or_default();
            match (&known, value) {
                (Some(one), Some(other)) if one != other => return None,
                (None, Some(_)) => *known = value.clone(),
                _ => {}
            }
        }
        Some(both)
    }

    /// Returns whether two kinds are distinct: they require different values for a property, or share no value and each
    /// requires a property that the other does not.
    pub(super) fn differs(&self, other: &MessageKind) -> bool {
        let mut is_same = false;
        for (property, value) in &self.0 {
            if let (Some(one), Some(Some(other))) = (value, other.0.get(property)) {
                if one != other {
                    return true;
                }
                is_same = true;
            }
        }
        let has_own = |one: &MessageKind, other: &MessageKind| {
            one.0.keys().any(|name| !other.0.contains_key(name))
        };
        !is_same && has_own(self, other) && has_own(other, self)
    }

    /// Describes the kind as a phrase that follows "a message".
    pub(super) fn described(&self) -> String {
        if let Some(Some(value)) = self.0.get("type") {
            return format!("of type {value}");
        }
        let descriptions = self.0.iter().map(|(property, value)| match value {
            Some(value) => format!("`{property}: {value}`"),
            None => format!("`{property}`"),
        });
        format!("with {}", descriptions.collect::<Vec<_>>().join(" and "))
    }
}

/// Returns all kinds of messages that a predicate can accept, or `None` if unknown.
pub(super) fn predicate_kinds(text: &str) -> Option<Vec<MessageKind>> {
    with_function(text, |parameters, body| {
        MessageBinding::of(parameters)?.kinds(body)
    })?
}

/// How a predicate binds its message parameter.
enum MessageBinding {
    /// `m => m.paid`
    Whole(String),
    /// `({ paid }) => paid`: maps variable names to property names.
    Parts(BTreeMap<String, String>),
}

impl MessageBinding {
    fn of(parameters: &FormalParameters<'_>) -> Option<MessageBinding> {
        match &parameters.items.first()?.pattern {
            BindingPattern::BindingIdentifier(name) => {
                Some(MessageBinding::Whole(name.name.to_string()))
            }
            BindingPattern::ObjectPattern(pattern) => {
                let parts = pattern.properties.iter().filter_map(|property| {
                    let PropertyKey::StaticIdentifier(key) = &property.key else {
                        return None;
                    };
                    match &property.value {
                        BindingPattern::BindingIdentifier(name) => {
                            Some((name.name.to_string(), key.name.to_string()))
                        }
                        _ => None,
                    }
                });
                Some(MessageBinding::Parts(parts.collect()))
            }
            _ => None,
        }
    }

    fn kinds(&self, expression: &Expression<'_>) -> Option<Vec<MessageKind>> {
        match expression {
            Expression::BinaryExpression(binary) => {
                let sides = [(&binary.left, &binary.right), (&binary.right, &binary.left)];
                let mut sides = sides.into_iter();
                let (property, other) =
                    sides.find_map(|(side, other)| Some((self.property(side)?, other)))?;
                match binary.operator {
                    BinaryOperator::StrictEquality | BinaryOperator::Equality => {
                        Some(MessageKind::of(&property, Some(literal(other)?)))
                    }
                    BinaryOperator::LessThan
                    | BinaryOperator::LessEqualThan
                    | BinaryOperator::GreaterThan
                    | BinaryOperator::GreaterEqualThan => Some(MessageKind::of(&property, None)),
                    _ => None,
                }
            }
            Expression::LogicalExpression(logical) => {
                let (left, right) = (self.kinds(&logical.left), self.kinds(&logical.right));
                match (logical.operator, left, right) {
                    (LogicalOperator::Or, Some(mut left), Some(right)) => {
                        left.extend(right);
                        Some(left)
                    }
                    (LogicalOperator::And, Some(left), Some(right)) => {
                        let both = left.iter().flat_map(|left| {
                            let both = right.iter().filter_map(|right| left.and(right));
                            both.collect::<Vec<_>>()
                        });
                        Some(both.collect())
                    }
                    (LogicalOperator::And, left, right) => left.or(right),
                    _ => None,
                }
            }
            Expression::UnaryExpression(not) if not.operator == UnaryOperator::LogicalNot => {
                match &not.argument {
                    Expression::UnaryExpression(again)
                        if again.operator == UnaryOperator::LogicalNot =>
                    {
                        self.kinds(&again.argument)
                    }
                    _ => None,
                }
            }
            Expression::CallExpression(call) => self.included_kinds(call),
            property => Some(MessageKind::of(&self.property(property)?, None)),
        }
    }

    /// `["A", "B"].includes(m.type)`
    fn included_kinds(&self, call: &CallExpression<'_>) -> Option<Vec<MessageKind>> {
        let Expression::StaticMemberExpression(member) = &call.callee else {
            return None;
        };
        let Expression::ArrayExpression(array) = &member.object else {
            return None;
        };
        let searched = call.arguments.first().and_then(Argument::as_expression)?;
        let property = self
            .property(searched)
            .filter(|_| member.property.name == "includes")?;
        let elements = array.elements.iter();
        let kinds = elements.map(|element| {
            let value = literal(element.as_expression()?)?;
            MessageKind::of(&property, Some(value)).pop()
        });
        kinds.collect()
    }

    /// Returns the message property that an expression reads: `m.paid`, `m?.paid`, `m.paid.cents` or `paid`.
    fn property(&self, expression: &Expression<'_>) -> Option<String> {
        let member = match (self, expression) {
            (MessageBinding::Parts(parts), Expression::Identifier(name)) => {
                return parts.get(name.name.as_str()).cloned();
            }
            (_, Expression::ChainExpression(chain)) => chain.expression.as_member_expression()?,
            (_, other) => other.as_member_expression()?,
        };
        match (self, member.object()) {
            (MessageBinding::Whole(message), Expression::Identifier(name))
                if name.name == message.as_str() =>
            {
                member.static_property_name().map(|name| name.to_string())
            }
            (_, inner) => self.property(inner),
        }
    }
}

/// Formats a string, number or boolean literal as JSON.
fn literal(expression: &Expression<'_>) -> Option<String> {
    match expression {
        Expression::StringLiteral(text) => Some(format!("\"{}\"", text.value)),
        Expression::NumericLiteral(number) => Some(number.value.to_string()),
        Expression::BooleanLiteral(truth) => Some(truth.value.to_string()),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn descriptions(text: &str) -> Option<String> {
        let kinds = predicate_kinds(text)?;
        let descriptions: Vec<String> = kinds.iter().map(MessageKind::described).collect();
        Some(descriptions.join(", "))
    }

    #[test]
    fn kinds_are_inferred_from_simple_predicates() {
        for (text, kinds) in [
            ("m => m.approve", "with `approve`"),
            ("m => !!m?.paid.cents", "with `paid`"),
            ("m => m.paid > 0 && ok(m)", "with `paid`"),
            ("({ n: count }) => count === 1", "with `n: 1`"),
            (
                "m => m.type === 'A' && m.n || m.b",
                "of type \"A\", with `b`",
            ),
            (
                "m => ['A', 'B'].includes(m.type)",
                "of type \"A\", of type \"B\"",
            ),
            ("m => m.type === 'A' && m.type === 'B'", ""),
        ] {
            assert_eq!(descriptions(text).as_deref(), Some(kinds), "{text}");
        }
        for unknown in [
            "m => true",
            "m => !m.paid",
            "m => m.type !== 'A'",
            "m => m.type === other",
            "m => m.a || other",
            "m => { if (m) return m.a }",
        ] {
            assert_eq!(descriptions(unknown), None, "{unknown}");
        }
    }

    #[test]
    fn kinds_differ_if_no_message_matches_both() {
        let differ = |one: &str, other: &str| {
            let kind = |text: &str| predicate_kinds(text).unwrap().pop().unwrap();
            let (one, other) = (kind(one), kind(other));
            assert_eq!(one.differs(&other), other.differs(&one));
            one.differs(&other)
        };
        assert!(differ("m => m.type === 'A'", "m => m.type === 'B'"));
        assert!(differ("m => m.review", "m => m.approve"));
        assert!(differ("m => m.id && m.items", "m => m.id && m.paid"));
        assert!(differ("m => m.type === 'A'", "m => m.paid"));
        assert!(!differ("m => m.type", "m => m.type === 'B'"));
        assert!(!differ("m => m.n", "m => m.n > 3 && m.sum"));
        assert!(!differ(
            "m => m.type === 'A' && m.n",
            "m => m.type === 'A' && m.sum"
        ));
    }
}

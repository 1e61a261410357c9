//! Compiles member access (`a.b`, `a[b]`, `a?.b`) and `delete`.
//!
//! An optional chain that encounters `undefined` or `null` skips its remaining links and yields `undefined`.

use oxc_ast::ast::{ChainElement, ChainExpression, Expression, UnaryExpression};
use oxc_span::{GetSpan, Span};
use vm::bytecode::Instruction;

use super::Compiler;
use super::unsupported::Construct;

/// Pending short-circuit jumps of the optional chain being compiled.
#[derive(Debug, Default)]
pub(super) struct ChainExits(pub(super) Vec<usize>);

impl<'a> Compiler<'a> {
    pub(super) fn member(&mut self, expression: &Expression<'a>) {
        // Outside a chain nothing is optional, so nothing is skipped.
        self.link(expression, &mut ChainExits::default());
    }

    pub(super) fn chain(&mut self, chain: &ChainExpression<'a>) {
        let mut skips = ChainExits::default();
        match &chain.expression {
            ChainElement::CallExpression(call) => self.call_link(call, &mut skips),
            ChainElement::TSNonNullExpression(inner) => self.link(&inner.expression, &mut skips),
            ChainElement::ComputedMemberExpression(member) => {
                self.computed_link(
                    &member.object,
                    &member.expression,
                    member.optional,
                    member.span,
                    &mut skips,
                );
            }
            ChainElement::StaticMemberExpression(member) => {
                let name = member.property.name.as_str();
                self.static_link(
                    &member.object,
                    name,
                    member.optional,
                    member.span,
                    &mut skips,
                );
            }
            ChainElement::PrivateFieldExpression(member) => self.private_link(member, &mut skips),
        }
        self.skip_to(Instruction::Undefined, &skips);
    }

    /// Ends an optional chain (`a?.b.c`). If the chain short-circuited, the instruction `otherwise` pushes its result.
    fn skip_to(&mut self, otherwise: Instruction, skips: &ChainExits) {
        if skips.0.is_empty() {
            return;
        }
        let end = self.jump(Instruction::Jump);
        self.patch_jumps(&skips.0);
        self.emit(otherwise);
        self.patch_jump(end);
    }

    /// Compiles one access or call in an optional chain and pushes its value. Adds short-circuit jumps to `skips`.
    pub(super) fn link(&mut self, expression: &Expression<'a>, skips: &mut ChainExits) {
        match expression {
            _ if self.super_member(expression) => {}
            Expression::StaticMemberExpression(member) => {
                let name = member.property.name.as_str();
                self.static_link(&member.object, name, member.optional, member.span, skips);
            }
            Expression::ComputedMemberExpression(member) => {
                self.computed_link(
                    &member.object,
                    &member.expression,
                    member.optional,
                    member.span,
                    skips,
                );
            }
            Expression::PrivateFieldExpression(member) => self.private_link(member, skips),
            Expression::CallExpression(call) => self.call_link(call, skips),
            Expression::TSNonNullExpression(inner) => self.link(&inner.expression, skips),
            Expression::ParenthesizedExpression(inner) => self.expression(&inner.expression),
            other => self.expression(other),
        }
    }

    fn private_link(
        &mut self,
        member: &oxc_ast::ast::PrivateFieldExpression<'a>,
        skips: &mut ChainExits,
    ) {
        self.object_link(&member.object, member.optional, skips);
        self.private_name(&member.field);
        self.set_span(member.span);
        self.emit(Instruction::GetElement);
    }

    fn static_link(
        &mut self,
        object: &Expression<'a>,
        name: &str,
        optional: bool,
        span: Span,
        skips: &mut ChainExits,
    ) {
        if let Some(global) = self.global_of(object).filter(|_| !is_value_global(object)) {
            let global = global.to_owned();
            return self.read_global_member(&global, name, span.into());
        }
        if let Some(file) = self.namespace_of(object) {
            return self.namespace_member(file, name, span.into());
        }
        self.object_link(object, optional, skips);
        self.set_span(span);
        let key = self.key(name);
        self.emit(Instruction::GetProperty(key));
    }

    fn computed_link(
        &mut self,
        object: &Expression<'a>,
        key: &Expression<'a>,
        optional: bool,
        span: Span,
        skips: &mut ChainExits,
    ) {
        self.object_link(object, optional, skips);
        if let Expression::StringLiteral(literal) = key {
            let key = self.key_of(super::literals::source_text(
                literal.value.as_str(),
                literal.lone_surrogates,
            ));
            self.set_span(span);
            self.emit(Instruction::GetProperty(key));
            return;
        }
        self.expression(key);
        self.set_span(span);
        self.emit(Instruction::GetElement);
    }

    /// Pushes the object of a member access. For `?.`, skips the rest of the chain if the object is nullish.
    pub(super) fn object_link(
        &mut self,
        object: &Expression<'a>,
        optional: bool,
        skips: &mut ChainExits,
    ) {
        self.link(object, skips);
        if optional {
            self.set_span(object.span());
            let skip = self.jump(Instruction::JumpIfNullish);
            skips.0.push(skip);
        }
    }

    pub(super) fn delete(&mut self, unary: &UnaryExpression<'a>) {
        let mut skips = ChainExits::default();
        let mut argument = &unary.argument;
        while let Expression::TSNonNullExpression(inner) = argument {
            argument = &inner.expression;
        }
        if self.is_standard() {
            argument = argument.get_inner_expression();
        }
        match argument {
            _ if self.is_standard()
                && argument
                    .as_member_expression()
                    .is_some_and(|member| member.object().is_super()) =>
            {
                self.emit_failure(
                    vm::data::ErrorKind::ReferenceError,
                    "cannot delete a property of `super`",
                );
            }
            Expression::ChainExpression(chain) => match &chain.expression {
                ChainElement::StaticMemberExpression(member) => {
                    self.object_link(&member.object, member.optional, &mut skips);
                    self.delete_named(member.property.name.as_str(), unary.span);
                }
                ChainElement::ComputedMemberExpression(member) => {
                    self.object_link(&member.object, member.optional, &mut skips);
                    self.delete_computed(&member.expression, unary.span);
                }
                _ => self.reject_value(Construct::DeleteName, unary.span),
            },
            Expression::StaticMemberExpression(member) => {
                self.expression(&member.object);
                self.delete_named(member.property.name.as_str(), unary.span);
            }
            Expression::ComputedMemberExpression(member) => {
                self.expression(&member.object);
                self.delete_computed(&member.expression, unary.span);
            }
            other if self.is_standard() => {
                if !other.is_identifier_reference() {
                    self.discarded(other);
                }
                self.emit(Instruction::True);
            }
            _ => self.reject_value(Construct::DeleteName, unary.span),
        }
        self.skip_to(Instruction::True, &skips);
    }

    fn delete_named(&mut self, name: &str, span: Span) {
        let key = self.key(name);
        self.set_span(span);
        self.emit(Instruction::DeleteProperty(key));
    }

    fn delete_computed(&mut self, key: &Expression<'a>, span: Span) {
        self.expression(key);
        self.set_span(span);
        self.emit(Instruction::DeleteElement);
    }
}

/// Returns whether a global is a value, such as `undefined`, rather than a namespace.
pub(super) fn is_value_global(expression: &Expression<'_>) -> bool {
    let Expression::Identifier(identifier) = expression else {
        return false;
    };
    matches!(identifier.name.as_str(), "undefined" | "NaN" | "Infinity")
}

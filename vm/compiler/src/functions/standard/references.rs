//! Reads and assigns the targets that have no instructions of their own: private members, properties of `super`, and
//! targets inside a TypeScript assertion. Their parts are evaluated once, into slots.

use oxc_ast::ast::{
    AssignmentExpression, Expression, IdentifierReference, MemberExpression,
    SimpleAssignmentTarget, UpdateExpression,
};
use oxc_span::{GetSpan, Span};
use vm::bytecode::Instruction;

use super::super::Compiler;
use super::super::assignments::step_instruction;
use super::super::members::ChainExits;
use super::super::operators::keep_jump;

/// An evaluated target.
pub(in super::super) enum Reference<'e, 'a> {
    Variable(&'e IdentifierReference<'a>),
    /// The slots of the object, of the key, and for `super`, of the parent.
    Member {
        parts: Vec<u16>,
        span: Span,
    },
}

impl<'a> Compiler<'a> {
    /// Returns whether a target needs a [`Reference`].
    pub(in super::super) fn needs_reference(&self, target: &SimpleAssignmentTarget<'a>) -> bool {
        self.is_standard()
            && match target {
                SimpleAssignmentTarget::AssignmentTargetIdentifier(_) => false,
                SimpleAssignmentTarget::StaticMemberExpression(member) => member.object.is_super(),
                SimpleAssignmentTarget::ComputedMemberExpression(member) => {
                    member.object.is_super()
                }
                _ => true,
            }
    }

    pub(in super::super) fn reference<'e>(
        &mut self,
        target: &'e SimpleAssignmentTarget<'a>,
    ) -> Reference<'e, 'a> {
        let inner = target
            .get_expression()
            .map(Expression::get_inner_expression);
        if let Some(Expression::Identifier(identifier)) = inner {
            return Reference::Variable(identifier);
        }
        let member = target
            .as_member_expression()
            .or_else(|| inner?.as_member_expression());
        let count = member.map_or(0, |member| self.member_parts(member));
        let mut parts: Vec<u16> = (0..count).map(|_| self.pop_temporary()).collect();
        parts.reverse();
        Reference::Member {
            parts,
            span: target.span(),
        }
    }

    /// Emits code that pushes the object and the key of a member, and for `super`, the parent. Returns their number.
    fn member_parts(&mut self, member: &MemberExpression<'a>) -> usize {
        let is_super = member.object().is_super();
        if is_super {
            self.this();
        } else {
            self.expression(member.object());
        }
        self.key_of_member(member);
        if is_super {
            self.read_hidden(self.lexical.home);
            self.operation("#parent", 1);
        }
        2 + usize::from(is_super)
    }

    fn key_of_member(&mut self, member: &MemberExpression<'a>) {
        match member {
            MemberExpression::ComputedMemberExpression(member) => {
                self.expression(&member.expression);
            }
            MemberExpression::StaticMemberExpression(member) => {
                self.emit_text(member.property.name.as_str().into());
            }
            MemberExpression::PrivateFieldExpression(member) => self.private_name(&member.field),
        }
    }

    /// Emits code that pushes the receiver and the function of `(object?.method)(…)`.
    pub(in super::super) fn chain_callee(&mut self, member: &MemberExpression<'a>) {
        let mut skips = ChainExits::default();
        self.object_link(member.object(), member.optional(), &mut skips);
        self.key_of_member(member);
        self.set_span(member.span());
        self.emit(Instruction::GetElementMethod);
        let end = self.jump(Instruction::Jump);
        self.patch_jumps(&skips.0);
        self.emit(Instruction::Undefined);
        self.emit(Instruction::Undefined);
        self.patch_jump(end);
    }

    /// Emits code that pushes the value of `super.name` or `super[key]`. Returns false for any other expression.
    pub(in super::super) fn super_member(&mut self, expression: &Expression<'a>) -> bool {
        let member = expression
            .as_member_expression()
            .filter(|member| self.is_standard() && member.object().is_super());
        if let Some(member) = member {
            self.member_parts(member);
            self.set_span(member.span());
            self.operation("#getSuper", 3);
        }
        member.is_some()
    }

    fn push_parts(&mut self, parts: &[u16], span: Span) {
        self.set_span(span);
        for at in 0..parts.len().max(2) {
            self.emit(
                parts
                    .get(at)
                    .map_or(Instruction::Undefined, |slot| Instruction::GetSlot(*slot)),
            );
        }
    }

    fn load(&mut self, reference: &Reference<'_, 'a>) {
        match reference {
            Reference::Variable(identifier) => self.read(identifier),
            Reference::Member { parts, span } => {
                self.push_parts(parts, *span);
                match parts.len() {
                    3 => self.operation("#getSuper", 3),
                    _ => drop(self.emit(Instruction::GetElement)),
                }
            }
        }
    }

    /// Emits code that assigns the value on the stack, and leaves it there.
    pub(in super::super) fn store(&mut self, reference: &Reference<'_, 'a>) {
        match reference {
            Reference::Variable(identifier) => {
                self.emit(Instruction::Duplicate);
                self.write(identifier);
            }
            Reference::Member { parts, span } => self.with_slots(|compiler| {
                let value = compiler.pop_temporary();
                compiler.push_parts(parts, *span);
                compiler.emit(Instruction::GetSlot(value));
                match parts.len() {
                    3 => compiler.operation("#setSuper", 4),
                    _ => drop(compiler.emit(Instruction::SetElement)),
                }
            }),
        }
    }

    pub(in super::super) fn assign_reference(
        &mut self,
        assignment: &AssignmentExpression<'a>,
        target: &SimpleAssignmentTarget<'a>,
    ) {
        let reference = self.reference(target);
        if !assignment.operator.is_assign() {
            self.load(&reference);
        }
        let skip = assignment
            .operator
            .to_logical_operator()
            .map(|logical| self.jump(keep_jump(logical)));
        self.expression(&assignment.right);
        self.compound(assignment);
        self.store(&reference);
        skip.into_iter().for_each(|skip| self.patch_jump(skip));
    }

    /// Compiles `++` or `--`. `old` is the slot that receives the old value, for the postfix form.
    pub(in super::super) fn update_reference(
        &mut self,
        update: &UpdateExpression<'a>,
        old: Option<u16>,
    ) {
        let reference = self.reference(&update.argument);
        self.load(&reference);
        self.step(update, step_instruction(update.operator), old);
        self.store(&reference);
    }
}

//! Compiles assignments: `=`, compound and logical assignment, `++`, `--` and destructuring assignment.
//!
//! The target is evaluated once, before the value.

use oxc_ast::ast::{
    AssignmentExpression, AssignmentOperator, AssignmentTarget, ComputedMemberExpression,
    Expression, IdentifierReference, SimpleAssignmentTarget, StaticMemberExpression,
    UpdateExpression, UpdateOperator,
};
use oxc_span::GetSpan;
use vm::bytecode::Instruction;

use super::Compiler;
use super::operators::{binary_instruction, keep_jump};
use super::unsupported::Construct;

impl<'a> Compiler<'a> {
    /// Compiles an assignment and leaves the assigned value on the stack.
    pub(super) fn assignment(&mut self, assignment: &AssignmentExpression<'a>) {
        if let Some(target) = assignment
            .left
            .as_simple_assignment_target()
            .filter(|target| self.needs_reference(target))
        {
            return self.with_slots(|compiler| compiler.assign_reference(assignment, target));
        }
        let operator = assignment.operator;
        match &assignment.left {
            AssignmentTarget::AssignmentTargetIdentifier(identifier) => {
                let value = |compiler: &mut Self| {
                    compiler.assigned_value(assignment, identifier);
                };
                if operator == AssignmentOperator::Assign {
                    value(self);
                } else {
                    self.read(identifier);
                    if let Some(logical) = operator.to_logical_operator() {
                        let end = self.jump(keep_jump(logical));
                        value(self);
                        self.emit(Instruction::Duplicate);
                        self.set_span(assignment.span);
                        self.write(identifier);
                        self.patch_jump(end);
                        return;
                    }
                    value(self);
                    self.compound(assignment);
                }
                self.emit(Instruction::Duplicate);
                self.set_span(assignment.span);
                self.write(identifier);
            }
            AssignmentTarget::StaticMemberExpression(member) => {
                self.assign_static(assignment, member);
            }
            AssignmentTarget::ComputedMemberExpression(member) => {
                self.assign_computed(assignment, member);
            }
            AssignmentTarget::ArrayAssignmentTarget(_)
            | AssignmentTarget::ObjectAssignmentTarget(_) => {
                self.expression(&assignment.right);
                self.emit(Instruction::Duplicate);
                self.set_span(assignment.left.span());
                self.assign_target(&assignment.left);
            }
            AssignmentTarget::PrivateFieldExpression(member) => {
                self.reject_value(Construct::Standard, member.span);
            }
            other => match other.get_expression() {
                Some(inner) => self.assign_through_types(assignment, inner),
                None => self.reject_value(Construct::Standard, assignment.span),
            },
        }
    }

    /// Pushes the right side of an assignment to a variable. An anonymous function gets the variable's name, unless the
    /// variable is in parentheses or the operator computes a new value.
    fn assigned_value(
        &mut self,
        assignment: &AssignmentExpression<'a>,
        target: &IdentifierReference<'a>,
    ) {
        let is_named = target.span.start == assignment.span.start
            && assignment.operator.to_binary_operator().is_none();
        if is_named || !self.is_standard() {
            self.named_expression(&assignment.right, &target.name);
        } else {
            self.expression(&assignment.right);
        }
    }

    /// With an object and a key on the stack, converts the key once and pushes the element.
    fn read_for_update(&mut self) {
        // Reading from `null` throws before the key is converted.
        let is_nullish = self.is_standard().then(|| {
            self.emit(Instruction::DuplicatePair);
            self.emit(Instruction::Pop);
            let is_nullish = self.jump(Instruction::JumpIfNullish);
            self.emit(Instruction::Pop);
            is_nullish
        });
        self.emit(Instruction::ToPropertyKey);
        self.patch_jumps(is_nullish.as_slice());
        self.emit(Instruction::DuplicatePair);
        self.emit(Instruction::GetElement);
    }

    /// Compiles `x = value` or `x += value` whose result is unused. Returns false for other forms.
    pub(super) fn assign_discarded(&mut self, assignment: &AssignmentExpression<'a>) -> bool {
        let AssignmentTarget::AssignmentTargetIdentifier(identifier) = &assignment.left else {
            return false;
        };
        if assignment.operator.is_logical() {
            return false;
        }
        if assignment.operator != AssignmentOperator::Assign {
            self.read(identifier);
        }
        self.assigned_value(assignment, identifier);
        self.compound(assignment);
        self.write(identifier);
        true
    }

    /// Compiles `x++` or `x--` whose result is unused. Returns false for other forms.
    pub(super) fn update_discarded(&mut self, update: &UpdateExpression<'a>) -> bool {
        let SimpleAssignmentTarget::AssignmentTargetIdentifier(identifier) = &update.argument
        else {
            return false;
        };
        self.read(identifier);
        self.set_span(update.span);
        self.emit(step_instruction(update.operator));
        self.write(identifier);
        true
    }

    /// Compiles an assignment whose target has a TypeScript assertion, as in `(x as T) = value`.
    fn assign_through_types(
        &mut self,
        assignment: &AssignmentExpression<'a>,
        target: &Expression<'a>,
    ) {
        match target.get_inner_expression() {
            Expression::StaticMemberExpression(member) => self.assign_static(assignment, member),
            Expression::ComputedMemberExpression(member) => {
                self.assign_computed(assignment, member);
            }
            Expression::Identifier(identifier)
                if assignment.operator == AssignmentOperator::Assign =>
            {
                self.expression(&assignment.right);
                self.emit(Instruction::Duplicate);
                self.write(identifier);
            }
            _ => self.reject_value(Construct::Standard, assignment.span),
        }
    }

    /// Emits the operator of a compound assignment such as `+=`, which replaces the top two values with the result.
    pub(super) fn compound(&mut self, assignment: &AssignmentExpression<'a>) {
        self.set_span(assignment.span);
        if let Some(operator) = assignment.operator.to_binary_operator() {
            self.emit(binary_instruction(operator));
        }
    }

    fn assign_static(
        &mut self,
        assignment: &AssignmentExpression<'a>,
        member: &StaticMemberExpression<'a>,
    ) {
        self.expression(&member.object);
        let key = self.key(&member.property.name);
        let operator = assignment.operator;
        if operator == AssignmentOperator::Assign {
            self.named_expression(
                &assignment.right,
                if self.is_standard() {
                    ""
                } else {
                    &member.property.name
                },
            );
        } else if let Some(logical) = operator.to_logical_operator() {
            self.set_span(member.span);
            self.emit(Instruction::GetMethod(key));
            let keep = self.jump(keep_jump(logical));
            self.expression(&assignment.right);
            self.set_span(assignment.span);
            self.emit(Instruction::SetProperty(key));
            let end = self.jump(Instruction::Jump);
            self.patch_jump(keep);
            self.emit(Instruction::Swap);
            self.emit(Instruction::Pop);
            self.patch_jump(end);
            return;
        } else {
            self.set_span(member.span);
            self.emit(Instruction::GetMethod(key));
            self.expression(&assignment.right);
            self.compound(assignment);
        }
        self.set_span(assignment.span);
        self.emit(Instruction::SetProperty(key));
    }

    fn assign_computed(
        &mut self,
        assignment: &AssignmentExpression<'a>,
        member: &ComputedMemberExpression<'a>,
    ) {
        self.expression(&member.object);
        self.expression(&member.expression);
        self.set_span(member.span);
        let operator = assignment.operator;
        if operator == AssignmentOperator::Assign {
            self.expression(&assignment.right);
            self.set_span(assignment.span);
            self.emit(Instruction::SetElement);
            return;
        }
        self.read_for_update();
        if let Some(logical) = operator.to_logical_operator() {
            let keep = self.jump(keep_jump(logical));
            self.expression(&assignment.right);
            self.set_span(assignment.span);
            self.emit(Instruction::SetElement);
            let end = self.jump(Instruction::Jump);
            self.patch_jump(keep);
            // The stack goes from `object key value` to just `value`.
            self.emit(Instruction::Swap);
            self.emit(Instruction::Pop);
            self.emit(Instruction::Swap);
            self.emit(Instruction::Pop);
            self.patch_jump(end);
            return;
        }
        self.expression(&assignment.right);
        self.compound(assignment);
        self.emit(Instruction::SetElement);
    }

    /// Compiles `++` or `--` and pushes the result, which is the old value for the postfix form.
    pub(super) fn update(&mut self, update: &UpdateExpression<'a>) {
        self.with_slots(|compiler| compiler.update_with_slot(update));
    }

    fn update_with_slot(&mut self, update: &UpdateExpression<'a>) {
        let step = step_instruction(update.operator);
        // Save the old value in a slot while the new one is assigned.
        let old = if update.prefix {
            None
        } else {
            Some(self.new_slot())
        };
        match &update.argument {
            target if self.needs_reference(target) => self.update_reference(update, old),
            SimpleAssignmentTarget::AssignmentTargetIdentifier(identifier) => {
                self.read(identifier);
                self.step(update, step, old);
                self.emit(Instruction::Duplicate);
                self.write(identifier);
            }
            SimpleAssignmentTarget::StaticMemberExpression(member) => {
                self.expression(&member.object);
                let key = self.key(&member.property.name);
                self.set_span(update.span);
                self.emit(Instruction::GetMethod(key));
                self.step(update, step, old);
                self.emit(Instruction::SetProperty(key));
            }
            SimpleAssignmentTarget::ComputedMemberExpression(member) => {
                self.expression(&member.object);
                self.expression(&member.expression);
                self.set_span(update.span);
                self.read_for_update();
                self.step(update, step, old);
                self.emit(Instruction::SetElement);
            }
            _ => return self.reject_value(Construct::Standard, update.span),
        }
        if let Some(old) = old {
            self.emit(Instruction::Pop);
            self.emit(Instruction::GetSlot(old));
        }
    }

    /// Emits code that adds 1 to the value on top of the stack, or subtracts 1 from it.
    pub(super) fn step(
        &mut self,
        update: &UpdateExpression<'a>,
        step: Instruction,
        old: Option<u16>,
    ) {
        self.set_span(update.span);
        if let Some(old) = old {
            if self.is_standard() {
                self.operation("#toNumeric", 1);
            } else {
                self.emit(Instruction::ToNumber);
            }
            self.emit(Instruction::TeeSlot(old));
        }
        self.emit(step);
    }
}

pub(super) fn step_instruction(operator: UpdateOperator) -> Instruction {
    match operator {
        UpdateOperator::Increment => Instruction::Increment,
        UpdateOperator::Decrement => Instruction::Decrement,
    }
}

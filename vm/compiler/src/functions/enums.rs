//! Compiles a TypeScript enum to an object that maps names to values, and numeric values back to names.

use oxc_ast::ast::{Expression, TSEnumDeclaration, TSEnumMember};
use oxc_syntax::constant_value::ConstantValue;
use vm::bytecode::Instruction;
use vm::text::number::number_to_text;

use super::Compiler;
use super::unsupported::Construct;

impl<'a> Compiler<'a> {
    pub(super) fn enum_declaration(&mut self, declaration: &TSEnumDeclaration<'a>) {
        if declaration.declare {
            return;
        }
        let (scope, scoping) = (
            declaration.body.scope_id.get(),
            self.variables.semantic.scoping(),
        );
        let constant = |member: &TSEnumMember<'a>| {
            let symbol = scoping.get_binding(scope?, member.id.static_name().as_str().into())?;
            scoping.get_enum_member_value(symbol)
        };
        let members = &declaration.body.members;
        self.with_slots(|compiler| {
            compiler.merged_object(&declaration.id);
            // A computed member can read the earlier ones, also through the name of the enum.
            if members.iter().any(|member| constant(member).is_none()) {
                compiler.hold(&declaration.id, scope);
            }
            for member in members {
                match (constant(member), &member.initializer) {
                    (Some(value), _) => compiler.constant_member(member, value),
                    (None, Some(value)) => compiler.computed_member(member, value),
                    (None, None) => compiler.reject(Construct::EnumValue, member.span),
                }
            }
            compiler.initialise(declaration.id.symbol_id.get());
        });
    }

    /// Adds a member to the object on the stack.
    fn constant_member(&mut self, member: &TSEnumMember<'a>, value: &ConstantValue) {
        let name = member.id.static_name();
        let key = self.key(name.as_str());
        match value {
            ConstantValue::Number(number) => {
                self.emit_number(*number);
                self.emit(Instruction::DefineProperty(key));
                self.emit_text(name.as_str().into());
                let back = self.key_of(number_to_text(*number));
                self.emit(Instruction::DefineProperty(back));
            }
            ConstantValue::String(text) => {
                self.emit_text(text.to_string().into());
                self.emit(Instruction::DefineProperty(key));
            }
        }
    }

    fn computed_member(&mut self, member: &TSEnumMember<'a>, value: &Expression<'a>) {
        let name = member.id.static_name();
        let (key, slot) = (self.key(name.as_str()), self.new_slot());
        self.expression(value);
        self.emit(Instruction::TeeSlot(slot));
        self.emit(Instruction::DefineProperty(key));
        self.emit(Instruction::GetSlot(slot));
        self.emit(Instruction::TypeOf);
        self.emit_text("string".into());
        self.emit(Instruction::StrictEqual);
        let is_text = self.jump(Instruction::JumpIfTrue);
        self.emit(Instruction::GetSlot(slot));
        self.emit_text(name.as_str().into());
        self.emit(Instruction::DefineElement);
        self.patch_jump(is_text);
    }
}

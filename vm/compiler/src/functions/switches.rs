//! Compiles `switch` statements.
//!
//! Cases are compared with `===` in source order and share one scope. Fall-through is supported, and `default` may
//! appear anywhere.

use oxc_ast::ast::SwitchStatement;
use oxc_span::GetSpan;
use vm::bytecode::Instruction;

use super::Compiler;
use super::jumps::Context;

impl<'a> Compiler<'a> {
    pub(super) fn switch(&mut self, switch: &SwitchStatement<'a>, labels: Vec<String>) {
        self.expression(&switch.discriminant);
        self.with_slots(|compiler| {
            let value = compiler.new_slot();
            compiler.emit(Instruction::SetSlot(value));
            compiler.scoped(switch.scope_id.get(), |compiler| {
                let statements = switch.cases.iter().flat_map(|case| &case.consequent);
                compiler.disposing(statements, |compiler| compiler.cases(switch, labels, value));
            });
        });
    }

    fn cases(&mut self, switch: &SwitchStatement<'a>, labels: Vec<String>, value: u16) {
        self.current().contexts.push(Context::Switch {
            labels,
            breaks: Vec::new(),
        });
        for case in &switch.cases {
            self.hoist_functions(&case.consequent);
        }
        let mut entries: Vec<Option<usize>> = Vec::new();
        for case in &switch.cases {
            let entry = case.test.as_ref().map(|test| {
                self.emit(Instruction::GetSlot(value));
                self.expression(test);
                self.set_span(test.span());
                self.emit(Instruction::StrictEqual);
                self.jump(Instruction::JumpIfTrue)
            });
            entries.push(entry);
        }
        let otherwise = self.jump(Instruction::Jump);
        let mut has_default = false;
        for (case, entry) in switch.cases.iter().zip(entries) {
            match entry {
                Some(entry) => self.patch_jump(entry),
                None => {
                    has_default = true;
                    self.patch_jump(otherwise);
                }
            }
            case.consequent
                .iter()
                .for_each(|statement| self.statement(statement));
        }
        if !has_default {
            self.patch_jump(otherwise);
        }
        let (breaks, _) = self.close_context();
        self.patch_jumps(&breaks);
    }
}

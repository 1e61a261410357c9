//! Links the parameters of a function in sloppy mode to the elements of `arguments`, as old packages expect.
//!
//! The link is compiled into each read and write of a parameter, so only functions that can observe it get it.

use oxc_ast::ast::{BindingPattern, FormalParameters};
use oxc_semantic::SymbolId;
use vm::bytecode::Instruction;

use super::super::Compiler;
use super::super::uses::ArgumentsUse;

/// The element of `arguments` that a parameter is linked to.
#[derive(Clone, Copy)]
pub(in super::super) struct LinkedArgument {
    arguments: SymbolId,
    /// The hidden variable with the number of passed arguments. The other parameters have no link.
    count: SymbolId,
    index: i32,
}

impl<'a> Compiler<'a> {
    pub(in super::super) fn link_arguments(
        &mut self,
        parameters: &FormalParameters<'a>,
        usage: ArgumentsUse,
    ) -> Option<()> {
        if self.is_strict() || usage < ArgumentsUse::ReadsElements || parameters.rest.is_some() {
            return None;
        }
        let symbols = parameters.items.iter().map(|item| match &item.pattern {
            BindingPattern::BindingIdentifier(it) if item.initializer.is_none() => {
                it.symbol_id.get()
            }
            _ => None,
        });
        let mut linked: Vec<(i32, SymbolId)> =
            (0..).zip(symbols.collect::<Option<Vec<_>>>()?).collect();
        if usage < ArgumentsUse::ChangesElements {
            linked.retain(|(_, symbol)| self.variables.is_reassigned(*symbol));
        }
        let arguments = self.lexical.arguments.filter(|_| !linked.is_empty())?;
        let length = self.key("length");
        self.read_hidden(Some(arguments));
        self.emit(Instruction::GetProperty(length));
        let count = self.pop_hidden("(argument count)");
        for (index, symbol) in linked {
            let link = LinkedArgument {
                arguments,
                count,
                index,
            };
            self.linked_arguments.insert(symbol, link);
        }
        Some(())
    }

    /// Emits the jumps that are taken if an argument was not passed, or its element has been deleted.
    fn skip_unless_linked(&mut self, link: LinkedArgument) -> [usize; 2] {
        [
            (link.count, Instruction::Less),
            (link.arguments, Instruction::In),
        ]
        .map(|(of, test)| {
            self.emit(Instruction::Integer(link.index));
            self.read_hidden(Some(of));
            self.emit(test);
            self.jump(Instruction::JumpIfFalse)
        })
    }

    /// Replaces the value of a variable on the stack with its element of `arguments`, if it has one.
    pub(in super::super) fn read_linked_argument(&mut self, symbol: SymbolId) {
        if let Some(link) = self.linked_arguments.get(&symbol).copied() {
            let skips = self.skip_unless_linked(link);
            self.emit(Instruction::Pop);
            self.read_hidden(Some(link.arguments));
            self.emit(Instruction::Integer(link.index));
            self.emit(Instruction::GetElement);
            self.patch_jumps(&skips);
        }
    }

    /// Copies the value on the stack to a variable's element of `arguments`, if it has one.
    pub(in super::super) fn write_linked_argument(&mut self, symbol: SymbolId) {
        if let Some(link) = self.linked_arguments.get(&symbol).copied() {
            let skips = self.skip_unless_linked(link);
            self.read_hidden(Some(link.arguments));
            self.emit(Instruction::Swap);
            self.emit(Instruction::Integer(link.index));
            self.emit(Instruction::Swap);
            self.emit(Instruction::SetElement);
            self.patch_jumps(&skips);
        }
    }
}

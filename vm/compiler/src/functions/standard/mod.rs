//! Compiles the syntax that only standard programs have.
//!
//! `this`, private names and the like are hidden variables, which closures capture like any other. Operations without
//! an instruction are calls to the built-ins whose names start with `#`.

mod arguments;
mod classes;
mod coroutines;
mod decorators;
mod dynamic_imports;
mod functions;
mod globals;
mod interfaces;
mod literals;
mod modules;
mod namespaces;
mod references;
mod using;

use oxc_semantic::SymbolId;
use vm::bytecode::Instruction;
use vm::bytecode::standard::{FileOrigin, Variable};
use vm::data::ErrorKind;

use super::Compiler;

pub(super) use arguments::LinkedArgument;
pub(super) use functions::{FunctionSpec, Lexical};
pub(super) use references::Reference;

impl Compiler<'_> {
    pub(super) fn is_standard(&self) -> bool {
        self.linker.code.standard.is_some()
    }

    /// Returns whether the file is a package's or the runtime's. There, an error that ECMAScript defers to run time is
    /// not reported during compilation.
    pub(super) fn is_foreign(&self) -> bool {
        self.file.kind.origin != FileOrigin::Script
    }

    /// Emits a call to a built-in, which replaces its arguments on the stack with its result.
    pub(super) fn operation(&mut self, name: &str, arguments: u16) {
        let native = self.native(name);
        self.emit(Instruction::CallNative { arguments, native });
    }

    /// Emits code that throws an error. For the verifier, it pushes a value.
    pub(super) fn emit_failure(&mut self, kind: ErrorKind, message: &str) {
        self.emit(Instruction::Integer(kind as i32));
        self.emit_text(message.into());
        self.operation("#fail", 2);
    }

    /// Returns the name of a declared or hidden variable.
    pub(super) fn symbol_name(&self, symbol: SymbolId) -> String {
        let declared = self.variables.semantic.scoping().symbols_len();
        match symbol.index().checked_sub(declared) {
            Some(at) => self.hidden.get(at).cloned().unwrap_or_default(),
            None => self.variables.name(symbol).to_owned(),
        }
    }

    /// Assigns a slot to a variable of the current function.
    pub(super) fn declare(&mut self, symbol: SymbolId, slot: u16, is_shared: bool) {
        self.current().slots.insert(symbol, (slot, is_shared));
        if self.is_standard() && self.file.kind.origin != FileOrigin::Package {
            let name = self.key(&self.symbol_name(symbol));
            let open = self.current();
            let start = open.function.instructions.len() as u32;
            open.details.variables.push(Variable {
                name,
                slot,
                is_shared,
                start,
                end: u32::MAX,
            });
        }
    }

    /// Declares a variable that the source does not name. A shared one starts out as `undefined`.
    pub(super) fn new_hidden(&mut self, name: &str, is_shared: bool) -> SymbolId {
        let declared = self.variables.semantic.scoping().symbols_len();
        let symbol = SymbolId::from_usize(declared + self.hidden.len());
        self.hidden.push(name.to_owned());
        let slot = self.new_slot();
        self.declare(symbol, slot, is_shared);
        if is_shared {
            self.emit(Instruction::Undefined);
            self.emit(Instruction::SetSlot(slot));
            self.emit(Instruction::MakeCell(slot));
        }
        symbol
    }

    /// Emits code that pops a value into a new hidden variable that never changes.
    pub(super) fn pop_hidden(&mut self, name: &str) -> SymbolId {
        let symbol = self.new_hidden(name, false);
        self.initialise(Some(symbol));
        symbol
    }

    /// Emits code that pops a value into a new slot.
    pub(super) fn pop_temporary(&mut self) -> u16 {
        let slot = self.new_slot();
        self.emit(Instruction::SetSlot(slot));
        slot
    }
}

//! Compiles `import(…)` of a literal. Its files are evaluated at deploy time like all others, but an error that they throw
//! only rejects the import.

use vm::bytecode::Instruction;

use super::super::Compiler;

/// The module variable that holds the error of a dynamically imported file, in an array.
const FAILURE: &str = "(failure)";

impl Compiler<'_> {
    fn failure_variable(&mut self, file: usize) -> Option<u32> {
        let root = *self.linker.linking.dynamic_roots.get(&file)?;
        Some(self.linker.variable(root, FAILURE))
    }

    pub(super) fn declare_failure(&mut self) {
        if let Some(failure) = self.failure_variable(self.file.index) {
            self.emit(Instruction::Undefined);
            self.emit(Instruction::InitModule(failure));
        }
    }

    /// Emits the statements of a module, so that they keep their error if the module is imported only dynamically.
    pub(super) fn keeping_failure(&mut self, statements: impl FnOnce(&mut Self)) {
        let Some(failure) = self.failure_variable(self.file.index) else {
            return statements(self);
        };
        self.emit(Instruction::GetModule(failure));
        let skip = self.jump(Instruction::JumpIfTrue);
        let handler = self.jump(Instruction::PushHandler);
        statements(self);
        self.emit(Instruction::PopHandler);
        let end = self.jump(Instruction::Jump);
        self.patch_jump(handler);
        self.emit(Instruction::NewArray(1));
        self.emit(Instruction::SetModule(failure));
        self.patch_jumps(&[skip, end]);
    }

    /// Emits code that pushes the promise of a file's namespace.
    pub(super) fn dynamic_import(&mut self, file: usize) {
        self.read_namespace(file);
        let failure = self
            .failure_variable(file)
            .filter(|_| self.linker.linking.is_module(file));
        self.emit(failure.map_or(Instruction::Undefined, Instruction::GetModule));
        self.operation("#imported", 2);
    }
}

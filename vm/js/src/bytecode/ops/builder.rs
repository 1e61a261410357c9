//! Emits ops (register instructions) while simulating the operand stack.
//!
//! A variable or constant on the stack is copied to a register only when necessary: before the variable changes, and
//! where control flow merges. At a merge, each operand is in the register assigned to its stack height.

use super::{Op, Origin, Register, Transfer};

/// An entry of the simulated operand stack.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Symbol {
    /// A value that is already in the register assigned to its stack height.
    Register,
    /// The current value of a slot.
    Slot(u16),
    Undefined,
    Null,
    Boolean(bool),
    Integer(i32),
    Constant(u32),
}

pub(super) struct Builder {
    pub(super) ops: Vec<Op>,
    pub(super) origins: Vec<Origin>,
    pub(super) transfers: Vec<Transfer>,
    pub(super) paths: Vec<Box<[u32]>>,
    /// The simulated operand stack.
    pub(super) symbols: Vec<Symbol>,
    /// The instruction being translated.
    pub(super) at: u32,
    /// The number of instructions that the emitted ops cover.
    covered: u32,
    /// The index of the latest op that is a jump target. Ops before it must not be fused with later ops.
    barrier: usize,
    slots: u16,
}

impl Builder {
    pub(super) fn new(slots: u16) -> Builder {
        Builder {
            ops: Vec::new(),
            origins: Vec::new(),
            transfers: Vec::new(),
            paths: Vec::new(),
            symbols: Vec::new(),
            at: 0,
            covered: 0,
            barrier: 0,
            slots,
        }
    }

    /// Returns the register for a stack height.
    pub(super) fn register(&self, height: usize) -> Register {
        self.slots + height as u16
    }

    pub(super) fn next_register(&self) -> Register {
        self.register(self.symbols.len())
    }

    pub(super) fn emit(&mut self, op: Op) {
        self.ops.push(op);
        self.origins.push(Origin {
            start: self.covered,
            end: self.at + 1,
            site: self.at,
        });
        self.covered = self.at + 1;
    }

    /// Emits an `Op::Statement` before the current instruction. It adds nothing to the instruction count.
    pub(super) fn emit_statement(&mut self) {
        self.ops.push(Op::Statement);
        self.origins.push(Origin {
            start: self.covered,
            end: self.at,
            site: self.at,
        });
        self.covered = self.at;
    }

    /// Emits an op that reports the current instruction. It adds nothing to the instruction count.
    pub(super) fn emit_observation(&mut self, op: Op) {
        self.ops.push(op);
        self.origins.push(Origin {
            start: self.covered,
            end: self.covered,
            site: self.at,
        });
    }

    /// Emits an op that was copied from a jump's target. It counts as the stack instructions up to offset `end`, and
    /// its errors are reported at instruction `site`.
    pub(super) fn emit_inlined(&mut self, op: Op, end: u32, site: u32) {
        self.emit(op);
        if let Some(origin) = self.origins.last_mut() {
            (origin.end, origin.site) = (end, site);
        }
    }

    /// Records that the last op includes the jump or return at instruction `site`, which ends at offset `end`.
    pub(super) fn transfers_at(&mut self, end: u32, site: u32) {
        let op = self.ops.len() as u32 - 1;
        self.transfers.push(Transfer { op, end, site });
    }

    pub(super) fn replace_last(&mut self, op: Op) {
        if let Some(last) = self.ops.last_mut() {
            *last = op;
        }
    }

    pub(super) fn op_at(&self, at: u32) -> Option<(Op, Origin)> {
        let at = at as usize;
        Some((*self.ops.get(at)?, *self.origins.get(at)?))
    }

    /// Emits an op and pushes its result.
    pub(super) fn emit_operand(&mut self, op: Op) {
        self.emit(op);
        self.symbols.push(Symbol::Register);
    }

    /// Marks the current instruction as a jump target with the given stack height.
    pub(super) fn mark_target(&mut self, height: usize) {
        self.symbols.clear();
        self.symbols.resize(height, Symbol::Register);
        self.covered = self.at;
        self.barrier = self.ops.len();
    }

    /// Returns the last op, unless a jump target follows it.
    pub(super) fn last(&self) -> Option<Op> {
        self.ops[self.barrier..].last().copied()
    }

    /// Removes the last op so that it can be fused with the next.
    pub(super) fn remove_last(&mut self) -> Option<Origin> {
        self.ops.pop();
        let origin = self.origins.pop()?;
        self.covered = origin.start;
        Some(origin)
    }

    /// Sets the stack instruction at which errors of the last op are reported.
    pub(super) fn set_error_site(&mut self, site: u32) {
        if let Some(origin) = self.origins.last_mut() {
            origin.site = site;
        }
    }

    fn load(&mut self, to: Register, symbol: Symbol) {
        self.emit(match symbol {
            Symbol::Register => return,
            Symbol::Slot(from) => Op::Move { to, from },
            Symbol::Undefined => Op::Undefined { to },
            Symbol::Null => Op::Null { to },
            Symbol::Boolean(value) => Op::Boolean { to, value },
            Symbol::Integer(number) => Op::Integer { to, number },
            Symbol::Constant(constant) => Op::Constant { to, constant },
        });
    }

    /// Loads the operand at a height into its register.
    fn materialise(&mut self, height: usize) {
        let symbol = std::mem::replace(&mut self.symbols[height], Symbol::Register);
        self.load(self.register(height), symbol);
    }

    /// Loads all operands into their registers.
    pub(super) fn materialise_all(&mut self) {
        (0..self.symbols.len()).for_each(|height| self.materialise(height));
    }

    /// Copies a variable into registers for the operands that still refer to it, because it is about to change.
    fn release(&mut self, slot: u16) {
        for height in 0..self.symbols.len() {
            if self.symbols[height] == Symbol::Slot(slot) {
                self.materialise(height);
            }
        }
    }

    /// Pops the top operand and returns a register that holds it.
    pub(super) fn pop_register(&mut self) -> Register {
        let height = self.symbols.len() - 1;
        let register = match self.symbols[height] {
            Symbol::Slot(slot) => slot,
            _ => {
                self.materialise(height);
                self.register(height)
            }
        };
        self.symbols.pop();
        register
    }

    /// Pops two operands and returns registers that hold them.
    pub(super) fn pop_two(&mut self) -> (Register, Register) {
        let right = self.pop_register();
        (self.pop_register(), right)
    }

    /// Pops the top operand if it is an integer constant.
    pub(super) fn pop_integer(&mut self) -> Option<i32> {
        match self.symbols.last() {
            Some(Symbol::Integer(number)) => {
                let number = *number;
                self.symbols.pop();
                Some(number)
            }
            _ => None,
        }
    }

    /// Pops the top operand into a slot.
    pub(super) fn store(&mut self, slot: u16) {
        let height = self.symbols.len() - 1;
        let symbol = self.symbols.pop();
        let last_before = self.ops.len();
        self.release(slot);
        match symbol {
            None => {}
            Some(Symbol::Slot(from)) if from == slot => {}
            Some(Symbol::Register) => {
                let from = self.register(height);
                let is_last = self.ops.len() == last_before && self.writes_last(from);
                match self.ops.last_mut().and_then(Op::to_mut) {
                    Some(to) if is_last => {
                        *to = slot;
                        self.extend();
                    }
                    _ => self.emit(Op::Move { to: slot, from }),
                }
            }
            Some(symbol) => self.load(slot, symbol),
        }
    }

    /// Stores the top operand in a slot without popping it.
    pub(super) fn store_and_keep(&mut self, slot: u16) {
        let top = self.symbols.last().copied();
        self.store(slot);
        self.symbols.push(match top {
            None | Some(Symbol::Register) => Symbol::Slot(slot),
            Some(symbol) => symbol,
        });
    }

    /// Returns whether the last op writes a register and can still be fused.
    pub(super) fn writes_last(&self, register: Register) -> bool {
        let last = self.last();
        last.is_some_and(|mut op| op.to_mut().is_some_and(|to| *to == register))
    }

    /// Extends the last op to cover the current instruction.
    fn extend(&mut self) {
        if let Some(origin) = self.origins.last_mut() {
            origin.end = self.at + 1;
        }
        self.covered = self.at + 1;
    }
}

//! Ops: the register-based form in which functions run.
//!
//! Programs store stack instructions, which are compact and easy to verify. Linking translates them to ops, each of
//! which replaces two or three instructions. An op records the instructions that it covers, so metering, limits and
//! error positions do not depend on the translation.

mod builder;
mod specialise;
mod translate;

use crate::bytecode::Instruction;
use crate::data::FunctionIndex;
use crate::image::Site;

pub(crate) use translate::{Marks, translate, translate_as};

/// A register of a call. The slots come first, followed by one register per operand stack height.
pub(crate) type Register = u16;

/// The executable form of a function.
#[derive(Clone, Debug)]
pub(crate) struct Ops {
    pub(crate) ops: Vec<Op>,
    /// For each op, the stack instructions from which it was translated.
    pub(crate) origins: Vec<Origin>,
    /// The jumps and returns that were fused into other ops, sorted by op.
    pub(crate) transfers: Vec<Transfer>,
    pub(crate) registers: u32,
    /// The size of the window that the fast path needs, which is more than any if the function has too many sites.
    pub(crate) window: u32,
    /// The number of registers that hold local variables.
    pub(crate) slots: u16,
    /// The number of slots that arguments fill.
    pub(crate) parameters: u16,
    /// Whether the next slot is a rest parameter.
    pub(crate) has_rest: bool,
    /// The key chains of `GetPath` ops.
    pub(crate) paths: Vec<Box<[u32]>>,
    /// In a standard program, the inline caches to which the `site` fields of ops refer.
    pub(crate) sites: Vec<Site>,
    pub(crate) index: FunctionIndex,
    /// Whether the function starts by taking `this` and `new.target`.
    pub(crate) takes_receiver: bool,
    /// The points at which a saved frame resumes.
    pub(crate) resumptions: Vec<Resumption>,
}

/// The layout of a frame that a `Suspend` instruction has saved.
#[derive(Clone, Debug)]
pub(crate) struct Resumption {
    /// The `Suspend` instruction.
    pub(crate) instruction: u32,
    /// The op at which the frame continues.
    pub(crate) op: u32,
    pub(crate) live_slots: u16,
    /// The number of pending operands.
    pub(crate) operands: u16,
    /// The register and the op of each open `try` block, outermost first.
    pub(crate) handlers: Vec<(Register, u32)>,
}

/// The range of instructions that an op covers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Origin {
    pub(crate) start: u32,
    /// Exclusive.
    pub(crate) end: u32,
    /// The stack instruction at which an error of the op is reported.
    pub(crate) site: u32,
}

/// A jump or return that was fused into an op. If the instruction limit is exceeded at that jump or return, the error
/// position and the instruction count come from here instead of from the op's [`Origin`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Transfer {
    pub(crate) op: u32,
    /// The offset after the instruction.
    pub(crate) end: u32,
    pub(crate) site: u32,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Target {
    pub(crate) op: u32,
    /// The instruction count adjustment if the jump is taken: the jump's end offset minus the target's offset.
    pub(crate) skipped: i32,
}

/// A register instruction. `to` is written last, so it may equal an operand.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Op {
    Undefined {
        to: Register,
    },
    Null {
        to: Register,
    },
    Boolean {
        to: Register,
        value: bool,
    },
    Integer {
        to: Register,
        number: i32,
    },
    Constant {
        to: Register,
        constant: u32,
    },
    Move {
        to: Register,
        from: Register,
    },
    GetCapture {
        to: Register,
        capture: u16,
        name: u32,
    },
    GetCell {
        to: Register,
        slot: u16,
        name: u32,
    },
    GetChecked {
        to: Register,
        slot: u16,
        name: u32,
    },

    Add {
        to: Register,
        left: Register,
        right: Register,
    },
    Subtract {
        to: Register,
        left: Register,
        right: Register,
    },
    Multiply {
        to: Register,
        left: Register,
        right: Register,
    },
    Divide {
        to: Register,
        left: Register,
        right: Register,
    },
    Remainder {
        to: Register,
        left: Register,
        right: Register,
    },
    BitAnd {
        to: Register,
        left: Register,
        right: Register,
    },
    BitOr {
        to: Register,
        left: Register,
        right: Register,
    },
    /// Any other operator, with the destination and the operands.
    Arithmetic(Instruction, Register, Register, Register),
    AddInteger {
        to: Register,
        left: Register,
        number: i32,
    },
    SubtractInteger {
        to: Register,
        left: Register,
        number: i32,
    },
    MultiplyInteger {
        to: Register,
        left: Register,
        number: i32,
    },
    DivideInteger {
        to: Register,
        left: Register,
        number: i32,
    },
    RemainderInteger {
        to: Register,
        left: Register,
        number: i32,
    },
    BitAndInteger {
        to: Register,
        left: Register,
        number: i32,
    },
    BitOrInteger {
        to: Register,
        left: Register,
        number: i32,
    },
    /// Any other operator with an integer constant on the right.
    ArithmeticInteger(Operator, Register, Register, i32),
    Increment {
        to: Register,
        from: Register,
    },
    Decrement {
        to: Register,
        from: Register,
    },

    /// Converts a template part to a string.
    Text {
        to: Register,
        from: Register,
    },
    Not {
        to: Register,
        from: Register,
    },
    /// The destination and the operands.
    Compare(Comparison, Register, Register, Register),
    /// Like `Compare`, with an integer constant on the right.
    CompareInteger(Comparison, Register, Register, i32),
    /// Strict comparison with a constant. Fields: the result if equal, the destination, the operand and the constant.
    EqualConstant(bool, Register, Register, u32),
    /// Like `EqualConstant`, but compares a property. `when` is the result if it is equal.
    PropertyEqual {
        when: bool,
        to: Register,
        object: Register,
        site: u16,
        key: u32,
        constant: u32,
    },
    GetProperty {
        to: Register,
        object: Register,
        site: u16,
        key: u32,
    },
    /// Reads a chain of properties, which have `count` consecutive sites.
    GetPath {
        to: Register,
        object: Register,
        site: u16,
        count: u16,
        path: u32,
    },
    GetElement {
        to: Register,
        object: Register,
        key: Register,
    },

    // Standard programs only.
    /// A `Move` that may also perform the next op, which is the `Move` with the target and source in `second`.
    MovePair {
        to: Register,
        from: Register,
        second: (Register, Register),
    },
    /// `GetProperty` for `length`.
    GetLength {
        to: Register,
        object: Register,
        site: u16,
        key: u32,
    },
    GetGlobal {
        to: Register,
        site: u16,
        key: u32,
    },
    /// Stores `this` in `to`, and `new.target` in the next register.
    Receiver {
        to: Register,
    },
    ClearSlot {
        slot: u16,
    },
    /// `CallNative` for the built-in that implements `instanceof`. Its site is that of `prototype`.
    InstanceOf {
        at: Register,
        site: u16,
        native: u32,
    },
    /// `CallNative` for the conversion in a postfix `++` or `--`.
    ToNumeric {
        at: Register,
        native: u32,
    },
    GetModule {
        to: Register,
        index: u32,
    },
    TypeOf {
        to: Register,
        from: Register,
    },
    /// `to` is the register of the first operand's stack height.
    SetProperty {
        to: Register,
        object: Register,
        value: Register,
        site: u16,
        key: u32,
    },
    SetElement {
        to: Register,
        object: Register,
        key: Register,
        value: Register,
    },
    Jump(Target),
    // Conditional jumps. Fields: the condition value that causes the jump, the operands and the target.
    JumpIf(bool, Register, Target),
    JumpIfNullish(bool, Register, Target),
    JumpIfDefined(Register, Target),
    JumpEqualConstant(bool, Register, u32, Target),
    // Comparisons fused with a jump. `a > b` runs as `b < a`, so the original operator is stored as well.
    JumpLess(bool, Comparison, Register, Register, Target),
    JumpLessOrEqual(bool, Comparison, Register, Register, Target),
    JumpEqual(bool, Comparison, Register, Register, Target),
    JumpLessInteger(bool, Register, i32, Target),
    JumpLessOrEqualInteger(bool, Register, i32, Target),
    JumpGreaterInteger(bool, Register, i32, Target),
    JumpGreaterOrEqualInteger(bool, Register, i32, Target),
    /// A jump on `===` with an integer constant.
    JumpEqualInteger(bool, Register, i32, Target),
    /// Fetches the next value of an iterator. Jumps if a value exists (`when` is true) or if none does (false).
    IterateNext {
        when: bool,
        to: Register,
        slot: u16,
        target: Target,
    },

    /// Calls the function in register `at` with the arguments in the following registers, and stores the result in
    /// `at`. `counted` is the offset after the call instruction, for instruction counting.
    Call {
        at: Register,
        arguments: u16,
        counted: u32,
    },
    /// The receiver is in `at`, followed by the arguments.
    CallMethod {
        at: Register,
        arguments: u16,
        site: u16,
        key: u32,
    },
    /// The receiver is in `at`, followed by the function and the arguments.
    CallWithReceiver {
        at: Register,
        arguments: u16,
    },
    /// The arguments start at `at`, which receives the result.
    CallNative {
        at: Register,
        arguments: u16,
        native: u32,
    },
    /// Like `CallNative`, for a built-in that maps one number to another.
    CallNumber {
        at: Register,
        native: u32,
    },
    Return {
        from: Register,
        counted: u32,
    },
    // Operations fused with a return.
    ReturnAdd {
        left: Register,
        right: Register,
        counted: u32,
    },
    ReturnSubtract {
        left: Register,
        right: Register,
        counted: u32,
    },
    ReturnMultiply {
        left: Register,
        right: Register,
        counted: u32,
    },
    ReturnProperty {
        object: Register,
        site: u16,
        key: u32,
        counted: u32,
    },

    /// Installs a handler that stores a thrown value in a register and jumps to the target.
    PushHandler {
        register: Register,
        target: Target,
    },
    /// A stack instruction that has no register form. Its operands are in the registers for their stack heights.
    Stack {
        instruction: Instruction,
        height: u16,
    },
    /// Reports the start of a statement to the host. It occurs only in code that was prepared for tracing.
    Statement,
    /// Reports the read of a property that follows. It occurs only in code that has an observer.
    ObserveProperty {
        object: Register,
        key: u32,
    },
    /// Like `ObserveProperty`, for a computed key.
    ObserveElement {
        object: Register,
        key: Register,
    },
    /// Reports the call of a method with one argument, which may seek a key in a `Map` or a `Set`.
    ObserveLookup {
        object: Register,
        key: Register,
    },
}

/// An operator whose right operand is often an integer constant.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Operator {
    Subtract,
    Multiply,
    Divide,
    Remainder,
    BitAnd,
    BitOr,
    BitXor,
    ShiftLeft,
    ShiftRight,
    ShiftRightUnsigned,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Comparison {
    Less,
    LessOrEqual,
    Greater,
    GreaterOrEqual,
    StrictEqual,
    StrictNotEqual,
    Equal,
    NotEqual,
}

impl Ops {
    /// A placeholder for when no function is running.
    pub(crate) const NOTHING: Ops = Ops {
        ops: Vec::new(),
        origins: Vec::new(),
        transfers: Vec::new(),
        registers: 0,
        window: 0,
        slots: 0,
        parameters: 0,
        has_rest: false,
        paths: Vec::new(),
        sites: Vec::new(),
        index: FunctionIndex(u32::MAX),
        takes_receiver: false,
        resumptions: Vec::new(),
    };
}

impl Operator {
    fn of(instruction: Instruction) -> Option<Operator> {
        Some(match instruction {
            Instruction::Subtract => Operator::Subtract,
            Instruction::Multiply => Operator::Multiply,
            Instruction::Divide => Operator::Divide,
            Instruction::Remainder => Operator::Remainder,
            Instruction::BitAnd => Operator::BitAnd,
            Instruction::BitOr => Operator::BitOr,
            Instruction::BitXor => Operator::BitXor,
            Instruction::ShiftLeft => Operator::ShiftLeft,
            Instruction::ShiftRight => Operator::ShiftRight,
            Instruction::ShiftRightUnsigned => Operator::ShiftRightUnsigned,
            _ => return None,
        })
    }

    pub(crate) fn instruction(self) -> Instruction {
        match self {
            Operator::Subtract => Instruction::Subtract,
            Operator::Multiply => Instruction::Multiply,
            Operator::Divide => Instruction::Divide,
            Operator::Remainder => Instruction::Remainder,
            Operator::BitAnd => Instruction::BitAnd,
            Operator::BitOr => Instruction::BitOr,
            Operator::BitXor => Instruction::BitXor,
            Operator::ShiftLeft => Instruction::ShiftLeft,
            Operator::ShiftRight => Instruction::ShiftRight,
            Operator::ShiftRightUnsigned => Instruction::ShiftRightUnsigned,
        }
    }
}

impl Comparison {
    fn of(instruction: Instruction) -> Option<Comparison> {
        Some(match instruction {
            Instruction::Less => Comparison::Less,
            Instruction::LessOrEqual => Comparison::LessOrEqual,
            Instruction::Greater => Comparison::Greater,
            Instruction::GreaterOrEqual => Comparison::GreaterOrEqual,
            Instruction::StrictEqual => Comparison::StrictEqual,
            Instruction::StrictNotEqual => Comparison::StrictNotEqual,
            Instruction::Equal => Comparison::Equal,
            Instruction::NotEqual => Comparison::NotEqual,
            _ => return None,
        })
    }

    pub(crate) fn instruction(self) -> Instruction {
        match self {
            Comparison::Less => Instruction::Less,
            Comparison::LessOrEqual => Instruction::LessOrEqual,
            Comparison::Greater => Instruction::Greater,
            Comparison::GreaterOrEqual => Instruction::GreaterOrEqual,
            Comparison::StrictEqual => Instruction::StrictEqual,
            Comparison::StrictNotEqual => Instruction::StrictNotEqual,
            Comparison::Equal => Instruction::Equal,
            Comparison::NotEqual => Instruction::NotEqual,
        }
    }

    /// Returns whether it is `!==` or `!=`.
    pub(crate) fn is_negated(self) -> bool {
        matches!(self, Comparison::StrictNotEqual | Comparison::NotEqual)
    }

    /// Returns whether the operands are swapped when this comparison is fused with a jump, as for `>`.
    pub(crate) fn is_reversed(self) -> bool {
        matches!(self, Comparison::Greater | Comparison::GreaterOrEqual)
    }

    /// Compares two numbers without branching, because the operator is hard to predict.
    #[inline(always)]
    pub(crate) fn holds(self, left: f64, right: f64) -> bool {
        const LESS: u8 = 1;
        const EQUAL: u8 = 2;
        const GREATER: u8 = 4;
        const UNORDERED: u8 = 8;
        let wanted = match self {
            Comparison::Less => LESS,
            Comparison::LessOrEqual => LESS | EQUAL,
            Comparison::Greater => GREATER,
            Comparison::GreaterOrEqual => GREATER | EQUAL,
            Comparison::StrictEqual | Comparison::Equal => EQUAL,
            Comparison::StrictNotEqual | Comparison::NotEqual => LESS | GREATER | UNORDERED,
        };
        let (less, equal, greater) = (left < right, left == right, left > right);
        let found = u8::from(less) * LESS
            + u8::from(equal) * EQUAL
            + u8::from(greater) * GREATER
            + u8::from(!(less | equal | greater)) * UNORDERED;
        wanted & found != 0
    }
}

impl Op {
    /// Returns the op's destination register, if it can be redirected.
    fn to_mut(&mut self) -> Option<&mut Register> {
        match self {
            Op::Undefined { to }
            | Op::Null { to }
            | Op::Boolean { to, .. }
            | Op::Integer { to, .. }
            | Op::Constant { to, .. }
            | Op::Move { to, .. }
            | Op::GetCapture { to, .. }
            | Op::GetCell { to, .. }
            | Op::GetChecked { to, .. }
            | Op::Add { to, .. }
            | Op::Subtract { to, .. }
            | Op::Multiply { to, .. }
            | Op::Divide { to, .. }
            | Op::Remainder { to, .. }
            | Op::BitAnd { to, .. }
            | Op::BitOr { to, .. }
            | Op::Arithmetic(_, to, ..)
            | Op::AddInteger { to, .. }
            | Op::SubtractInteger { to, .. }
            | Op::MultiplyInteger { to, .. }
            | Op::DivideInteger { to, .. }
            | Op::RemainderInteger { to, .. }
            | Op::BitAndInteger { to, .. }
            | Op::BitOrInteger { to, .. }
            | Op::ArithmeticInteger(_, to, ..)
            | Op::Increment { to, .. }
            | Op::Decrement { to, .. }
            | Op::Text { to, .. }
            | Op::Not { to, .. }
            | Op::Compare(_, to, ..)
            | Op::CompareInteger(_, to, ..)
            | Op::EqualConstant(_, to, ..)
            | Op::PropertyEqual { to, .. }
            | Op::IterateNext { to, .. }
            | Op::GetProperty { to, .. }
            | Op::GetPath { to, .. }
            | Op::GetElement { to, .. } => Some(to),
            _ => None,
        }
    }

    /// Returns a single op that performs this operation and returns its result, if such an op exists.
    fn returned(self, from: Register, counted: u32) -> Option<Op> {
        Some(match self {
            Op::Add { to, left, right } if to == from => Op::ReturnAdd {
                left,
                right,
                counted,
            },
            Op::Subtract { to, left, right } if to == from => Op::ReturnSubtract {
                left,
                right,
                counted,
            },
            Op::Multiply { to, left, right } if to == from => Op::ReturnMultiply {
                left,
                right,
                counted,
            },
            Op::GetProperty {
                to,
                object,
                site,
                key,
            } if to == from => Op::ReturnProperty {
                object,
                site,
                key,
                counted,
            },
            _ => return None,
        })
    }

    /// Returns whether the op may be part of a loop condition that is duplicated.
    fn is_plain(self) -> bool {
        !matches!(
            self,
            Op::Call { .. }
                | Op::CallMethod { .. }
                | Op::CallWithReceiver { .. }
                | Op::CallNative { .. }
                | Op::CallNumber { .. }
                | Op::Return { .. }
                | Op::ReturnAdd { .. }
                | Op::ReturnSubtract { .. }
                | Op::ReturnMultiply { .. }
                | Op::ReturnProperty { .. }
                | Op::PushHandler { .. }
                | Op::Stack { .. }
                | Op::GetModule { .. }
                | Op::TypeOf { .. }
                | Op::SetProperty { .. }
                | Op::SetElement { .. }
                | Op::Statement
                | Op::ObserveProperty { .. }
                | Op::ObserveElement { .. }
                | Op::ObserveLookup { .. }
        )
    }

    /// Returns the conditional jump with the opposite condition, if there is one.
    fn inverted(mut self) -> Option<Op> {
        match &mut self {
            Op::JumpIf(when, ..)
            | Op::JumpIfNullish(when, ..)
            | Op::JumpEqualConstant(when, ..)
            | Op::JumpLess(when, ..)
            | Op::JumpLessOrEqual(when, ..)
            | Op::JumpEqual(when, ..)
            | Op::JumpLessInteger(when, ..)
            | Op::JumpLessOrEqualInteger(when, ..)
            | Op::JumpGreaterInteger(when, ..)
            | Op::JumpGreaterOrEqualInteger(when, ..)
            | Op::JumpEqualInteger(when, ..)
            | Op::IterateNext { when, .. } => *when = !*when,
            _ => return None,
        }
        Some(self)
    }

    /// Returns its jump target, if any.
    fn target_mut(&mut self) -> Option<&mut Target> {
        match self {
            Op::Jump(target)
            | Op::JumpIf(.., target)
            | Op::JumpIfNullish(.., target)
            | Op::JumpIfDefined(.., target)
            | Op::JumpEqualConstant(.., target)
            | Op::JumpLess(.., target)
            | Op::JumpLessOrEqual(.., target)
            | Op::JumpEqual(.., target)
            | Op::JumpLessInteger(.., target)
            | Op::JumpLessOrEqualInteger(.., target)
            | Op::JumpGreaterInteger(.., target)
            | Op::JumpGreaterOrEqualInteger(.., target)
            | Op::JumpEqualInteger(.., target)
            | Op::IterateNext { target, .. }
            | Op::PushHandler { target, .. } => Some(target),
            _ => None,
        }
    }
}

impl Target {
    /// Creates a target that holds an instruction index until the op index is known.
    fn instruction(at: u32) -> Target {
        Target { op: at, skipped: 0 }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ops_take_16_bytes() {
        assert_eq!(std::mem::size_of::<Op>(), 16);
    }
}

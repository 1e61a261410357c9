//! Translates the stack instructions of a verified function to register ops.
//!
//! An instruction that only moves operands produces no op. One that has no faster register form becomes
//! `Op::Stack`.

use super::builder::{Builder, Symbol};
use super::specialise::specialise;
use super::{Comparison, Op, Operator, Ops, Origin, Resumption, Target};
use crate::bytecode::verify::{self, Heights};
use crate::bytecode::{Code, Function, Instruction};
use crate::data::{Data, FunctionIndex};

/// The places at which a function reports to a tracer or an observer.
#[derive(Clone, Copy, Default)]
pub(crate) struct Marks<'a> {
    /// The instructions that an `Op::Statement` precedes, sorted.
    pub(crate) statements: &'a [u32],
    /// Whether it reports each read of a property.
    pub(crate) reads: bool,
}

/// Translates a function, given the stack height before each instruction (`None` if it is unreachable).
pub(crate) fn translate(
    code: &Code,
    index: FunctionIndex,
    heights: &[Option<Heights>],
    marks: Marks<'_>,
) -> Ops {
    translate_as(code, index, code.function(index), heights, marks)
}

/// Like `translate`, for a variant of the function at `index`.
pub(crate) fn translate_as(
    code: &Code,
    index: FunctionIndex,
    function: &Function,
    heights: &[Option<Heights>],
    marks: Marks<'_>,
) -> Ops {
    let instructions = &function.instructions;
    let mut builder = Builder::new(function.slots);
    let mut is_target = vec![false; instructions.len()];
    for (at, instruction) in instructions.iter().enumerate() {
        if let (Some(_), Some(target)) = (heights[at], instruction.target()) {
            is_target[target as usize] = true;
        }
    }
    let mut op_of = vec![0; instructions.len()];
    let mut flows = true;
    for (at, instruction) in instructions.iter().enumerate() {
        let Some(height) = heights[at] else {
            flows = false;
            continue;
        };
        if is_target[at] && flows {
            builder.materialise_all();
        }
        builder.at = at as u32;
        if is_target[at] || !flows {
            builder.mark_target(height.operands as usize);
        }
        op_of[at] = builder.ops.len() as u32;
        if marks.statements.binary_search(&(at as u32)).is_ok() {
            builder.emit_statement();
        }
        if marks.reads {
            observe(&mut builder, *instruction);
        }
        match instruction {
            Instruction::Jump(to) => jump(&mut builder, function, &op_of, *to),
            instruction => translate_one(&mut builder, code, *instruction),
        }
        flows = !matches!(
            instruction,
            Instruction::Jump(_) | Instruction::Return | Instruction::Throw
        );
    }
    resolve_targets(&mut builder, &op_of);
    let registers = u32::from(function.slots) + u32::from(function.stack_max);
    let mut translated = Ops {
        ops: builder.ops,
        origins: builder.origins,
        transfers: builder.transfers,
        registers,
        window: registers,
        slots: function.slots,
        parameters: function.parameters,
        has_rest: function.has_rest,
        paths: builder.paths,
        sites: Vec::new(),
        index,
        takes_receiver: instructions.first() == Some(&Instruction::Receiver),
        resumptions: resumptions(function, heights, &op_of),
    };
    if code.standard.is_some() {
        specialise(&mut translated, code);
    }
    translated
}

/// Emits the op that reports an instruction, if that reads a property.
fn observe(builder: &mut Builder, instruction: Instruction) {
    let top = builder.next_register().saturating_sub(1);
    let op = match instruction {
        Instruction::GetSlotProperty { slot, key } => Op::ObserveProperty { object: slot, key },
        Instruction::GetProperty(key) => Op::ObserveProperty { object: top, key },
        Instruction::GetElement => Op::ObserveElement {
            object: top - 1,
            key: top,
        },
        Instruction::CallMethod {
            arguments: count @ 1..=2,
            ..
        } => Op::ObserveLookup {
            object: top - if count == 1 { 1 } else { 2 },
            key: if count == 1 { top } else { top - 1 },
        },
        Instruction::CallWithReceiver(count @ 1..=2) => Op::ObserveLookup {
            object: top - if count == 1 { 2 } else { 3 },
            key: if count == 1 { top } else { top - 1 },
        },
        _ => return,
    };
    builder.materialise_all();
    builder.emit_observation(op);
}

/// Replaces the instruction offset in each jump with the position of its op.
fn resolve_targets(builder: &mut Builder, op_of: &[u32]) {
    for (op, origin) in builder.ops.iter_mut().zip(&builder.origins) {
        let Some(target) = op.target_mut() else {
            continue;
        };
        target.op = op_of[target.op as usize];
        let skipped_to = builder.origins[target.op as usize].start;
        target.skipped = origin.end as i32 - skipped_to as i32;
    }
}

fn resumptions(function: &Function, heights: &[Option<Heights>], op_of: &[u32]) -> Vec<Resumption> {
    let handler = |at: u32| {
        let register = function.slots + heights[at as usize]?.operands as u16;
        Some((
            register,
            op_of[function.instructions[at as usize].target()? as usize],
        ))
    };
    let resumption = |(at, instruction): (usize, &Instruction)| {
        let (Instruction::Suspend { slots, target }, Some(height)) = (*instruction, heights[at])
        else {
            return None;
        };
        let open = std::iter::successors(height.handler, |at| heights[*at as usize]?.handler);
        let mut handlers: Vec<_> = open.filter_map(handler).collect();
        handlers.reverse();
        Some(Resumption {
            instruction: at as u32,
            op: op_of[target as usize],
            live_slots: slots,
            operands: height.operands as u16 - 2,
            handlers,
        })
    };
    function
        .instructions
        .iter()
        .enumerate()
        .filter_map(resumption)
        .collect()
}

fn translate_one(builder: &mut Builder, code: &Code, instruction: Instruction) {
    use Instruction::*;
    match instruction {
        Undefined => builder.symbols.push(Symbol::Undefined),
        Null => builder.symbols.push(Symbol::Null),
        True => builder.symbols.push(Symbol::Boolean(true)),
        False => builder.symbols.push(Symbol::Boolean(false)),
        Integer(number) => builder.symbols.push(Symbol::Integer(number)),
        Constant(constant) => builder.symbols.push(Symbol::Constant(constant)),
        GetSlot(slot) => builder.symbols.push(Symbol::Slot(slot)),
        Pop => drop(builder.symbols.pop()),
        Duplicate => duplicate(builder),
        SetSlot(slot) => builder.store(slot),
        TeeSlot(slot) => builder.store_and_keep(slot),
        IncrementSlot(slot) => {
            builder.symbols.push(Symbol::Slot(slot));
            unary(builder, |to, from| Op::Increment { to, from });
            builder.store(slot);
        }
        Increment => unary(builder, |to, from| Op::Increment { to, from }),
        Decrement => unary(builder, |to, from| Op::Decrement { to, from }),
        Template(1) => unary(builder, |to, from| Op::Text { to, from }),
        Not => unary(builder, |to, from| Op::Not { to, from }),
        AddInteger(number) => unary(builder, |to, left| Op::AddInteger { to, left, number }),
        GetCapture { capture, name } => {
            let to = builder.next_register();
            builder.emit_operand(Op::GetCapture { to, capture, name });
        }
        GetCell { slot, name } => {
            let to = builder.next_register();
            builder.emit_operand(Op::GetCell { to, slot, name });
        }
        GetSlotChecked { slot, name } => {
            let to = builder.next_register();
            builder.emit_operand(Op::GetChecked { to, slot, name });
        }
        GetSlotProperty { slot, key } => {
            builder.symbols.push(Symbol::Slot(slot));
            property(builder, key);
        }
        GetProperty(key) => property(builder, key),
        GetMethod(key) => method(builder, key),
        GetElement => {
            let (object, key) = builder.pop_two();
            let to = builder.next_register();
            builder.emit_operand(Op::GetElement { to, object, key });
        }
        GetModule(_) | TypeOf | SetProperty(_) | SetElement if code.standard.is_some() => {
            standard(builder, code, instruction);
        }
        StrictEqualConstant(constant) => equal_constant(builder, constant, true),
        StrictNotEqualConstant(constant) => equal_constant(builder, constant, false),
        _ if Comparison::of(instruction).is_some() => compare(builder, code, instruction),
        _ if Operator::of(instruction).is_some() || matches!(instruction, Add | Power) => {
            arithmetic(builder, instruction);
        }
        _ => flow(builder, code, instruction),
    }
}

/// Translates the instructions that have a register form only in standard programs.
fn standard(builder: &mut Builder, code: &Code, instruction: Instruction) {
    use Instruction::*;
    match instruction {
        GetModule(index) => {
            let to = builder.next_register();
            builder.emit_operand(Op::GetModule { to, index });
        }
        TypeOf => unary(builder, |to, from| Op::TypeOf { to, from }),
        SetProperty(key) => {
            let (object, value) = builder.pop_two();
            let to = builder.next_register();
            builder.emit_operand(Op::SetProperty {
                to,
                object,
                value,
                site: 0,
                key,
            });
        }
        SetElement => {
            let value = builder.pop_register();
            let (object, key) = builder.pop_two();
            let to = builder.next_register();
            builder.emit_operand(Op::SetElement {
                to,
                object,
                key,
                value,
            });
        }
        _ => on_stack(builder, code, instruction),
    }
}

fn duplicate(builder: &mut Builder) {
    let top = builder.symbols.len() - 1;
    match builder.symbols[top] {
        Symbol::Register => {
            let (from, to) = (builder.register(top), builder.next_register());
            builder.emit_operand(Op::Move { to, from });
        }
        symbol => builder.symbols.push(symbol),
    }
}

fn unary(builder: &mut Builder, op: impl FnOnce(u16, u16) -> Op) {
    let from = builder.pop_register();
    let to = builder.next_register();
    builder.emit_operand(op(to, from));
}

/// Emits a property read that keeps its object on the stack.
fn method(builder: &mut Builder, key: u32) {
    let height = builder.symbols.len();
    let object = builder.pop_register();
    let to = builder.register(height);
    let kept = if object == builder.register(height - 1) {
        Symbol::Register
    } else {
        Symbol::Slot(object)
    };
    builder.symbols.push(kept);
    builder.emit_operand(Op::GetProperty {
        to,
        object,
        site: 0,
        key,
    });
}

/// Emits a property read, merging it with a directly preceding one into a path.
fn property(builder: &mut Builder, key: u32) {
    let from = builder.pop_register();
    let to = builder.next_register();
    let before = if from == to && builder.writes_last(from) {
        builder.last()
    } else {
        None
    };
    let (object, mut keys) = match before {
        Some(Op::GetProperty { object, key, .. }) => (object, vec![key]),
        // The last op's path is the most recently added one.
        Some(Op::GetPath { object, .. }) => {
            (object, builder.paths.pop().unwrap_or_default().into_vec())
        }
        _ => {
            builder.emit_operand(Op::GetProperty {
                to,
                object: from,
                site: 0,
                key,
            });
            return;
        }
    };
    let first = builder.remove_last();
    keys.push(key);
    let path = builder.paths.len() as u32;
    builder.paths.push(keys.into_boxed_slice());
    builder.emit_operand(Op::GetPath {
        to,
        object,
        site: 0,
        count: 0,
        path,
    });
    // Record the first key's instruction. The others follow it, so an error at any key can be located from there.
    builder.set_error_site(first.map_or(builder.at, |origin| origin.site));
}

fn equal_constant(builder: &mut Builder, constant: u32, wanted: bool) {
    let left = builder.pop_register();
    let to = builder.next_register();
    match builder.last() {
        Some(Op::GetProperty {
            to: read,
            object,
            key,
            ..
        }) if read == left && read == to => {
            let site = builder
                .remove_last()
                .map_or(builder.at, |origin| origin.site);
            builder.emit_operand(Op::PropertyEqual {
                when: wanted,
                to,
                object,
                site: 0,
                key,
                constant,
            });
            builder.set_error_site(site);
        }
        _ => builder.emit_operand(Op::EqualConstant(wanted, to, left, constant)),
    }
}

fn compare(builder: &mut Builder, code: &Code, instruction: Instruction) {
    let comparison = Comparison::of(instruction).unwrap_or(Comparison::StrictEqual);
    if matches!(
        comparison,
        Comparison::StrictEqual | Comparison::StrictNotEqual
    ) && let Some(Symbol::Constant(constant)) = builder.symbols.last().copied()
        && matches!(&code.constants[constant as usize], Data::Text(text) if text.is_short())
    {
        builder.symbols.pop();
        return equal_constant(builder, constant, !comparison.is_negated());
    }
    if let Some(number) = builder.pop_integer() {
        let left = builder.pop_register();
        let to = builder.next_register();
        builder.emit_operand(Op::CompareInteger(comparison, to, left, number));
        return;
    }
    let (left, right) = builder.pop_two();
    let to = builder.next_register();
    builder.emit_operand(Op::Compare(comparison, to, left, right));
}

fn arithmetic(builder: &mut Builder, operator: Instruction) {
    if let Some(small) = Operator::of(operator)
        && let Some(number) = builder.pop_integer()
    {
        let left = builder.pop_register();
        let to = builder.next_register();
        builder.emit_operand(match small {
            Operator::Subtract => Op::SubtractInteger { to, left, number },
            Operator::Multiply => Op::MultiplyInteger { to, left, number },
            Operator::Divide => Op::DivideInteger { to, left, number },
            Operator::Remainder => Op::RemainderInteger { to, left, number },
            Operator::BitAnd => Op::BitAndInteger { to, left, number },
            Operator::BitOr => Op::BitOrInteger { to, left, number },
            other => Op::ArithmeticInteger(other, to, left, number),
        });
        return;
    }
    let (left, right) = builder.pop_two();
    let to = builder.next_register();
    builder.emit_operand(match operator {
        Instruction::Add => Op::Add { to, left, right },
        Instruction::Subtract => Op::Subtract { to, left, right },
        Instruction::Multiply => Op::Multiply { to, left, right },
        Instruction::Divide => Op::Divide { to, left, right },
        Instruction::Remainder => Op::Remainder { to, left, right },
        Instruction::BitAnd => Op::BitAnd { to, left, right },
        Instruction::BitOr => Op::BitOr { to, left, right },
        operator => Op::Arithmetic(operator, to, left, right),
    });
}

/// Emits a return of the top operand. `counted` is the instruction offset for metering, and `site` the return
/// instruction.
fn return_op(builder: &mut Builder, counted: u32, site: u32) {
    let from = builder.pop_register();
    let last = builder.last().filter(|_| from == builder.next_register());
    match last.and_then(|op| op.returned(from, counted)) {
        // If the fused operation fails, the error position and the instruction count exclude the return.
        Some(op) => {
            builder.replace_last(op);
            builder.transfers_at(counted, site);
        }
        None => builder.emit_inlined(Op::Return { from, counted }, counted, site),
    }
}

/// The maximum number of ops of a loop condition that are duplicated at the end of the loop.
const CONDITION_MAX: u32 = 4;

/// Emits an unconditional jump. If its target is a return or a short loop condition, that is inlined instead.
fn jump(builder: &mut Builder, function: &Function, op_of: &[u32], to: u32) {
    let at = builder.at;
    if function.instructions[to as usize] == Instruction::Return {
        return return_op(builder, at + 2, to);
    }
    builder.materialise_all();
    let Some(ops) = (to < at)
        .then(|| condition(builder, op_of[to as usize], to))
        .flatten()
    else {
        builder.emit(Op::Jump(Target::instruction(to)));
        return;
    };
    // Count the copied ops towards the instruction limit as if the jump had been executed.
    for (op, origin) in ops {
        let end = at + 1 + origin.end - to;
        let mut again = op;
        let exit = again.target_mut().copied();
        if let (Some(exit), Some(mut inverted)) = (exit, op.inverted())
            && let Some(target) = inverted.target_mut()
        {
            *target = Target::instruction(origin.end);
            builder.emit_inlined(inverted, end, origin.site);
            builder.transfers_at(at + 1, at);
            builder.emit_inlined(Op::Jump(exit), end, origin.site);
        } else {
            builder.emit_inlined(again, end, origin.site);
        }
    }
}

/// Returns the ops of the loop condition that starts at `from`, if it is short and simple enough to duplicate.
fn condition(builder: &Builder, from: u32, to: u32) -> Option<Vec<(Op, Origin)>> {
    let mut ops = Vec::new();
    for at in from..from + CONDITION_MAX {
        let (op, origin) = builder.op_at(at)?;
        if ops.is_empty() && origin.start != to {
            return None;
        }
        ops.push((op, origin));
        if op.inverted().is_some() {
            return Some(ops);
        }
        let jumps = { op }.target_mut().is_some();
        if jumps || !op.is_plain() {
            return None;
        }
    }
    None
}

/// Translates conditional jumps, returns and the remaining instructions.
fn flow(builder: &mut Builder, code: &Code, instruction: Instruction) {
    use Instruction::*;
    let target = Target::instruction(instruction.target().unwrap_or(0));
    match instruction {
        JumpIfFalse(_) => jump_if(builder, false, target),
        JumpIfTrue(_) => jump_if(builder, true, target),
        JumpIfFalseKeep(_) => {
            jump_and_keep(builder, |from| Op::JumpIf(false, from, target));
        }
        JumpIfTrueKeep(_) => {
            jump_and_keep(builder, |from| Op::JumpIf(true, from, target));
        }
        JumpIfNotNullishKeep(_) => {
            jump_and_keep(builder, |from| Op::JumpIfNullish(false, from, target));
        }
        JumpIfDefinedKeep(_) => {
            jump_and_keep(builder, |from| Op::JumpIfDefined(from, target));
        }
        JumpIfNullish(_) => {
            builder.materialise_all();
            let from = builder.register(builder.symbols.len() - 1);
            builder.emit(Op::JumpIfNullish(true, from, target));
        }
        IterateNext { slot, .. } => {
            builder.materialise_all();
            let to = builder.next_register();
            let when = false;
            builder.emit_operand(Op::IterateNext {
                when,
                to,
                slot,
                target,
            });
        }
        Return => {
            let counted = builder.at + 1;
            return_op(builder, counted, builder.at);
        }
        PushHandler(_) => {
            builder.materialise_all();
            let register = builder.next_register();
            builder.emit(Op::PushHandler { register, target });
        }
        _ => calls(builder, code, instruction),
    }
}

/// Translates calls and the instructions without a register form.
fn calls(builder: &mut Builder, code: &Code, instruction: Instruction) {
    use Instruction::*;
    match instruction {
        Call(arguments) => {
            let at = call(builder, usize::from(arguments) + 1);
            builder.emit_operand(Op::Call {
                at,
                arguments,
                counted: builder.at + 1,
            });
        }
        CallMethod { arguments, key } => {
            let at = call(builder, usize::from(arguments) + 1);
            builder.emit_operand(Op::CallMethod {
                at,
                arguments,
                site: 0,
                key,
            });
        }
        CallWithReceiver(arguments) => {
            let at = call(builder, usize::from(arguments) + 2);
            builder.emit_operand(Op::CallWithReceiver { at, arguments });
        }
        CallNative { arguments, native } => {
            let at = call(builder, usize::from(arguments));
            builder.emit_operand(if code.is_numeric_call(native, arguments) {
                Op::CallNumber { at, native }
            } else {
                Op::CallNative {
                    at,
                    arguments,
                    native,
                }
            });
        }
        _ => on_stack(builder, code, instruction),
    }
}

/// Emits an `Op::Stack` for an instruction.
fn on_stack(builder: &mut Builder, code: &Code, instruction: Instruction) {
    builder.materialise_all();
    let before = builder.symbols.len();
    let height = before as u16;
    builder.emit(Op::Stack {
        instruction,
        height,
    });
    let (pops, pushes) = verify::effect(code, instruction);
    builder.symbols.truncate(before - pops as usize);
    (0..pushes).for_each(|_| builder.symbols.push(Symbol::Register));
}

/// Moves the operands of a call into registers and pops `taken` of them. Returns the first register.
fn call(builder: &mut Builder, taken: usize) -> u16 {
    builder.materialise_all();
    let kept = builder.symbols.len() - taken;
    builder.symbols.truncate(kept);
    builder.next_register()
}

fn jump_and_keep(builder: &mut Builder, op: impl FnOnce(u16) -> Op) {
    builder.materialise_all();
    let from = builder.register(builder.symbols.len() - 1);
    builder.emit(op(from));
    builder.symbols.pop();
}

/// Emits a conditional jump, fused with the preceding comparison if possible.
fn jump_if(builder: &mut Builder, wanted: bool, target: Target) {
    let from = builder.pop_register();
    let made_here = from == builder.next_register();
    let last = builder.last().filter(|_| made_here);
    let fused = match last {
        Some(Op::Compare(comparison, to, left, right)) if to == from => {
            Some(jump_compare(wanted, comparison, (left, right), target))
        }
        Some(Op::CompareInteger(comparison, to, left, number)) if to == from => {
            jump_compare_integer(wanted, comparison, (left, number), target)
        }
        Some(Op::EqualConstant(equal, to, left, constant)) if to == from => Some(
            Op::JumpEqualConstant(wanted == equal, left, constant, target),
        ),
        Some(Op::Not { to, from: negated }) if to == from => {
            Some(Op::JumpIf(!wanted, negated, target))
        }
        _ => None,
    };
    let Some(fused) = fused else {
        builder.materialise_all();
        builder.emit(Op::JumpIf(wanted, from, target));
        return;
    };
    let site = builder
        .remove_last()
        .map_or(builder.at, |origin| origin.site);
    builder.materialise_all();
    builder.emit(fused);
    builder.set_error_site(site);
}

fn jump_compare(
    wanted: bool,
    comparison: Comparison,
    (left, right): (u16, u16),
    target: Target,
) -> Op {
    match comparison {
        Comparison::Less => Op::JumpLess(wanted, comparison, left, right, target),
        Comparison::Greater => Op::JumpLess(wanted, comparison, right, left, target),
        Comparison::LessOrEqual => Op::JumpLessOrEqual(wanted, comparison, left, right, target),
        Comparison::GreaterOrEqual => Op::JumpLessOrEqual(wanted, comparison, right, left, target),
        _ => {
            let wanted = wanted != comparison.is_negated();
            Op::JumpEqual(wanted, comparison, left, right, target)
        }
    }
}

/// Returns `None` for `==` and `!=`, which have no fused jump with an integer.
fn jump_compare_integer(
    wanted: bool,
    comparison: Comparison,
    (left, number): (u16, i32),
    target: Target,
) -> Option<Op> {
    Some(match comparison {
        Comparison::Less => Op::JumpLessInteger(wanted, left, number, target),
        Comparison::LessOrEqual => Op::JumpLessOrEqualInteger(wanted, left, number, target),
        Comparison::Greater => Op::JumpGreaterInteger(wanted, left, number, target),
        Comparison::GreaterOrEqual => Op::JumpGreaterOrEqualInteger(wanted, left, number, target),
        Comparison::StrictEqual => Op::JumpEqualInteger(wanted, left, number, target),
        Comparison::StrictNotEqual => Op::JumpEqualInteger(!wanted, left, number, target),
        _ => return None,
    })
}

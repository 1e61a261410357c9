//! [`Fragment`]: an expression of a function that can run by itself, as the initialiser of a new variable must.

use std::ops::Range;

use super::ops::{Marks, Ops, translate_as};
use super::{Code, Instruction, verify};
use crate::data::FunctionIndex;

/// Instructions of a function that take its slots as arguments, and return the value that they leave on the stack.
#[derive(Clone, Debug)]
pub struct Fragment(pub(crate) Ops);

impl Fragment {
    /// Returns `None` unless the instructions start with an empty stack, produce a value, and neither wait nor leave the
    /// range.
    pub fn new(code: &Code, index: u32, range: &Range<u32>) -> Option<Fragment> {
        use Instruction::*;
        let mut function = code.functions.get(index as usize)?.clone();
        let mut heights = verify::heights(code, index).ok()?;
        let first = (*heights.get(range.start as usize)?)?;
        let last = (*heights.get(range.end as usize)?)?;
        if first.operands != 0 || last.operands == 0 {
            return None;
        }
        let inside = range.start..=range.end;
        for instruction in
            (function.instructions).get_mut(range.start as usize..range.end as usize)?
        {
            match *instruction {
                Suspend { .. } | Return | Receiver | PopHandler => return None,
                other if other.target().is_some_and(|to| !inside.contains(&to)) => return None,
                // The slots are copies, but a cell belongs to the suspended call, which keeps its value.
                InitCell(_) => *instruction = Pop,
                _ => {}
            }
        }
        function.instructions[range.end as usize] = Return;
        function.parameters = function.slots;
        function.has_rest = false;
        for (at, height) in (0..).zip(&mut heights) {
            *height = height.filter(|_| inside.contains(&at));
        }
        Some(Fragment(translate_as(
            code,
            FunctionIndex(index),
            &function,
            &heights,
            Marks::default(),
        )))
    }
}

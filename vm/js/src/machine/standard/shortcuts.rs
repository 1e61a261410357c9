//! Direct forms of the frequent steps that the fast path leaves, because they allocate, modify a node or can fail.
//!
//! Each has the result and the charges of the general step in `dispatch`, to which it falls back.

use super::Machine;
use crate::bytecode::Instruction;
use crate::bytecode::steps::Target;
use crate::data::value::{NodeId, Value};
use crate::error::Trap;
use crate::image::layout::cursor;
use crate::image::{Class, Flags, Intrinsic, Node, Slot, Table};

impl<'p> Machine<'p> {
    /// Executes a stack instruction. `top` is the first free stack position.
    #[inline(always)]
    pub(super) fn stack_shortcut(
        &mut self,
        instruction: &Instruction,
        top: usize,
    ) -> Result<(), Trap> {
        use Instruction::*;
        match *instruction {
            Receiver => (self.stack[top], self.stack[top + 1]) = self.state.take_receiver(),
            ClearSlot(slot) => self.set_slot(slot, Value::Uninitialised),
            SetSlotChecked { slot, .. } if !matches!(self.slot(slot), Value::Uninitialised) => {
                self.set_slot(slot, self.stack[top - 1]);
            }
            DuplicatePair => {
                self.stack[top] = self.stack[top - 2];
                self.stack[top + 1] = self.stack[top - 1];
            }
            RequireObject if !self.stack[top - 1].is_nullish() => {}
            ToNumber if self.stack[top - 1].as_number().is_some() => {}
            Negate if let Some(number) = self.stack[top - 1].as_number() => {
                self.stack[top - 1] = Value::number(-number);
            }
            In if let Some(has) = self.try_has(self.stack[top - 1], self.stack[top - 2]) => {
                self.stack[top - 2] = Value::boolean(has);
            }
            FinishConstruct
                if let Some(object) = self.stack[top - 1]
                    .as_node()
                    .or(self.stack[top - 2].as_node()) =>
            {
                self.stack[top - 2] = Value::Node(object);
            }
            PopHandler => self.pop_handler(),
            NewArray(0) => self.empty_array_step(top)?,
            ObjectLiteral(template) => self.object_literal_step(template, top)?,
            ClearCell(slot) => self.make_cell(slot, Value::Uninitialised)?,
            RenewCell(slot) => self.renew_cell(slot)?,
            InitCell(slot) => self.init_cell(slot, self.stack[top - 1])?,
            _ => {
                self.stack.set_known_top(top);
                self.stack_step(*instruction)?;
            }
        }
        Ok(())
    }

    #[inline(never)]
    fn empty_array_step(&mut self, to: usize) -> Result<(), Trap> {
        let array = || Node::new(Class::Array, Some(Intrinsic::ArrayPrototype.id()));
        self.stack[to] = Value::Node(self.allocate_inline((0, 0), array)?);
        Ok(())
    }

    /// Replaces the values of an object literal, which end at stack position `top`, with the object.
    #[inline(never)]
    fn object_literal_step(&mut self, template: u32, top: usize) -> Result<(), Trap> {
        let (keys, names) = (
            &self.code.templates[template as usize],
            &self.code.links.property_keys,
        );
        let from = top - keys.len();
        let pairs = keys.iter().zip(self.stack.values(from, keys.len()));
        let properties = Table::of_distinct(
            pairs.map(|(key, value)| (names[*key as usize].to_slot(), Slot::from_inline(*value))),
        );
        let object = self.allocate_inline((0, keys.len()), || Node::object(properties))?;
        self.stack[from] = Value::Node(object);
        Ok(())
    }

    /// Creates a variable that closures share.
    pub(in crate::machine) fn new_variable(&mut self, value: Value<'p>) -> Result<NodeId, Trap> {
        let slots = vec![Slot::from_inline(value)];
        self.allocate_inline((1, 0), || Node::internal(Class::Variable, slots))
    }

    /// Stores the next value of the cursor in a slot at stack position `to`. Jumps if its presence equals `when`.
    #[inline(never)]
    pub(super) fn iterate_step(
        &mut self,
        to: usize,
        slot: u16,
        when: bool,
        target: Target,
    ) -> Result<(), Trap> {
        let has_value = if let Some(value) = self.try_next_element(self.slot(slot)) {
            self.stack[to] = value;
            true
        } else {
            self.set_frame_top();
            self.iterate_into(to, slot)?
        };
        if has_value == when {
            self.jump(target)?;
        }
        Ok(())
    }

    /// Advances a cursor over an array, unless it is at a hole or the end.
    #[inline(always)]
    fn try_next_element(&mut self, cursor: Value<'p>) -> Option<Value<'p>> {
        let id = cursor.as_node()?;
        let node = self.heap.nodes.get(id);
        if node.word != cursor::OF_ARRAY || node.has(Flags::DONE) {
            return None;
        }
        let array = self
            .heap
            .nodes
            .get_inline(node.slot(cursor::SOURCE).as_node()?);
        let position = node.slot(cursor::NEXT).as_number()?;
        let index = Some(position as u32)
            .filter(|index| array.class == Class::Array && *index < array.word)?;
        let value = self.reader().value(array.slots.get(index as usize)?)?;
        if let Some(Slot::Number(next)) = self.node_mut(id).slots.get_mut(cursor::NEXT) {
            *next = position + 1.0;
        }
        Some(value)
    }
}

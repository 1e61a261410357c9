//! Executes the stack instructions whose meaning depends on the object model.

use super::lookup::Reader;
use super::search::Wanted;
use super::{Completion, Machine};
use crate::bytecode::Instruction;
use crate::data::ErrorKind;
use crate::data::value::{HeapId, Value};
use crate::error::Trap;
use crate::image::{Class, HeapNode, Intrinsic, Key, Site, Slot, Table};
use crate::machine::calls::Flow;

impl<'p> Machine<'p> {
    /// Executes an instruction, or returns `None` if it is the same in both object models.
    pub(in crate::machine) fn standard_op(
        &mut self,
        instruction: Instruction,
    ) -> Result<Option<Flow>, Trap> {
        use Instruction::*;
        match instruction {
            Construct(count) => return self.start_construct(usize::from(count)).map(Some),
            ConstructSpread => {
                return self
                    .spread_arguments()
                    .and_then(|count| self.start_construct(count))
                    .map(Some);
            }
            Suspend { slots, .. } => self.save_frame(slots)?,
            SetModule(index) | InitModule(index) => {
                let (id, value) = (self.module_variable(index)?, self.pop());
                if instruction == SetModule(index) {
                    self.read_module(index)?;
                }
                self.set_field(id, 0, value);
            }
            Throw => {
                self.note_throw(&self.top());
                return Ok(None);
            }
            _ => match self.evaluate(instruction)? {
                Some(value) => self.push(value),
                None => return Ok(None),
            },
        }
        Ok(Some(Flow::Next))
    }

    /// Executes an instruction that pops its operands and pushes one value, and returns that value.
    fn evaluate(&mut self, instruction: Instruction) -> Result<Option<Value<'p>>, Trap> {
        use Instruction::*;
        let code = self.code;
        let key = |key: u32| &code.links.property_keys[key as usize];
        let value = match instruction {
            GetGlobal(name) => self.read_global(key(name))?,
            Ambient(name) => self.get(Intrinsic::Api.id(), code.ambients[name as usize].clone())?,
            FinishConstruct => {
                let (result, this) = (self.pop(), self.pop());
                Value::Node(self.constructed(this, result)?)
            }
            DeleteProperty(_) | DeleteElement => {
                let name = if let DeleteProperty(name) = instruction {
                    self.key_value(key(name))
                } else {
                    self.pop()
                };
                let target = self.pop();
                let (object, name) = (self.to_object(&target)?, self.to_property_key(&name)?);
                self.delete(object, name).map(|()| Value::boolean(true))?
            }
            ToPropertyKey => {
                let name = self.pop();
                self.to_property_key(&name)
                    .map(|name| self.load(name.slot()))?
            }
            Iterate | IterateKeys => {
                let source = self.pop();
                Value::Node(if instruction == Iterate {
                    self.cursor(&source)?
                } else {
                    self.key_cursor(&source)?
                })
            }
            NewObject | ObjectLiteral(_) | ObjectRest(_) => {
                Value::Node(self.object_literal(instruction)?)
            }
            DefineProperty(_) | DefineElement | SpreadObject | ArrayPush | ArraySpread => {
                self.extend_literal(instruction)?
            }
            _ => return Ok(None),
        };
        Ok(Some(value))
    }

    /// The shortcut of `stack_op`, which pushes and pops nothing. `top` is the first free stack position.
    #[inline(always)]
    pub(super) fn stack_shortcut(
        &mut self,
        instruction: &Instruction,
        top: usize,
    ) -> Result<(), Trap> {
        use Instruction::*;
        match *instruction {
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
            Construct(count) => {
                self.stack.set_known_top(top);
                if self.start_construct(usize::from(count))? == Flow::Next {
                    self.set_frame_top();
                }
            }
            NewArray(0) => self.empty_array_step(top)?,
            ObjectLiteral(template) => self.object_literal_step(template, top)?,
            ClearCell(slot) => self.make_cell(slot, Value::Uninitialised)?,
            MakeCell(slot) => self.make_cell(slot, self.slot(slot))?,
            SetCell { slot, name } => self.set_cell(slot, name, self.stack[top - 1])?,
            SetCapture { capture, name } => self.set_capture(capture, name, self.stack[top - 1])?,
            Closure(index) => self.stack[top] = self.make_closure(index)?,
            Suspend { slots, .. } => {
                self.stack.set_known_top(top);
                self.save_frame(slots)?;
            }
            RenewCell(slot) => self.renew_cell(slot)?,
            InitCell(slot) => self.init_cell(slot, self.stack[top - 1])?,
            _ => {
                self.stack.set_known_top(top);
                self.stack_op(*instruction)?;
            }
        }
        Ok(())
    }

    /// Converts the key of `target[key]`, unless the target has no properties, which is reported first.
    pub(in crate::machine) fn member_key(
        &mut self,
        target: &Value<'p>,
        key: &Value<'p>,
    ) -> Result<Key, Trap> {
        if target.is_nullish() && key.as_node().is_some() {
            Ok(Key::from("[object]"))
        } else {
            self.to_property_key(key)
        }
    }

    fn object_literal(&mut self, instruction: Instruction) -> Result<HeapId, Trap> {
        let code = self.code;
        let mut node = HeapNode::new(Class::Object, Some(Intrinsic::ObjectPrototype.id()));
        if let Instruction::ObjectLiteral(template) = instruction {
            let keys = &code.templates[template as usize];
            let from = self.stack.len() - keys.len();
            let keys = keys
                .iter()
                .map(|key| code.links.property_keys[*key as usize].slot().clone());
            let values = self
                .stack
                .values(from, keys.len())
                .iter()
                .map(|value| Slot::from(*value));
            node.properties = Table::of_distinct(keys.zip(values));
            self.stack.set_top(from);
        }
        let object = self.allocate(node)?;
        if let Instruction::ObjectRest(count) = instruction {
            let names = self.stack.split_off(self.stack.len() - usize::from(count));
            let source = self.pop();
            let excluded = names
                .iter()
                .map(|name| self.to_property_key(name))
                .collect::<Result<Vec<_>, _>>()?;
            self.copy_data_properties(object, &source, &excluded)?;
        }
        Ok(object)
    }

    /// Replaces the values of an object literal, which end at stack position `top`, with the object.
    #[inline(never)]
    fn object_literal_step(&mut self, template: u32, top: usize) -> Result<(), Trap> {
        let (code, template) = (self.code, template as usize);
        let (keys, names) = (&code.templates[template], &code.links.property_keys);
        let from = top - keys.len();
        self.charge(super::node_bytes(0, keys.len()))?;
        let (object, node) = self.heap.nodes.add_blank(false);
        (node.class, node.prototype) = (Class::Object, Some(Intrinsic::ObjectPrototype.id()));
        let pairs = keys.iter().zip(self.stack.values(from, keys.len()));
        node.properties.fill(
            pairs.map(
                #[inline(always)]
                |(key, value)| (names[*key as usize].to_slot(), Slot::from_inline(*value)),
            ),
            code.links.template_filters[template],
        );
        self.stack[from] = Value::Node(object);
        Ok(())
    }

    #[inline(never)]
    fn empty_array_step(&mut self, to: usize) -> Result<(), Trap> {
        let (array, node) = self.allocate_blank(Class::Array, (0, 0))?;
        node.prototype = Some(Intrinsic::ArrayPrototype.id());
        self.stack[to] = Value::Node(array);
        Ok(())
    }

    /// Adds to the object or array below the operands, and returns it.
    fn extend_literal(&mut self, instruction: Instruction) -> Completion<'p> {
        let value = self.pop();
        let name = match instruction {
            Instruction::DefineProperty(name) => {
                Some(self.code.links.property_keys[name as usize].clone())
            }
            Instruction::DefineElement => {
                let name = self.pop();
                let key = self.to_property_key(&name)?;
                self.note_computed_key(key.slot().as_text());
                Some(key)
            }
            _ => None,
        };
        let target = self.pop();
        let object = self.require_node(&target, "the target of a definition")?;
        match (instruction, name) {
            (_, Some(name)) => match name.as_symbol().filter(|_| name.is_private()) {
                Some(name) => self.define_private(object, name, value)?,
                None => self.create_property(object, name, value)?,
            },
            (Instruction::SpreadObject, _) => self.copy_data_properties(object, &value, &[])?,
            (Instruction::ArrayPush, _) => self.append(object, value)?,
            _ => {
                let cursor = self.cursor(&value)?;
                self.append_remaining(object, cursor)?;
            }
        }
        Ok(target)
    }

    /// Returns the node of a module variable.
    pub(crate) fn module_variable(&mut self, index: u32) -> Result<HeapId, Trap> {
        let variable = self
            .heap
            .nodes
            .base()
            .variables
            .get(index as usize)
            .and_then(Slot::reference);
        variable.ok_or_else(|| self.uninitialised(&self.code.variable_name(index)))
    }

    pub(in crate::machine) fn read_module(&mut self, index: u32) -> Completion<'p> {
        let id = self.module_variable(index)?;
        match self.field(id, 0) {
            Value::Uninitialised => Err(self.uninitialised(&self.code.variable_name(index))),
            value => Ok(value),
        }
    }

    fn read_global(&mut self, name: &Key) -> Completion<'p> {
        let global = Intrinsic::GlobalObject.id();
        let value = self.get_by(global, name)?;
        if value.is_undefined() && !self.has(global, name)? {
            return Err(self.error(ErrorKind::ReferenceError, format!("{name} is not defined")));
        }
        Ok(value)
    }
}

/// The shortcuts of `read_module` and `read_global`.
impl<'p> Reader<'_, 'p> {
    /// Reads a module variable.
    #[inline(never)]
    pub(super) fn module(self, index: u32) -> Option<Value<'p>> {
        let variable = self.nodes.base().variables.get(index as usize)?;
        self.value(self.nodes.get_shared(variable.reference()?).slots.get(0)?)
    }

    /// Reads a global that is not `undefined`, which may also mean that it does not exist.
    #[inline(never)]
    pub(super) fn global(self, site: &Site) -> Option<Value<'p>> {
        let global = self.nodes.get_shared(Intrinsic::GlobalObject.id());
        let (_, entry) = site
            .find(&global.properties)
            .filter(|_| site.is_in_table(global))?;
        self.data(entry).filter(|value| !value.is_undefined())
    }
}

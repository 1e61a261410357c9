//! The build stage of a standard program: passing values to the script API, and saving the heap as the program's base.

use super::{Completion, Machine};
use crate::bytecode::Instruction;
use crate::bytecode::standard::FileOrigin;
use crate::data::value::{HeapId, Value};
use crate::data::{Capture, Data, FunctionIndex, PropertyTable};
use crate::error::Trap;
use crate::heap::HeapObject;
use crate::image::{Base, Class, Origin, Slot};
use crate::machine::freeze::Purpose;
use crate::machine::host::DrawKind;

impl<'p> Machine<'p> {
    /// Evaluates the modules of a program, and the jobs that they queue. Returns the values of the entry file's exports.
    pub fn run_modules(&mut self) -> Result<Vec<Value<'p>>, Trap> {
        let body = if self.is_standard() {
            self.new_closure(0, Vec::new())?
        } else {
            self.value(Data::function(FunctionIndex(0), Vec::new()).unwrap_or_default())
        };
        let exports = self.call(&body, &[])?;
        while self.run_job()? {}
        match exports {
            Value::Array(id) => Ok(self.heap.array(id).to_vec()),
            Value::Node(id) => self.fields(id, 0),
            _ => Ok(Vec::new()),
        }
    }

    /// Returns whether a package is running at deployment. It then sees fixed values for the time and for randomness,
    /// because many packages read them when they load.
    pub(crate) fn is_deploying_package(&self) -> bool {
        self.is_deploying_in_package(self.frame.code.index)
    }

    /// Like `is_deploying_package`, but also if the package has called an API of the runtime, such as `Intl`.
    pub fn is_deploying_for_package(&self) -> bool {
        let is_caller = |function: &FunctionIndex| {
            let details = self.code.details(*function);
            details.is_none_or(|details| details.origin != FileOrigin::Runtime)
        };
        let caller = self.running_functions().find(is_caller);
        caller.is_some_and(|function| self.is_deploying_in_package(function))
    }

    fn is_deploying_in_package(&self, function: FunctionIndex) -> bool {
        let (Some(standard), true) = (
            &self.code.standard,
            self.heap.nodes.base().origins.is_empty(),
        ) else {
            return false;
        };
        let statement = self
            .state
            .rare
            .as_ref()
            .and_then(|rare| rare.statements.last());
        let origin = match function {
            FunctionIndex(0) => statement
                .and_then(|(_, at)| standard.statements.get(*at as usize))
                .map(|statement| statement.origin),
            function => self.code.details(function).map(|details| details.origin),
        };
        origin == Some(FileOrigin::Package)
    }

    /// Returns the time that the script sees, in milliseconds since 1970.
    pub fn now_ms(&mut self) -> Result<f64, Trap> {
        let fresh = self.host_time_ms()?;
        let seen = (self.host).replay_draw(self, DrawKind::Clock, Value::number(fresh))?;
        Ok(seen.as_number().unwrap_or(fresh))
    }

    fn host_time_ms(&self) -> Result<f64, Trap> {
        let now_ms = self.host.now_ms();
        now_ms
            .map(|now_ms| self.host.clock(self, now_ms))
            .or_else(|trap| {
                if self.is_deploying_for_package() {
                    Ok(self.host.clock(self, 0.0))
                } else {
                    Err(trap)
                }
            })
    }

    /// Returns the next 64 random bits.
    pub fn random_bits(&self) -> Result<u64, Trap> {
        let fixed = || self.used().instructions.wrapping_mul(0x9e37_79b9_7f4a_7c15);
        let drawn = self.host.random_bits().map(|bits| {
            let mut bytes = bits.to_be_bytes();
            self.host.draw(self, &mut bytes, false);
            u64::from_be_bytes(bytes)
        });
        drawn.or_else(|trap| {
            if self.is_deploying_package() {
                Ok(fixed())
            } else {
                Err(trap)
            }
        })
    }

    /// Returns the index of a script function in either object model.
    pub fn function_index(&self, function: &Value<'p>) -> Option<FunctionIndex> {
        match function {
            Value::Closure(id) => Some(self.heap.closure(*id).function()),
            Value::Frozen(Data::Function(function)) => Some(function.function),
            _ => self
                .node_of(function, Class::Closure)
                .map(|id| FunctionIndex(self.node(id).word)),
        }
    }

    /// Copies the arrays and objects in a value to the restricted object model, in which the script API reads its
    /// arguments. Functions and other values are returned as they are.
    pub fn to_literal(&mut self, value: Value<'p>) -> Completion<'p> {
        let Some(id) = value.as_node().filter(|id| !id.is_marked()) else {
            return Ok(value);
        };
        self.nested(|machine| {
            if machine.is_array(&value)? {
                let items = machine
                    .list_of(&value)?
                    .into_iter()
                    .map(|item| machine.to_literal(item));
                let items = items.collect::<Result<_, _>>()?;
                return Ok(Value::Array(machine.heap.add_array(items)));
            }
            if !matches!(machine.node(id).class, Class::Object | Class::Frozen) {
                return machine
                    .freeze(&value, Purpose::Capture)
                    .map(|data| machine.value(data));
            }
            let mut properties = PropertyTable::default();
            for key in machine.own_keys(id)? {
                if let Some(name) = key.to_text()
                    && machine.is_enumerable(id, &key)?
                {
                    let part = machine.get(id, key)?;
                    properties.insert(name, machine.to_literal(part)?);
                }
            }
            machine.charge(64 + properties.len() * 40)?;
            Ok(Value::Object(
                machine.heap.add_object(HeapObject::plain(properties)),
            ))
        })
    }

    /// Keeps a function in the base, and returns the data by which a worker definition refers to it.
    pub(super) fn add_root(&mut self, function: HeapId) -> Result<Data, Trap> {
        let index = self
            .function_index(&Value::Node(function))
            .unwrap_or(FunctionIndex(0));
        let roots = &mut self.state.rare().roots;
        roots.push(Slot::Node(function));
        let captures = vec![Capture::Cell(roots.len() as u32 - 1)];
        Data::function(index, captures).map_err(|_| self.too_deep())
    }

    /// Attributes the nodes that are created from now on to a top-level statement.
    pub fn begin_statement(&mut self, statement: u32) {
        let first = self.heap.nodes.next_index();
        self.state.rare().statements.push((first, statement));
    }

    /// Returns the nodes that the program's workers can reach, and for each function whether they can reach it.
    /// Workers and symbolic addresses replace the build-stage values that stand for them.
    pub fn to_base(&self) -> (Base, Vec<bool>) {
        let (roots, statements) = self
            .state
            .rare
            .as_ref()
            .map(|rare| (&rare.roots[..], &rare.statements[..]))
            .unwrap_or_default();
        let mut is_used = vec![false; self.code.functions.len()];
        let variables_of = |function: u32| {
            let (mut open, mut variables) = (vec![function as usize], Vec::new());
            while let Some(index) = open.pop() {
                if is_used
                    .get_mut(index)
                    .is_none_or(|is_used| std::mem::replace(is_used, true))
                {
                    continue;
                }
                for instruction in &self.code.functions[index].instructions {
                    match *instruction {
                        Instruction::Closure(inner) => open.push(inner as usize),
                        other => variables.extend(other.module_variable()),
                    }
                }
            }
            variables
        };
        let origin_of = |index: u32| match statements
            [..statements.partition_point(|(first, _)| *first <= index)]
            .last()
        {
            Some((first, statement)) => Origin {
                statement: statement + 1,
                ordinal: index - first,
            },
            None => Origin {
                statement: 0,
                ordinal: index,
            },
        };
        let mut base = self.heap.nodes.to_base(roots, variables_of, origin_of);
        for node in &mut base.nodes {
            node.rewrite(|slot| {
                if let Slot::Host(host) = slot
                    && let Some(address) = self.host.keep(*host)
                {
                    *slot = Value::of(&address).into();
                }
            });
        }
        (base, is_used)
    }
}

//! Reads from bytecode where the fields of a worker's class get their values: from `migrate` or from an initialiser.

use std::collections::BTreeSet;

use super::super::bodies::key;
use super::super::classes::PARENTS_MAX;
use super::super::script::Unit;
use crate::program::WorkerDefinition;
use js::bytecode::Instruction;
use js::bytecode::standard::FileOrigin;
use js::data::Data;
use js::data::value::HeapId;
use js::image::{Intrinsic, Key, Slot};

/// The properties that a `migrate` function and its helpers name.
#[derive(Default)]
pub(in super::super) struct Mentions {
    pub(in super::super) read: BTreeSet<String>,
    pub(in super::super) deleted: BTreeSet<String>,
    written: BTreeSet<String>,
}

impl Mentions {
    pub(in super::super) fn of(unit: Unit<'_>, worker: &WorkerDefinition) -> Mentions {
        let mut mentions = Mentions::default();
        let mut open = Vec::from_iter(unit.roots(worker).1.and_then(|id| unit.function_of(id)));
        let mut seen = BTreeSet::new();
        while let Some(index) = open.pop() {
            if let Some((function, details)) = unit.function(index)
                && details.origin == FileOrigin::Script
                && !details.kind.is_class()
                && seen.insert(index)
            {
                for instruction in &function.instructions {
                    open.extend(mentions.note(unit, *instruction));
                }
            }
        }
        mentions
    }

    /// Returns the function that the instruction refers to.
    fn note(&mut self, unit: Unit<'_>, instruction: Instruction) -> Option<u32> {
        match instruction {
            Instruction::Closure(function) => return Some(function),
            Instruction::GetModule(at) => {
                return unit.function_of(unit.module_value(at)?.as_node()?);
            }
            Instruction::GetProperty(name) | Instruction::GetSlotProperty { key: name, .. } => {
                self.read.insert(key(unit.code, name));
            }
            Instruction::Constant(at) => {
                let text = unit.code.constants.get(at as usize)?.as_text()?;
                self.read.insert(text.to_string());
            }
            Instruction::SetProperty(name) | Instruction::DefineProperty(name) => {
                self.written.insert(key(unit.code, name));
            }
            Instruction::DeleteProperty(name) => {
                self.deleted.insert(key(unit.code, name));
            }
            Instruction::ObjectLiteral(at) => {
                let names = unit.code.templates.get(at as usize)?.iter();
                self.written.extend(names.map(|name| key(unit.code, *name)));
            }
            _ => {}
        }
        None
    }

    pub(in super::super) fn contains(&self, name: &str) -> bool {
        self.read.contains(name) || self.written.contains(name)
    }
}

fn accesses(unit: Unit<'_>, instruction: Instruction, field: &str) -> bool {
    let name = match instruction {
        Instruction::GetProperty(name)
        | Instruction::SetProperty(name)
        | Instruction::GetSlotProperty { key: name, .. } => name,
        // A method captures the private names that it uses.
        Instruction::GetCapture { name, .. } if field.starts_with('#') => name,
        _ => return false,
    };
    unit.code
        .keys
        .get(name as usize)
        .is_some_and(|it| *it == *field)
}

/// Counts the places in the script that read or write a field of this name, outside initialisers.
pub(super) fn count_accesses(unit: Unit<'_>, field: &str) -> usize {
    let own = unit.functions().filter(|(_, (_, details))| {
        details.origin == FileOrigin::Script && details.fields.is_empty()
    });
    let instructions = own.flat_map(|(_, (function, _))| &function.instructions);
    instructions
        .filter(|it| accesses(unit, **it, field))
        .count()
}

/// The code that defines one field. It starts by loading `this`.
pub(super) struct Initialiser<'a> {
    unit: Unit<'a>,
    /// The function that runs it when called with the field's name.
    pub(super) closure: HeapId,
    instructions: &'a [Instruction],
}

impl<'a> Initialiser<'a> {
    pub(super) fn of(unit: Unit<'a>, worker: &WorkerDefinition, name: &str) -> Option<Self> {
        let classes = std::iter::successors(unit.roots(worker).0, |id| unit.node(*id)?.prototype);
        classes.take(PARENTS_MAX).find_map(|class| {
            let properties = &unit.node(class)?.properties;
            let closure = properties
                .get(Key::from(Intrinsic::Fields).slot())?
                .value
                .as_node()?;
            let (function, details) = unit.function(unit.function_of(closure)?)?;
            let nth = details
                .fields
                .iter()
                .rposition(|it| key(unit.code, *it) == name)?;
            // Each field follows a test of the parameter that selects it, whose last jump skips the field.
            let mut starts = function
                .instructions
                .windows(2)
                .filter_map(|pair| match pair {
                    [Instruction::GetSlot(0), Instruction::JumpIfNullish(start)] => {
                        Some(*start as usize)
                    }
                    _ => None,
                });
            let start = starts.nth(nth)?;
            let end = function.instructions.get(start.checked_sub(1)?)?.target()?;
            let instructions = function.instructions.get(start..end as usize)?;
            Some(Initialiser {
                unit,
                closure,
                instructions,
            })
        })
    }

    pub(super) fn reads_this(&self) -> bool {
        self.instructions.split_first().is_some_and(|(this, rest)| {
            rest.iter().any(|it| match *it {
                Instruction::GetSlotProperty { slot, .. } => *this == Instruction::GetSlot(slot),
                other => other == *this,
            })
        })
    }

    /// Returns whether it names a field.
    pub(super) fn mentions(&self, field: &str) -> bool {
        self.instructions
            .iter()
            .any(|it| accesses(self.unit, *it, field))
    }

    /// Returns whether it is a primitive constant with this value.
    pub(super) fn is_constant(&self, value: &Slot) -> bool {
        let [_this, _key, only, _definition, Instruction::Pop] = self.instructions else {
            return false;
        };
        match *only {
            Instruction::Undefined => matches!(value, Slot::Undefined),
            Instruction::Null => matches!(value, Slot::Null),
            Instruction::True => matches!(value, Slot::Boolean(true)),
            Instruction::False => matches!(value, Slot::Boolean(false)),
            Instruction::Integer(number) => value.as_number() == Some(f64::from(number)),
            Instruction::Constant(at) => match self.unit.code.constants.get(at as usize) {
                Some(Data::Number(number)) => value.as_number() == Some(*number),
                Some(Data::Text(text)) => value.as_text() == Some(text),
                _ => false,
            },
            Instruction::GetModule(at) => {
                value.reference().is_none() && self.unit.module_value(at) == Some(value)
            }
            _ => false,
        }
    }
}

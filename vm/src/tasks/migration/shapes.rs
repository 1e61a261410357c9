//! Finds stored values that the new code would misread: objects that lack a new property, and renumbered enum members.
//!
//! A relinked run keeps its values, so these need a `migrate` function. Replicas run this check, so its rules are part
//! of the semantics version.

use std::collections::{BTreeMap, BTreeSet};

use super::Side;
use super::bodies::key;
use super::plan::{Link, Member, Shapes};
use super::script::Unit;
use crate::protocol::migration::Blocker;
use crate::protocol::{Input, RunCore, TurnContext};
use crate::tasks::Tasks;
use crate::tasks::turn::run_tasks;
use js::bytecode::Instruction;
use js::bytecode::standard::FileOrigin;
use js::data::Data;
use js::image::layout::{coroutine, symbol};
use js::image::{Class, HeapNode, Intrinsic, Key, Slot};

/// The number of values of a new instance that are compared.
const COMPARED_MAX: usize = 1000;

fn script_instructions(unit: Unit<'_>) -> impl Iterator<Item = (u32, u32, Instruction)> {
    let own = unit
        .functions()
        .skip(1)
        .filter(|(_, (_, details))| details.origin == FileOrigin::Script);
    own.flat_map(|(index, (function, _))| {
        (0..)
            .zip(&function.instructions)
            .map(move |(at, instruction)| (index, at, *instruction))
    })
}

/// Returns the keys of the script's object literals, each with the position of one.
fn literals(unit: Unit<'_>) -> BTreeMap<BTreeSet<String>, (u32, u32)> {
    let literals = script_instructions(unit).filter_map(|(function, at, instruction)| {
        let Instruction::ObjectLiteral(template) = instruction else {
            return None;
        };
        let names = unit.code.templates.get(template as usize)?.iter();
        Some((
            names.map(|name| key(unit.code, *name)).collect(),
            (function, at),
        ))
    });
    literals.collect()
}

/// Returns the properties that a script reads, each with whether every read has a default, as in `item.tip ?? 0`.
fn reads(unit: Unit<'_>) -> BTreeMap<String, bool> {
    use Instruction::*;
    let mut reads = BTreeMap::new();
    for (function, at, instruction) in script_instructions(unit) {
        if let GetProperty(name)
        | GetMethod(name)
        | GetSlotProperty { key: name, .. }
        | CallMethod { key: name, .. } = instruction
        {
            let instructions = &unit.code.functions[function as usize].instructions;
            let has_default = matches!(
                instructions.get(at as usize + 1),
                Some(
                    JumpIfNotNullishKeep(_)
                        | JumpIfDefinedKeep(_)
                        | JumpIfTrueKeep(_)
                        | JumpIfNullish(_)
                )
            );
            *reads.entry(key(unit.code, name)).or_insert(true) &= has_default;
        }
    }
    reads
}

/// Returns the keys of the literals that have gained a property which the new code reads without a default, with a
/// description.
pub(super) fn extended_literals(old: Unit<'_>, new: Unit<'_>) -> Vec<(Vec<String>, String)> {
    let (read, olds, news) = (reads(new), literals(old), literals(new));
    let removed = olds
        .keys()
        .filter(|keys| !keys.is_empty() && !news.contains_key(*keys));
    let extended = removed.filter_map(|before| {
        let mut added = news.iter().filter(|(after, _)| {
            !olds.contains_key(*after) && before.intersection(after).count() * 2 >= before.len()
        });
        added.find_map(|(after, (function, at))| {
            // Code that still reads the keys that the literal has lost accepts both forms.
            let lost = Vec::from_iter(before.difference(after));
            if !lost.is_empty() && lost.iter().all(|name| read.contains_key(*name)) {
                return None;
            }
            // A default hides the loss of a renamed property.
            let is_missed = |name: &&String| {
                read.get(*name)
                    .is_some_and(|has_default| !has_default || !lost.is_empty())
            };
            let name = after.difference(before).find(is_missed)?;
            let description = format!(
                "an object without the property `{name}`, which {} now sets",
                new.line_at(*function, *at)
            );
            Some((before.iter().cloned().collect(), description))
        })
    });
    extended.collect()
}

pub(super) fn primitive(slot: &Slot) -> Option<Data> {
    matches!(slot, Slot::Number(_) | Slot::Text(_)).then(|| js::image::view(&|_| None, slot))
}

/// Returns the members of enums that have another value now. A constant object counts as an enum if a member's value
/// spells its name, or has passed to another member.
pub(super) fn changed_members(old: Unit<'_>, new: Unit<'_>, links: &[Link]) -> Vec<Member> {
    let letters = |text: &js::text::Text| {
        text.to_string()
            .replace(['_', '-', ' '], "")
            .to_ascii_lowercase()
    };
    let mut members = Vec::new();
    for variable in 0..old.base.variables.len() as u32 {
        let pair = old
            .module_value(variable)
            .and_then(Slot::as_node)
            .and_then(|id| {
                old.node(id)
                    .zip(new.node(links.get(id.index() as usize)?.target()?))
            });
        let Some((before, after)) = pair.filter(|(before, _)| before.class == Class::Object) else {
            continue;
        };
        let holds = |node: &HeapNode, value: &Slot| {
            node.properties.iter().any(|entry| entry.value == *value)
        };
        members.extend(before.properties.iter().filter_map(|entry| {
            let name = entry
                .key
                .as_text()
                .filter(|_| Key::of_entry(&entry.key).as_index().is_none())?;
            let now = &after.properties.get(&entry.key)?.value;
            let is_member = *now != entry.value
                && (holds(before, &entry.key)
                    || holds(after, &entry.value)
                    || entry
                        .value
                        .as_text()
                        .is_some_and(|text| letters(text) == letters(name)));
            let (before, after) = primitive(&entry.value)
                .zip(primitive(now))
                .filter(|_| is_member)?;
            Some(Member {
                name: format!("{}.{name}", old.code.variable_name(variable)),
                before,
                after,
            })
        }));
    }
    members
}

impl Shapes {
    /// Fails if a relinked heap has an outdated value.
    pub(super) fn check(&self, tasks: &Tasks) -> Result<(), Blocker> {
        if self.literals.is_empty() && self.members.is_empty() {
            return Ok(());
        }
        let overlay = tasks.image.overlay().iter().map(|(_, node)| &**node);
        for node in tasks.image.nodes().chain(overlay) {
            let has_keys = |keys: &[String]| {
                keys.len() == node.properties.len()
                    && keys.iter().all(|name| {
                        node.properties
                            .get(Key::from(name.as_str()).slot())
                            .is_some()
                    })
            };
            if let Some((_, description)) = self
                .literals
                .iter()
                .find(|(keys, _)| is_plain(node) && has_keys(keys))
            {
                return Err(Blocker::Outdated(description.clone()));
            }
            for value in values(node).filter_map(primitive) {
                if let Some(Member {
                    name,
                    before,
                    after,
                }) = self.members.iter().find(|member| member.before == value)
                {
                    let [before, after] = [before, after].map(Data::to_json);
                    return Err(Blocker::Outdated(format!(
                        "the value {before}, which meant `{name}`; that is now {after}"
                    )));
                }
            }
        }
        Ok(())
    }
}

fn is_plain(node: &HeapNode) -> bool {
    node.class == Class::Object && node.prototype == Some(Intrinsic::ObjectPrototype.id())
}

/// Iterates over the values that the script has stored in a node.
fn values(node: &HeapNode) -> impl Iterator<Item = &Slot> {
    let first = match node.class {
        Class::Array | Class::Variable | Class::Closure => 0,
        Class::AsyncCall => coroutine::REGISTERS,
        _ => node.slots.len(),
    };
    let entries = node
        .entries()
        .into_iter()
        .flat_map(|entries| entries.iter());
    let properties = node.properties.iter().map(|entry| &entry.value);
    node.slots
        .iter()
        .skip(first)
        .chain(properties)
        .chain(entries.flat_map(|entry| [&entry.key, &entry.value]))
}

/// Returns the name of a property, which for a private field is the same in all programs.
pub(super) fn property_name(tasks: &Tasks, key: &Slot) -> Option<String> {
    let text = match key {
        Slot::Symbol(id) => tasks
            .node(*id)?
            .slot(symbol::DESCRIPTION)
            .as_text()
            .cloned(),
        key => Key::of_entry(key).to_text(),
    };
    text.map(|text| text.to_string())
}

fn type_name(tasks: &Tasks, value: &Slot) -> &'static str {
    let node = value
        .as_node()
        .filter(|id| !id.is_marked())
        .and_then(|id| tasks.node(id));
    match (value, node.map(|node| node.class)) {
        (Slot::Undefined | Slot::Null, _) => "nothing",
        (Slot::Boolean(_), _) => "a boolean",
        (Slot::Number(_), _) => "a number",
        (Slot::Text(_), _) => "a string",
        (Slot::BigInt(_), _) => "a BigInt",
        (_, Some(Class::Array)) => "an array",
        // A deploy converts between them.
        (_, Some(Class::Map | Class::Table)) => "a Map",
        (_, Some(Class::Set)) => "a Set",
        (_, Some(Class::Date)) => "a Date",
        _ if node.is_some_and(is_plain) => "a plain object",
        (_, Some(_)) => "an instance of a class",
        _ => "another value",
    }
}

/// Constructs the class in both programs, without any effect, and fails if the shape of a field has changed in a way
/// that the `moved` instance does not have. Returns the number of instructions.
pub(super) fn check_fields(
    sides: [Side<'_>; 2],
    core: &RunCore,
    moved: &Tasks,
    context: &TurnContext<'_>,
) -> Result<u64, Blocker> {
    let mut instructions = 0;
    let [old, new] = sides.map(|side| {
        let (mut tasks, input) = (
            None,
            Input::Start {
                config: core.config.clone(),
                outbox: core.outbox.clone(),
            },
        );
        let (mut core, unobserved) = (core.clone(), Default::default());
        let turn = run_tasks(side, &mut core, &mut tasks, input, context, unobserved);
        instructions += turn.used.instructions;
        tasks
    });
    let Some((old, new)) = old.zip(new) else {
        return Ok(instructions);
    };
    let (mut open, mut compared) = (
        vec![("this".to_owned(), [old.root, new.root, moved.root])],
        0,
    );
    while let Some((path, [before, after, stored])) = open.pop() {
        let (Some(before), Some(after), Some(stored)) =
            (old.node(before), new.node(after), moved.node(stored))
        else {
            continue;
        };
        for entry in after.properties.iter().take(COMPARED_MAX - compared) {
            compared += 1;
            let name = property_name(&new, &entry.key);
            let was = match entry.key {
                Slot::Symbol(_) => before
                    .properties
                    .iter()
                    .find(|known| property_name(&old, &known.key) == name),
                _ => before.properties.get(&entry.key),
            };
            let [was, is] = [was, stored.properties.get(&entry.key)]
                .map(|entry| entry.map_or(&Slot::Undefined, |entry| &entry.value));
            let (expected, found) = (type_name(&new, &entry.value), type_name(moved, is));
            let path = format!("{path}.{}", name.unwrap_or_default());
            // `null` and a primitive can be two defaults of one type.
            let is_default =
                expected == "nothing" || (*is == Slot::Null && entry.value.as_node().is_none());
            if expected != found && expected != type_name(&old, was) && !is_default {
                return Err(Blocker::Outdated(format!(
                    "{found} in `{path}`, where a new instance has {expected}"
                )));
            }
            if let ([Some(was), Some(new), Some(is)], "a plain object") =
                ([was, &entry.value, is].map(Slot::as_node), expected)
            {
                open.push((path, [was, new, is]));
            }
        }
    }
    Ok(instructions)
}

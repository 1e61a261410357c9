//! Compares the variables of a run with those of its replay.
//!
//! Variables pair by name alone, wherever they are declared, so it does not matter how code has moved between
//! functions. A name differs if the run has a value for it that the replay lacks, and the reverse.

use std::collections::{BTreeMap, BTreeSet};

use super::actions::excerpts;
use super::secrets::is_same_text;
use crate::protocol::migration::{Difference, DifferenceKind};
use crate::tasks::Tasks;
use crate::tasks::migration::bodies::{Body, Renames, key};
use crate::tasks::migration::flow::Flow;
use crate::tasks::migration::plan::TaskPlan;
use crate::tasks::migration::script::Unit;
use crate::tasks::migration::shapes::{primitive, property_name};
use js::bytecode::standard::FileOrigin;
use js::data::value::HeapId;
use js::image::layout::coroutine;
use js::image::{Class, HeapNode, Slot};

/// The number of variables of one name among which a value is searched.
const NAMESAKES_MAX: usize = 64;

/// A heap without garbage, in its program.
#[derive(Clone, Copy)]
pub(super) struct Heap<'a> {
    pub(super) unit: Unit<'a>,
    pub(super) tasks: &'a Tasks,
}

struct Binding<'a> {
    value: &'a Slot,
    /// The function, the wait and the slot, unless a closure may read the variable.
    register: Option<(u32, u32, u16)>,
}

impl<'a> Heap<'a> {
    /// Returns the variables of the script's suspended calls and stored closures.
    fn bindings(&self) -> BTreeMap<String, Vec<Binding<'a>>> {
        let (unit, tasks) = (self.unit, self.tasks);
        let mut all = BTreeMap::<u32, Vec<Binding<'a>>>::new();
        let mut add = |name: u32, slot: &'a Slot, register| {
            let value = tasks.value_of(slot);
            if !value.is_empty() {
                all.entry(name)
                    .or_default()
                    .push(Binding { value, register });
            }
        };
        for node in tasks.image.nodes() {
            if let Some((function, at)) = unit.wait_of(tasks, node) {
                let variables = unit
                    .function(function)
                    .into_iter()
                    .flat_map(|(_, details)| &details.variables);
                for variable in
                    variables.filter(|variable| (variable.start..variable.end).contains(&at))
                {
                    add(
                        variable.name,
                        node.slot(coroutine::REGISTERS + usize::from(variable.slot)),
                        Some((function, at, variable.slot)),
                    );
                }
            } else if node.class == Class::Closure
                && let Some((_, details)) = unit
                    .function(node.word)
                    .filter(|(_, details)| details.origin == FileOrigin::Script)
            {
                details
                    .captures
                    .iter()
                    .zip(node.slots.iter())
                    .for_each(|(name, slot)| add(*name, slot, None));
            }
        }
        all.into_iter()
            .map(|(name, bindings)| (key(unit.code, name), bindings))
            .collect()
    }

    /// Returns whether the code may still read a variable.
    fn is_live(&self, binding: &Binding<'_>) -> bool {
        binding.register.is_none_or(|(index, at, slot)| {
            self.unit.function(index).is_none_or(|parts| {
                let none = Renames::new();
                let body = Body::of(self.unit.code, index, parts, &|_| 0, &none, &none);
                Flow::new(self.unit.code, parts.0, &body).is_live(slot, at)
            })
        })
    }

    /// Returns the node of a value that is data. Functions and promises belong to the code.
    fn data(&self, value: &Slot) -> Option<&'a HeapNode> {
        use Class::*;
        let id = value.reference()?;
        self.tasks.node(id).filter(|node| {
            matches!(
                node.class,
                Object | Array | Map | Set | Date | Primitive | ArrayBuffer | TypedArray | Variable
            )
        })
    }

    fn show(&self, value: &Slot) -> String {
        match value {
            Slot::Undefined | Slot::Empty => "undefined".to_owned(),
            Slot::Number(number) if !number.is_finite() => number.to_string(),
            value => self.tasks.view(value).to_json(),
        }
    }
}

/// Two values to compare, with the position of the pair that holds them and the name under which it does.
struct Pair<'a> {
    values: [&'a Slot; 2],
    holder: Option<(usize, Option<&'a Slot>)>,
}

pub(super) struct Comparison<'a> {
    pub(super) old: Heap<'a>,
    pub(super) new: Heap<'a>,
    /// `None` if both heaps belong to one program.
    pub(super) plan: Option<&'a TaskPlan>,
}

impl<'a> Comparison<'a> {
    pub(super) fn differences(&self) -> Vec<Difference> {
        let (olds, news) = (self.old.bindings(), self.new.bindings());
        let mut differences = Vec::new();
        for (name, olds) in &olds {
            let renames = self
                .plan
                .and_then(|plan| plan.checks.as_ref()?.renames.get(name));
            let Some(news) = news.get(renames.unwrap_or(name)) else {
                continue;
            };
            let is_equal = |old: &Binding<'a>, new: &Binding<'a>| {
                self.compare([old.value, new.value]).is_none()
            };
            if olds.len() == news.len()
                && olds.iter().zip(news).all(|(old, new)| is_equal(old, new))
            {
                continue;
            }
            let [olds, news] = [olds, news].map(|all| &all[..all.len().min(NAMESAKES_MAX)]);
            let old = olds
                .iter()
                .find(|old| !news.iter().any(|new| is_equal(old, new)));
            let new = || {
                news.iter()
                    .find(|new| !olds.iter().any(|old| is_equal(old, new)) && self.new.is_live(new))
            };
            differences.extend(
                old.and_then(|old| self.describe(name, &self.compare([old.value, new()?.value])?)),
            );
        }
        if differences.is_empty() {
            differences.extend(self.state_difference());
        }
        differences.extend(self.module_differences());
        differences
    }

    /// Returns whether a variable that the old code still reads has no counterpart, under any name.
    pub(super) fn loses_variable(&self) -> bool {
        let (olds, news) = (self.old.bindings(), self.new.bindings());
        let added = || {
            news.iter()
                .filter(|(name, _)| !olds.contains_key(*name))
                .flat_map(|(_, bindings)| bindings)
        };
        let mut removed = olds
            .iter()
            .filter(|(name, _)| !news.contains_key(*name))
            .flat_map(|(_, bindings)| bindings);
        removed.any(|old| {
            added()
                .take(NAMESAKES_MAX)
                .all(|new| self.compare([old.value, new.value]).is_some())
                && self.old.is_live(old)
        })
    }

    /// States can be read from outside, even if no variable holds them.
    fn state_difference(&self) -> Option<Difference> {
        let mut news: Vec<_> = self.new.tasks.states().collect();
        self.old.tasks.states().find_map(|(name, old)| {
            let (_, new) = news.remove(news.iter().position(|(other, _)| *other == name)?);
            let nodes = [self.old.tasks.node(old)?, self.new.tasks.node(new)?];
            let found = self
                .compare_nodes(nodes)
                .filter(|_| !self.is_converted(old))?;
            self.describe(name.map_or("state", String::as_str), &found)
        })
    }

    /// Compares the module values of the script that the run has modified.
    fn module_differences(&self) -> impl Iterator<Item = Difference> {
        self.old
            .tasks
            .image
            .overlay()
            .iter()
            .filter_map(|(index, old)| {
                let statement = self
                    .old
                    .unit
                    .statement_of(*index)
                    .filter(|statement| statement.origin == FileOrigin::Script)?;
                let id = HeapId::new(*index, false);
                let new = self
                    .new
                    .tasks
                    .node(self.plan.map_or(Some(id), |plan| plan.link(id).target())?)?;
                let name = self
                    .old
                    .unit
                    .code
                    .variable_name(*statement.declares.first()?)
                    .to_string();
                self.describe(
                    &name,
                    &self
                        .compare_nodes([old, new])
                        .filter(|_| old.class != Class::Closure)?,
                )
            })
    }

    /// Returns whether an object is a state that a `migrate` function will convert.
    fn is_converted(&self, object: HeapId) -> bool {
        self.plan.is_some_and(|plan| plan.converts(self.old.tasks))
            && self.old.tasks.states().any(|(_, state)| state == object)
    }

    fn describe(&self, name: &str, pairs: &[Pair<'a>]) -> Option<Difference> {
        let Some(last) = pairs.last() else {
            return Some(Difference::new(
                DifferenceKind::Value,
                format!("`{name}`"),
                format!("has items in `{name}`"),
                "would have another number of them",
            ));
        };
        let holders = std::iter::successors(last.holder, |(at, _)| pairs.get(*at)?.holder);
        let names = holders.map(|(_, key)| key.and_then(|key| property_name(self.old.tasks, key)));
        let path = names.fold(String::new(), |path, name| {
            name.map_or("[…]".to_owned(), |name| format!(".{name}")) + &path
        });
        let [old, new] = excerpts([self.old.show(last.values[0]), self.new.show(last.values[1])]);
        (old != new || last.values[0].reference().is_none()).then(|| {
            Difference::new(
                DifferenceKind::Value,
                format!("`{name}`"),
                format!("has {name}{path} = {old}"),
                format!("would have {name}{path} = {new}"),
            )
        })
    }

    /// Returns `None` if two values agree, and otherwise the compared pairs up to one that does not.
    fn compare(&self, values: [&'a Slot; 2]) -> Option<Vec<Pair<'a>>> {
        self.compare_all(vec![Pair {
            values,
            holder: None,
        }])
    }

    fn compare_nodes(&self, nodes: [&'a HeapNode; 2]) -> Option<Vec<Pair<'a>>> {
        if nodes[0].class == Class::Variable {
            return self.compare(nodes.map(|node| node.slot(0)));
        }
        let mut pairs = Vec::new();
        if self.expand(nodes, usize::MAX, &mut pairs) {
            self.compare_all(pairs)
        } else {
            Some(Vec::new())
        }
    }

    fn compare_all(&self, mut pairs: Vec<Pair<'a>>) -> Option<Vec<Pair<'a>>> {
        let (mut seen, mut at) = (BTreeSet::new(), 0);
        while let Some([old, new]) = pairs.get(at).map(|pair| pair.values) {
            let is_equal = match (old.reference(), new.reference()) {
                (None, None) => self.is_same_primitive(old, new),
                (Some(from), Some(to)) if self.is_same_module_value(from, to) => true,
                (Some(from), Some(to)) => {
                    self.old
                        .data(old)
                        .zip(self.new.data(new))
                        .is_none_or(|nodes| {
                            self.is_converted(from)
                                || !seen.insert((from.index(), to.index()))
                                || self.expand(nodes.into(), at, &mut pairs)
                        })
                }
                _ => false,
            };
            at += 1;
            if !is_equal {
                pairs.truncate(at);
                return Some(pairs);
            }
        }
        None
    }

    /// A variable that holds a module's object sees its new contents, like any code that names it.
    fn is_same_module_value(&self, old: HeapId, new: HeapId) -> bool {
        (old.index() as usize) < self.old.unit.base.nodes.len()
            && self.plan.map_or(Some(old), |plan| plan.link(old).target()) == Some(new)
    }

    /// The new value of an enum's member has the meaning of the old one.
    fn is_same_primitive(&self, old: &Slot, new: &Slot) -> bool {
        let mut members = self
            .plan
            .iter()
            .flat_map(|plan| &plan.checks)
            .flat_map(|checks| &checks.shapes.members);
        old == new
            || matches!((old, new), (Slot::Text(old), Slot::Text(new)) if is_same_text(old, new))
            || [old, new]
                .iter()
                .all(|value| value.as_number().is_some_and(f64::is_nan))
            || members.any(|member| {
                primitive(old).as_ref() == Some(&member.before)
                    && primitive(new).as_ref() == Some(&member.after)
            })
    }

    /// Adds the contents of two objects to `pairs`, or returns false if they differ in size. Like a variable, a
    /// property that only one of them has is new or renamed.
    fn expand(
        &self,
        [old, new]: [&'a HeapNode; 2],
        holder: usize,
        pairs: &mut Vec<Pair<'a>>,
    ) -> bool {
        let size = |node: &HeapNode| {
            (
                node.class,
                node.word,
                node.slots.len(),
                node.entries().map(|entries| entries.len()),
            )
        };
        if size(old) != size(new) || old.bytes() != new.bytes() {
            return false;
        }
        let mut add = |values, key| {
            pairs.push(Pair {
                values,
                holder: Some((holder, key)),
            });
        };
        old.slots
            .iter()
            .zip(new.slots.iter())
            .for_each(|(old, new)| add([old, new], None));
        for (old, new) in old
            .entries()
            .zip(new.entries())
            .into_iter()
            .flat_map(|(old, new)| old.iter().zip(new.iter()))
        {
            add([&old.key, &new.key], None);
            add([&old.value, &new.value], None);
        }
        for entry in old.properties.iter() {
            let other = match entry.key {
                Slot::Symbol(_) => new.properties.iter().find(|other| {
                    matches!(other.key, Slot::Symbol(_))
                        && property_name(self.new.tasks, &other.key)
                            == property_name(self.old.tasks, &entry.key)
                }),
                _ => new.properties.get(&entry.key),
            };
            other
                .into_iter()
                .for_each(|other| add([&entry.value, &other.value], Some(&entry.key)));
        }
        true
    }
}

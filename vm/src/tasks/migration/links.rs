//! Pairs the nodes of two bases, by following the same names in both from the built-ins and the module variables.
//!
//! Positions, such as those of array elements, are followed only in values that unchanged code has created. A statement
//! is unchanged if its text is, and so are the statements that declare the variables it uses.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use super::bodies::key;
use super::functions::changed_packages;
use super::matching::Declarations;
use super::plan::Link;
use super::script::Unit;
use crate::tasks::inspect::module_of;
use js::bytecode::standard::Statement;
use js::data::value::HeapId;
use js::image::{Class, HeapNode, Intrinsic, Slot};

/// The new position of old statements, and whether they are equivalent.
type Statements = BTreeMap<u32, (u32, bool)>;

type VariableKey<'a> = (&'a str, String);

fn variable_key<'a>(unit: Unit<'a>, index: u32) -> VariableKey<'a> {
    let file = unit
        .standard
        .variables
        .get(index as usize)
        .map_or(0, |variable| variable.file);
    (
        unit.file_key(file),
        unit.code.variable_name(index).to_string(),
    )
}

/// Returns for each old statement whether it is unchanged.
fn unchanged_statements(old: Unit<'_>, new: Unit<'_>, paired: &Statements) -> Vec<bool> {
    fn identity<'a>(
        unit: Unit<'a>,
        statement: &Statement,
    ) -> (&'a str, u64, BTreeSet<VariableKey<'a>>) {
        let uses = statement
            .uses
            .iter()
            .map(|variable| variable_key(unit, *variable));
        (
            unit.file_key(statement.file),
            statement.digest,
            uses.collect(),
        )
    }
    let news: BTreeSet<_> = new
        .standard
        .statements
        .iter()
        .map(|statement| identity(new, statement))
        .collect();
    let (olds, packages) = (&old.standard.statements, changed_packages(old, new));
    let mut is_unchanged: Vec<bool> = (0_u32..)
        .zip(olds)
        .map(|(at, statement)| {
            old.is_step_runtime(statement.span.start)
                || matches!(paired.get(&at), Some((_, true)))
                || news.contains(&identity(old, statement))
                    && !packages.contains(module_of(old.file_key(statement.file)))
        })
        .collect();
    let mut users = BTreeMap::<u32, Vec<usize>>::new();
    for (at, statement) in olds.iter().enumerate() {
        statement
            .uses
            .iter()
            .for_each(|variable| users.entry(*variable).or_default().push(at));
    }
    let mut open: Vec<usize> = (0..olds.len()).filter(|at| !is_unchanged[*at]).collect();
    while let Some(changed) = open.pop() {
        let affected = olds[changed]
            .declares
            .iter()
            .filter_map(|variable| users.get(variable));
        open.extend(
            affected
                .flatten()
                .filter(|at| !old.is_step_runtime(olds[**at].span.start))
                .filter(|at| std::mem::take(&mut is_unchanged[**at])),
        );
    }
    is_unchanged
}

/// Returns the counterpart of each old node. `roots` are the worker's function or class in both programs.
pub(super) fn plan(
    old: Unit<'_>,
    new: Unit<'_>,
    declarations: &Declarations<'_>,
    roots: Option<(HeapId, HeapId)>,
) -> Vec<Link> {
    let statements = declarations.statements();
    let is_unchanged = unchanged_statements(old, new, &statements);
    let origins = old
        .base
        .origins
        .iter()
        .map(|origin| origin.statement.checked_sub(1));
    let mut is_kept: Vec<bool> = origins
        .map(|statement| statement.is_none_or(|at| is_unchanged.get(at as usize) == Some(&true)))
        .collect();
    for (statement, _) in old
        .standard
        .statements
        .iter()
        .zip(&is_unchanged)
        .filter(|(_, is_unchanged)| !**is_unchanged)
    {
        let nodes = statement
            .declares
            .iter()
            .filter_map(|variable| old.base.variables.get(*variable as usize)?.reference());
        nodes.for_each(|id| {
            is_kept
                .get_mut(id.index() as usize)
                .into_iter()
                .for_each(|is_kept| *is_kept = false);
        });
    }
    let mut linker = Linker {
        old,
        new,
        is_kept,
        statements,
        links: vec![Link::Missing; old.base.nodes.len()],
        taken: BTreeSet::new(),
        open: VecDeque::new(),
        postponed: VecDeque::new(),
    };
    Intrinsic::ALL
        .iter()
        .for_each(|intrinsic| linker.link(intrinsic.id(), intrinsic.id()));
    for (at, slot) in (0..).zip(&old.base.variables) {
        let other = declarations
            .variable(at)
            .and_then(|at| new.base.variables.get(at as usize)?.reference());
        if let Some((from, to)) = slot.reference().zip(other) {
            linker.link(from, to);
        }
    }
    roots
        .into_iter()
        .for_each(|(from, to)| linker.link(from, to));
    loop {
        while let Some((from, to)) = linker.open.pop_front() {
            linker.expand(from, to);
        }
        match linker.postponed.pop_front() {
            Some((from, to)) => linker.link(from, to),
            None => return linker.links,
        }
    }
}

struct Linker<'a> {
    old: Unit<'a>,
    new: Unit<'a>,
    /// For each old node, whether unchanged code has created it.
    is_kept: Vec<bool>,
    statements: Statements,
    links: Vec<Link>,
    taken: BTreeSet<u32>,
    /// The pairs whose references have not been followed.
    open: VecDeque<(HeapId, HeapId)>,
    /// The pairs that different statements have created. After `const CURRENT = A` becomes `const CURRENT = B`, a
    /// reference to `A` must still find `A`, so these are tried last.
    postponed: VecDeque<(HeapId, HeapId)>,
}

impl Linker<'_> {
    fn link(&mut self, from: HeapId, to: HeapId) {
        let Some((before, after)) = self.old.node(from).zip(self.new.node(to)) else {
            return;
        };
        let is_alike = before.class == after.class
            && from.is_marked() == to.is_marked()
            && (before.class != Class::Symbol || before.word == after.word);
        let at = from.index() as usize;
        if is_alike && self.links[at] == Link::Missing && self.taken.insert(to.index()) {
            self.links[at] = match self.is_kept.get(at) {
                Some(true) => Link::Kept(to),
                _ => Link::Renewed(to),
            };
            self.open.push_back((from, to));
        }
    }

    /// Returns whether two nodes were created by statements that declare the same variables.
    fn have_same_origin(&self, from: HeapId, to: HeapId) -> bool {
        fn origin(unit: Unit<'_>, id: HeapId) -> Option<(&str, Option<VariableKey<'_>>)> {
            let at = unit
                .base
                .origins
                .get(id.index() as usize)?
                .statement
                .checked_sub(1)?;
            let statement = unit.standard.statements.get(at as usize)?;
            let first = statement
                .declares
                .first()
                .filter(|_| statement.declares.len() == 1);
            Some((
                unit.file_key(statement.file),
                first.map(|variable| variable_key(unit, *variable)),
            ))
        }
        origin(self.old, from) == origin(self.new, to) || self.equivalence(from, to).is_some()
    }

    /// Returns whether the statements that have created two nodes are equivalent, or `None` if they are no pair.
    fn equivalence(&self, from: HeapId, to: HeapId) -> Option<bool> {
        let position = |unit: Unit<'_>, id: HeapId| {
            unit.base
                .origins
                .get(id.index() as usize)?
                .statement
                .checked_sub(1)
        };
        let (paired, is_equivalent) = *self.statements.get(&position(self.old, from)?)?;
        (position(self.new, to)? == paired).then_some(is_equivalent)
    }

    fn follow(&mut self, from: &Slot, to: &Slot) {
        let Some((from, to)) = from.reference().zip(to.reference()) else {
            return;
        };
        match self.links.get(from.index() as usize) {
            Some(Link::Missing) if self.have_same_origin(from, to) => self.link(from, to),
            Some(Link::Missing) => self.postponed.push_back((from, to)),
            _ => {}
        }
    }

    /// Returns a key as the new base has it.
    fn key(&self, key: &Slot) -> Option<Slot> {
        let linked = |id: &HeapId| self.links.get(id.index() as usize)?.target();
        match key {
            Slot::Symbol(id) => linked(id).map(Slot::Symbol),
            Slot::Node(id) => linked(id).map(Slot::Node),
            other => Some(other.clone()),
        }
    }

    fn expand(&mut self, from: HeapId, to: HeapId) {
        let Some((before, after)) = self.old.node(from).zip(self.new.node(to)) else {
            return;
        };
        for entry in before.properties.iter() {
            if let Some(other) = self
                .key(&entry.key)
                .and_then(|key| after.properties.get(&key))
            {
                self.follow(&entry.value, &other.value);
            }
        }
        if let Some((from, to)) = before
            .prototype
            .zip(after.prototype)
            .filter(|(from, to)| self.have_same_origin(*from, *to))
        {
            self.link(from, to);
        }
        let is_kept = matches!(self.links[from.index() as usize], Link::Kept(_));
        match before.class {
            Class::Closure => self.expand_captures(before, after),
            Class::Variable | Class::Accessor | Class::Symbol => self.expand_slots(before, after),
            _ if is_kept && before.slots.len() == after.slots.len() => {
                self.expand_slots(before, after);
            }
            _ => {}
        }
        let Some((before, after)) = before.entries().zip(after.entries()) else {
            return;
        };
        if is_kept && before.len() == after.len() {
            for (entry, other) in before.iter().zip(after.iter()) {
                self.follow_position(&entry.key, &other.key);
            }
        }
        for entry in before.iter() {
            if let Some(other) = self.key(&entry.key).and_then(|key| after.get(&key)) {
                self.follow(&entry.value, other);
            }
        }
    }

    /// Follows a position. Changed code may have filled an unchanged collection, so the element must be unchanged too.
    fn follow_position(&mut self, from: &Slot, to: &Slot) {
        let digest = |unit: Unit<'_>, id: HeapId| {
            let origin = unit.base.origins.get(id.index() as usize)?;
            Some(
                unit.standard
                    .statements
                    .get(origin.statement.checked_sub(1)? as usize)?
                    .digest,
            )
        };
        if let Some((old, new)) = from.reference().zip(to.reference())
            && self.is_kept.get(old.index() as usize) == Some(&true)
            && (digest(self.old, old) == digest(self.new, new)
                || self.equivalence(old, new) == Some(true))
        {
            self.link(old, new);
        }
    }

    fn expand_slots(&mut self, before: &HeapNode, after: &HeapNode) {
        for (from, to) in before.slots.iter().zip(after.slots.iter()) {
            match before.class {
                Class::Array => self.follow_position(from, to),
                _ => self.follow(from, to),
            }
        }
    }

    fn expand_captures(&mut self, before: &HeapNode, after: &HeapNode) {
        let names = |unit: Unit<'_>, closure: &HeapNode| -> Vec<String> {
            let captures = unit
                .function(closure.word)
                .into_iter()
                .flat_map(|(_, details)| &details.captures);
            captures.map(|name| key(unit.code, *name)).collect()
        };
        let (olds, news) = (names(self.old, before), names(self.new, after));
        for (at, name) in olds.iter().enumerate() {
            let nth = olds[..at].iter().filter(|other| *other == name).count();
            if let Some((other, _)) = news
                .iter()
                .enumerate()
                .filter(|(_, other)| *other == name)
                .nth(nth)
            {
                self.follow(before.slot(at), after.slot(other));
            }
        }
    }
}

//! Names the value that takes most of a run's state, for the error that reports the limit.

use std::collections::{BTreeMap, BTreeSet};

use super::names::{captures, variables};
use crate::program::Program;
use js::bytecode::Code;
use js::bytecode::standard::FileOrigin;
use js::data::FunctionIndex;
use js::data::value::HeapId;
use js::image::layout::coroutine;
use js::image::{Class, HeapNode, Image, Slot};

/// The number of names in a path.
const NAMES_MAX: usize = 4;
/// The length up to which a key is shown.
const KEY_UNITS_MAX: usize = 40;

/// A value, in a tree that reaches each node by its shortest path from a variable.
struct Item {
    parent: Option<usize>,
    name: Option<String>,
    node: Option<HeapId>,
    /// Its size, and at last that of its descendants too.
    bytes: u64,
}

struct Survey<'a> {
    code: &'a Code,
    image: &'a Image,
    items: Vec<Item>,
    seen: BTreeSet<u32>,
    /// The part of each entry of the image's pool that has been counted.
    strings: BTreeMap<u64, u64>,
    /// The number of items whose references have been followed.
    followed: usize,
}

/// Returns whether a variable is one that the compiler has added.
fn is_hidden(name: &str) -> bool {
    name.starts_with('(')
}

impl<'a> Survey<'a> {
    fn node(&self, id: HeapId) -> Option<&'a HeapNode> {
        self.image.node(self.code.shared_base(), id)
    }

    fn add(&mut self, parent: Option<usize>, name: impl FnOnce() -> Option<String>, slot: &Slot) {
        let (node, bytes) = match (slot.reference(), slot.as_text()) {
            (Some(id), _) if self.seen.insert(id.index()) => {
                let shared = self.code.shared_base().nodes.get(id.index() as usize);
                let own = self
                    .node(id)
                    .filter(|node| shared.is_none_or(|it| !std::ptr::eq(it, *node)));
                let Some(own) = own else { return };
                (Some(id), own.stored_bytes())
            }
            (_, Some(text)) if let Some(key) = text.pool_key() => {
                let counted = self.strings.entry(key).or_default();
                let size = text.byte_size() as u64;
                (
                    None,
                    size.saturating_sub(std::mem::replace(counted, size.max(*counted))),
                )
            }
            _ => return,
        };
        self.items.push(Item {
            parent,
            name: name(),
            node,
            bytes,
        });
    }

    /// Returns the function of a suspended call, if it is in the script's own files.
    fn function_of(&self, call: &HeapNode) -> Option<FunctionIndex> {
        let closure = self.node(call.slot(coroutine::FUNCTION).as_node()?)?;
        let function = FunctionIndex(closure.word);
        (self.code.details(function)?.origin == FileOrigin::Script).then_some(function)
    }

    /// Returns the file and line at which a call of the script waits.
    fn place_of(&self, program: &Program, call: HeapId) -> Option<String> {
        let call = self.node(call)?;
        let offset = self.code.offset_of(self.function_of(call)?, call.word)?;
        let (source, position) = program.sources().locate(offset)?;
        Some(format!("{}:{}", source.name, position.line))
    }

    fn add_variables(&mut self, call: &'a HeapNode) -> Option<()> {
        let details = self.code.details(self.function_of(call)?)?;
        for variable in details
            .variables
            .iter()
            .filter(|it| (it.start..it.end).contains(&call.word))
        {
            let name = self.code.keys.get(variable.name as usize);
            let slot = call.slot(coroutine::REGISTERS + usize::from(variable.slot));
            if let Some(name) = name.map(ToString::to_string).filter(|it| !is_hidden(it)) {
                self.add(None, || Some(name), slot);
            }
        }
        Some(())
    }

    fn follow(&mut self) {
        while let Some(item) = self.items.get(self.followed) {
            let (parent, node) = (Some(self.followed), item.node.and_then(|id| self.node(id)));
            self.followed += 1;
            let Some(node) = node else { continue };
            for entry in node.properties.iter() {
                let key = entry
                    .key
                    .as_text()
                    .filter(|key| (1..=KEY_UNITS_MAX).contains(&key.len()));
                self.add(parent, || key.map(ToString::to_string), &entry.value);
            }
            if node.class == Class::Closure {
                captures(self.code, node)
                    .filter(|(name, _)| !is_hidden(name))
                    .for_each(|(name, slot)| self.add(parent, || Some(name), slot));
            }
            node.visit_slots(true, &mut |slot| self.add(parent, || None, slot));
        }
    }
}

/// Describes the largest value. `instance` is that of a class, `calls` are suspended, and `roots` reach all the rest.
pub(super) fn describe(
    (program, image): (&Program, &Image),
    instance: Option<HeapId>,
    calls: &[HeapId],
    roots: impl Iterator<Item = HeapId>,
) -> Option<String> {
    let code = program.code();
    let mut survey = Survey {
        code,
        image,
        items: Vec::new(),
        seen: BTreeSet::new(),
        strings: BTreeMap::new(),
        followed: 0,
    };
    survey.add(None, || Some("this".to_owned()), &instance.into());
    for call in calls {
        survey
            .node(*call)
            .and_then(|call| survey.add_variables(call));
    }
    for (_, name, slot) in variables(code) {
        let value = slot
            .reference()
            .and_then(|id| survey.node(id))
            .map(|it| it.slot(0));
        value
            .into_iter()
            .for_each(|value| survey.add(None, || Some(name.clone()), value));
    }
    survey.follow();
    let named_count = survey.items.len();
    roots.for_each(|root| survey.add(None, || None, &root.into()));
    survey.follow();

    let path = largest_path(&mut survey.items);
    // The names on a path from another root are those of the runtime's code.
    if *path.first()? >= named_count {
        let place = (calls.iter()).find_map(|call| survey.place_of(program, *call))?;
        return Some(format!(
            "the largest value is in no variable of the script, but in a package or an unfinished `Promise.all`; the run waits at {place}"
        ));
    }
    let named: Vec<_> = (path.iter().map(|at| &survey.items[*at]))
        .filter_map(|it| Some((it.name.as_deref()?, it.bytes)))
        .take(NAMES_MAX)
        .collect();
    let (names, bytes) = (Vec::from_iter(named.iter().map(|it| it.0)), named.last()?.1);
    Some(format!(
        "the largest value is `{}`, with about {bytes} bytes",
        names.join(".")
    ))
}

/// Adds up the sizes, and returns the largest item with the descendants that have more than half of its size.
fn largest_path(items: &mut [Item]) -> Vec<usize> {
    let mut largest_child = BTreeMap::<Option<usize>, usize>::new();
    for at in (0..items.len()).rev() {
        let Item { parent, bytes, .. } = items[at];
        parent
            .into_iter()
            .for_each(|parent| items[parent].bytes += bytes);
        let known = largest_child.entry(parent).or_insert(at);
        if bytes >= items[*known].bytes {
            *known = at;
        }
    }
    let first = largest_child.get(&None).copied();
    let half = first.map_or(0, |first| items[first].bytes / 2);
    std::iter::successors(first, |at| largest_child.get(&Some(*at)).copied())
        .take_while(|at| items[*at].bytes > half)
        .collect()
}

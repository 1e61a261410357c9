//! Makes the tables of a migrated actor what its new code declares.
//!
//! The options of a table are known only once its field has been initialized, so they come from a new instance of the class.

use std::collections::BTreeSet;

use js::data::value::{HeapId, Value};
use js::error::Trap;
use js::image::{Class, Entries, HeapNode, Image, Intrinsic, Payload, Slot};
use js::machine::Machine;

use super::handle::{self, Table};
use super::layout::{Layout, own_key};
use super::port::{Conversion, Rows};
use super::row::{Change, Entry};
use super::scans::Span;
use super::session::Open;
use super::values;

/// The most bytes of rows that become a `Map`, which is half of what an actor can hold.
const MAP_BYTES_MAX: u64 = 8 << 20;

pub(crate) type Code<'a> = &'a mut dyn for<'p> FnMut(&mut Machine<'p>, HeapId) -> Result<(), Trap>;

/// A function that converts a row. It gets the row and a version.
pub(crate) struct Converter<'a> {
    /// Runs code on the heap of the instance, and passes it a copy of the function there.
    pub(crate) run: &'a dyn Fn(HeapId, Code<'_>) -> Result<(), String>,
    pub(crate) function: HeapId,
}

/// A table as a class declares it.
pub(crate) struct Declared<'a> {
    pub(crate) layout: Layout,
    pub(crate) prototype: Option<HeapId>,
    pub(crate) migrate: Option<Converter<'a>>,
    pub(crate) revert: Option<Converter<'a>>,
}

impl Converter<'_> {
    fn takes_version(&self) -> Result<bool, String> {
        let mut count = None;
        (self.run)(self.function, &mut |machine, function| {
            count = machine.get(function, "length")?.as_number();
            Ok(())
        })?;
        Ok(count > Some(1.0))
    }

    fn convert(&self, entry: &Entry, version: u32) -> Result<js::data::Data, String> {
        let mut converted = js::data::Data::Undefined;
        (self.run)(self.function, &mut |machine, function| {
            let arguments = [
                values::thaw(machine, &entry.row)?,
                Value::number(version.into()),
            ];
            let result = machine.call(&Value::Node(function), &arguments)?;
            converted = values::copy(machine, &result)?;
            Ok(())
        })?;
        Ok(converted)
    }
}

/// One field of an instance, whose heap the machine has.
pub(crate) struct Redeclaration<'a, 'p> {
    pub(crate) machine: &'a mut Machine<'p>,
    pub(crate) image: &'a Image,
    pub(crate) rows: &'a dyn Rows,
    pub(crate) instance: HeapId,
    pub(crate) key: Slot,
    pub(crate) name: String,
}

impl<'p> Redeclaration<'_, 'p> {
    fn explain<T>(&mut self, result: Result<T, Trap>) -> Result<T, String> {
        result.map_err(|trap| self.machine.script_error(trap).message)
    }

    fn assign(&mut self, value: HeapId) {
        let instance = self.machine.node_mut(self.instance);
        if let Some(field) = instance.properties.value_mut(&self.key) {
            *field = Slot::Node(value);
        }
    }

    /// Returns whether anything but the field refers to an object, or to one inside it.
    fn is_shared(&self, object: HeapId) -> bool {
        let first_own = self.machine.heap.nodes.base().nodes.len() as u32;
        let (mut inside, mut open) = (BTreeSet::new(), vec![object]);
        while let Some(id) = open.pop() {
            if id.index() >= first_own && inside.insert(id.index()) {
                self.machine
                    .node(id)
                    .for_each_reference(|next| open.push(next));
            }
        }
        let overlay = self
            .image
            .overlay()
            .iter()
            .map(|(index, node)| (*index, &**node));
        let mut references = 0;
        for (index, node) in (first_own..).zip(self.image.nodes()).chain(overlay) {
            if !inside.contains(&index) {
                node.for_each_reference(|id| {
                    references += usize::from(inside.contains(&id.index()));
                });
            }
        }
        references > 1
    }

    /// Replaces a `Map` with a table whose rows have the first version.
    pub(crate) fn map_to_table(
        &mut self,
        map: HeapId,
        declared: &Declared<'_>,
    ) -> Result<HeapId, String> {
        if self.is_shared(map) {
            return Err("other data refers to the `Map` or to its values, and would no longer change with them".to_owned());
        }
        let layout = Layout::plain();
        let entries = self
            .machine
            .node(map)
            .entries()
            .into_iter()
            .flat_map(Entries::iter);
        let entries = Vec::from_iter(
            entries.map(|it| [&it.key, &it.value].map(|slot| self.machine.load(slot))),
        );
        let mut changes = Vec::new();
        for [key, value] in entries {
            let key = self.machine.freeze_tagged(&key);
            let key = self.explain(key)?;
            let value = values::copy(self.machine, &value);
            let at = |reason: String| format!("at the key {}: {reason}", key.to_plain().to_json());
            let value = self.explain(value).map_err(at)?;
            if super::keys::elements(&key).is_some() {
                return Err(at(
                    "a `Map` compares arrays by identity, and a table by content".to_owned(),
                ));
            }
            let own = own_key(&key).map_err(|it| at(it.to_string()))?;
            let row = layout.row(&own, &value).map_err(|it| at(it.to_string()))?;
            changes.push(Change {
                key: own.into(),
                old: None,
                new: Some(row),
            });
        }
        let handle = handle::create(self.machine, declared.prototype, &layout);
        let handle = self.explain(handle)?;
        self.fill(handle, &layout, changes);
        self.assign(handle);
        Ok(handle)
    }

    /// Makes a handle that of a new table with these rows.
    fn fill(&mut self, handle: HeapId, layout: &Layout, changes: Vec<Change>) {
        let (node, mut table) = (self.machine.node_mut(handle), Table::empty(layout));
        table.store(node);
        for change in changes {
            table.count(&change);
            handle::log(node, &change);
        }
        table.store_totals(node);
    }

    fn all_entries(&self, handle: HeapId) -> Result<Vec<Entry>, String> {
        let mut open = Open::of(self.machine.node(handle)).ok_or("its handle is damaged")?;
        let (mut span, mut entries) = (Span::all_rows(), Vec::new());
        while let page = open.scan(self.rows, &span, usize::MAX)?
            && let Some(last) = page.last()
        {
            span.pass(&last.key);
            entries.extend(page);
        }
        Ok(entries)
    }

    pub(crate) fn table_to_map(&mut self, handle: HeapId) -> Result<(), String> {
        let table = Table::of(self.machine.node(handle)).unwrap_or_default();
        if table.bytes > MAP_BYTES_MAX {
            return Err(format!(
                "its {} MiB do not fit into a `Map`",
                table.bytes >> 20
            ));
        }
        if table.layout.version > 1 {
            return Err("its rows have a later `version` than a `Map` can declare".to_owned());
        }
        let mut entries = Entries::default();
        for entry in self.all_entries(handle)? {
            let key = entry.own_key();
            if super::keys::elements(&key).is_some() {
                return Err(
                    "a `Map` compares arrays by identity, and a table by content".to_owned(),
                );
            }
            let pair = self
                .machine
                .thaw(&key)
                .and_then(|key| Ok((key, values::thaw(self.machine, &entry.row)?)));
            let (key, value) = self.explain(pair)?;
            entries.insert(key.into(), value.into());
        }
        let map = HeapNode::new(Class::Map, Some(Intrinsic::MapPrototype.id()));
        let map = self
            .machine
            .allocate(map.with_payload(Payload::Entries(Box::new(entries))));
        let map = self.explain(map)?;
        self.assign(map);
        Ok(())
    }

    /// Gives a table the declared layout. `former` is its declaration in the code that the instance leaves.
    pub(crate) fn convert(
        &mut self,
        handle: HeapId,
        declared: &Declared<'_>,
        former: Option<&Declared<'_>>,
    ) -> Result<(), String> {
        let node = self.machine.node(handle);
        let source = Table::of(node).unwrap_or_default();
        let layout = &declared.layout.replacing(&source.layout);
        if source.layout.is_like(layout) {
            return Ok(());
        }
        let converter = converter(&source.layout, declared, former);
        let keeps_rows = matches!(converter, Ok(None)) && source.layout.indexes == layout.indexes;
        let convert = |entry: &Entry| {
            let at = |reason: String| format!("at the key {}: {reason}", entry.own_key().to_json());
            let value = match converter.as_ref().map_err(String::clone)? {
                Some((function, version)) => function.convert(entry, *version),
                None => entry.row.value(),
            };
            let row = layout
                .row(&entry.key, &value.map_err(at)?)
                .map_err(|it| at(it.to_string()))?;
            Ok(Change {
                key: entry.key.clone(),
                old: None,
                new: Some(row),
            })
        };
        match (source.stored, node.bytes()) {
            _ if keeps_rows => {}
            (None, _) => {
                let changes = self
                    .all_entries(handle)?
                    .iter()
                    .map(convert)
                    .collect::<Result<_, _>>()?;
                self.fill(handle, layout, changes);
            }
            (_, Some(_)) => {
                return Err("it has changes that a running method may still undo".to_owned());
            }
            (_, None) => {
                let conversion = Conversion {
                    field: &self.name,
                    source: &source,
                    layout,
                    convert: &convert,
                };
                self.rows
                    .convert(&conversion)?
                    .store(self.machine.node_mut(handle));
            }
        }
        let result = handle::set_layout(self.machine, handle, layout);
        self.explain(result)
    }
}

/// Returns the function that converts the rows, with the version that it gets.
fn converter<'d, 'a>(
    stored: &Layout,
    declared: &'d Declared<'a>,
    former: Option<&'d Declared<'a>>,
) -> Result<Option<(&'d Converter<'a>, u32)>, String> {
    let (from, to) = (stored.version, declared.layout.version);
    if from < to
        && let Some(migrate) = &declared.migrate
    {
        let is_for_others = from + 1 < to || stored.migrate == declared.layout.migrate;
        if is_for_others && !migrate.takes_version()? {
            return Err(format!(
                "its `migrate` was not written for rows of version {from}; write `(row, from) => …`, and handle `from === {from}`"
            ));
        }
        return Ok(Some((migrate, from)));
    }
    match former.and_then(|it| it.revert.as_ref()) {
        _ if from <= to => Ok(None),
        Some(revert) if to + 1 == from || revert.takes_version()? => Ok(Some((revert, to))),
        None if stored.migrate.is_empty() && to + 1 == from => Ok(None),
        _ => Err(format!(
            "its rows have version {from}; first deploy that version with the option `revert: (row, to) => …`, which returns \
             a row of version {to}"
        )),
    }
}

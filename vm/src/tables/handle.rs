//! Reads and writes the node that stands for a table in the heap.

use js::data::value::HeapId;
use js::error::Trap;
use js::image::layout::{symbol, table};
use js::image::{Attributes, Class, Flags, HeapNode, Key, Payload, Slot};
use js::machine::Machine;
use serde::{Deserialize, Serialize};

use super::layout::Layout;
use super::row::{Change, Row};

/// The property of the tables' prototype that holds the prototype of their indexes.
const INDEX_PROTOTYPE: &str = "#index";

/// The name of a table's rows in the store. `clear` and a conversion give a table another.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct TableId(pub u128);

impl TableId {
    /// Derives an id from values that no other table has.
    #[must_use]
    pub fn derive(origin: &impl Serialize) -> TableId {
        let hash = blake3::hash(&postcard::to_allocvec(origin).unwrap_or_default());
        TableId(u128::from_be_bytes(std::array::from_fn(|at| {
            hash.as_bytes()[at]
        })))
    }
}

/// The rows of a table after a number of commits.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Version {
    /// The table.
    pub table: TableId,
    /// The number of commits.
    pub number: u64,
}

/// The state of a table in one heap.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Table {
    /// The stored rows, unless it has none yet.
    pub stored: Option<Version>,
    /// A hash of all its changes. A number of JavaScript can hold it.
    pub digest: u64,
    /// The number of rows.
    pub size: u64,
    /// Their bytes.
    pub bytes: u64,
    /// The bytes of the largest row that it has had.
    pub largest: u64,
    /// Its indexes, and the version of its rows.
    pub layout: Layout,
}

impl Table {
    /// Returns a table without rows.
    #[must_use]
    pub fn empty(layout: &Layout) -> Table {
        Table {
            layout: layout.clone(),
            ..Table::default()
        }
    }

    /// Returns `None` if the node is no table.
    pub(crate) fn of(node: &HeapNode) -> Option<Table> {
        if node.class != Class::Table {
            return None;
        }
        let id = node.slot(table::ID).as_text();
        let id = id.and_then(|it| u128::from_str_radix(it.as_ascii()?, 16).ok());
        Some(Table {
            stored: id.map(|id| Version {
                table: TableId(id),
                number: number(node, table::VERSION),
            }),
            digest: number(node, table::DIGEST),
            size: number(node, table::SIZE),
            bytes: number(node, table::BYTES),
            largest: number(node, table::LARGEST),
            layout: Layout::parse(node.slot(table::LAYOUT).as_text()?)?,
        })
    }

    /// Adds a change to the totals and the digest.
    pub fn count(&mut self, change: &Change) {
        let size = |row: &Option<Row>| row.as_ref().map_or(0, Row::size);
        self.size = (self.size + u64::from(change.new.is_some()))
            .saturating_sub(change.old.is_some().into());
        self.bytes = (self.bytes + size(&change.new)).saturating_sub(size(&change.old));
        self.largest = self.largest.max(size(&change.new));
        let mut hasher = blake3::Hasher::new();
        hasher
            .update(&self.digest.to_le_bytes())
            .update(&change.key);
        hasher.update(change.new.as_ref().map_or(&[], |it| &it.0));
        let hash = hasher.finalize();
        self.digest = u64::from_le_bytes(std::array::from_fn(|at| hash.as_bytes()[at])) >> 11;
    }

    /// Returns the number of rows that one scan may return, however large they are.
    #[must_use]
    pub fn page_rows(&self) -> usize {
        const PAGE_BYTES: u64 = 4 << 20;
        (PAGE_BYTES / self.largest.max(1)).clamp(1, 256) as usize
    }

    pub(super) fn store_totals(&self, node: &mut HeapNode) {
        node.set_slot(table::SIZE, self.size as f64);
        node.set_slot(table::BYTES, self.bytes as f64);
        node.set_slot(table::LARGEST, self.largest as f64);
        node.set_slot(table::DIGEST, self.digest as f64);
    }

    /// Makes a node this table, without logged changes.
    pub(super) fn store(&self, node: &mut HeapNode) {
        self.store_totals(node);
        let id = self.stored.map(|it| format!("{:032x}", it.table.0));
        node.set_slot(
            table::ID,
            id.map_or(Slot::Undefined, |it| it.as_str().into()),
        );
        node.set_slot(
            table::VERSION,
            self.stored.map_or(0.0, |it| it.number as f64),
        );
        node.payload = Payload::None;
    }
}

pub(super) fn number(node: &HeapNode, slot: usize) -> u64 {
    node.slot(slot).as_number().unwrap_or_default() as u64
}

/// Returns the changes that the store does not have yet, oldest first.
pub(super) fn logged(node: &HeapNode) -> Vec<Change> {
    let bytes = node
        .bytes()
        .map_or_else(Vec::new, |it| it.to_vec(0..it.len()));
    let mut rest = &bytes[..];
    let changes = std::iter::from_fn(|| {
        let change;
        (change, rest) = postcard::take_from_bytes(rest).ok()?;
        Some(change)
    });
    changes.collect()
}

pub(super) fn log(node: &mut HeapNode, change: &Change) {
    let bytes = postcard::to_allocvec(change).unwrap_or_default();
    match node.bytes_mut() {
        Some(log) => log.append(bytes),
        None => node.payload = Payload::Bytes(Box::new(bytes.into())),
    }
}

/// Gives a table a layout, and a property for each of its indexes.
pub(super) fn set_layout(
    machine: &mut Machine<'_>,
    handle: HeapId,
    layout: &Layout,
) -> Result<(), Trap> {
    let prototype = machine.get(handle, INDEX_PROTOTYPE)?.as_node();
    let mut properties = js::image::Table::new();
    for name in layout.index_names() {
        let mut index = HeapNode::new(Class::Object, prototype).with_flag(Flags::NOT_EXTENSIBLE);
        for (key, value) in [("table", Slot::Node(handle)), ("name", name.into())] {
            index
                .properties
                .insert(Key::from(key).slot(), value, Attributes::NONE);
        }
        let index = Slot::Node(machine.allocate(index)?);
        properties.insert(Key::from(name).slot(), index, Attributes::NONE);
    }
    let node = machine.node_mut(handle);
    node.properties = properties;
    node.set_slot(table::LAYOUT, layout.json.as_str());
    Ok(())
}

/// Creates an empty table.
pub(super) fn create(
    machine: &mut Machine<'_>,
    prototype: Option<HeapId>,
    layout: &Layout,
) -> Result<HeapId, Trap> {
    // `table[key] = row` must fail, instead of storing the row in the heap.
    let mut node = HeapNode::new(Class::Table, prototype).with_flag(Flags::NOT_EXTENSIBLE);
    Table::default().store(&mut node);
    let handle = machine.allocate(node)?;
    set_layout(machine, handle, layout).map(|()| handle)
}

/// A field of an instance that holds an object.
pub(crate) struct Field<'a> {
    pub(crate) key: &'a Slot,
    pub(crate) id: HeapId,
    pub(crate) node: &'a HeapNode,
    private_name: Option<&'a HeapNode>,
}

impl Field<'_> {
    /// Returns its name. That of a private field begins with `#`.
    pub(crate) fn name(&self) -> String {
        let text = match self.private_name {
            Some(name) => name.slot(symbol::DESCRIPTION).as_text().cloned(),
            None => Key::of_entry(self.key).to_text(),
        };
        text.map(|it| it.to_string_lossy()).unwrap_or_default()
    }
}

/// Iterates over the fields of an instance that hold objects of a class.
pub(crate) fn fields<'a>(
    nodes: impl Fn(HeapId) -> Option<&'a HeapNode>,
    instance: HeapId,
    class: Class,
) -> impl Iterator<Item = Field<'a>> {
    let entries = nodes(instance)
        .into_iter()
        .flat_map(|it| it.properties.iter());
    entries.filter_map(move |entry| {
        let id = entry.value.as_node()?;
        Some(Field {
            node: nodes(id).filter(|it| it.class == class)?,
            private_name: entry.key.reference().and_then(&nodes),
            key: &entry.key,
            id,
        })
    })
}

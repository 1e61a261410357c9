//! The keys of tables. Everything that belongs to one table has its prefix, so it can be removed as one range.

use transport::Address;
use vm::tables::TableId;

use super::{CONVERTING, Key, TABLE, TABLE_LIST};

/// These follow the keys of the rows, which begin with the number of an index.
const RECORD: u8 = 0xf0;
const UNDO: u8 = 0xf1;

/// The length of a table's prefix.
pub(crate) const PREFIX_BYTES: usize = 1 + size_of::<TableId>();

/// The key of something within a table.
pub(crate) fn within(table: TableId, key: &[u8]) -> Vec<u8> {
    Key::new(TABLE).bytes(&table.0.to_be_bytes()).bytes(key).0
}

pub(crate) fn record(table: TableId) -> Vec<u8> {
    within(table, &[RECORD])
}

/// The key, within its table, of a part of what undoes the commit that has led to a version.
pub(crate) fn undo(version: u64, part: u32) -> Vec<u8> {
    Key::new(UNDO).number(version).short(part).0
}

/// The key of a table in the list of its instance.
pub(crate) fn listed(slot: u64, table: TableId) -> Vec<u8> {
    Key(list(slot)).bytes(&table.0.to_be_bytes()).0
}

pub(crate) fn list(slot: u64) -> Vec<u8> {
    Key::new(TABLE_LIST).number(slot).0
}

/// The key of an actor that waits for a conversion. For a bare name, the prefix of all such instances.
pub(crate) fn converting(address: &Address) -> Vec<u8> {
    Key::new(CONVERTING).address(address).0
}

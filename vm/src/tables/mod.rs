//! The tables of actors: ordered maps whose rows are in the store instead of the heap.
//!
//! The heap has only a [handle](handle). A write is first logged in that handle, so whatever undoes a turn undoes the write. At
//! the end of the turn, the host takes the log as a [`Commit`]. A host that does not, such as a fork, leaves it in the heap.
//! Reads go through the port [`Rows`], which answers for the version that the handle names.
//! `docs/decisions/0156-tables.md` has the reasons.

mod conversion;
mod cursor;
pub(crate) mod handle;
mod keys;
mod layout;
mod operations;
mod port;
mod row;
mod scans;
mod session;
mod values;

pub(crate) use conversion::{Code, Converter, Declared, Redeclaration};
pub use cursor::{Cursor, Selection};
pub use handle::{Table, TableId, Version};
pub use layout::Layout;
pub(crate) use operations::{Access, OPERATION_PREFIX};
pub use port::{Commit, Conversion, NoRows, Rows};
pub use row::{Change, Entry, Row};
pub use scans::{Gaps, Span, scan_with_changes};
pub(crate) use session::Session;

/// The most bytes of rows in one table, without the copies in its indexes.
pub const TABLE_BYTES_MAX: u64 = 10 << 30;

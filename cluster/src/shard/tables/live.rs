//! [`LiveRows`]: the port through which the turns of a shard read the latest rows.

use std::cell::RefCell;
use std::collections::BTreeMap;

use vm::tables::{Commit, Entry, Gaps, Row, Rows, Span, TableId, Version};

use crate::keys::{self, QueryError};
use crate::shard::{Records, Shard, ShardError};
use crate::store::StateRead;
use crate::tables::{self, ForeignRows};

/// The number of tables whose state is remembered.
const KNOWN_MAX: usize = 1024;

/// A table as the store has it.
struct Known {
    version: u64,
    gaps: Gaps,
}

/// The in-memory state of the tables of a shard. None of it affects a result.
#[derive(Default)]
pub(crate) struct Tables {
    /// False if no instance has ever listed a table, which saves a read whenever one starts or is removed.
    pub(super) may_exist: bool,
    known: RefCell<BTreeMap<TableId, Known>>,
    /// The first failure of the store during a read. It must stop the shard, since other replicas have read the rows.
    failure: RefCell<Option<QueryError>>,
    foreign: Option<ForeignRows>,
}

impl Tables {
    pub(crate) fn load(store: &dyn StateRead) -> Result<Tables, ShardError> {
        let first = store.scan(&[keys::TABLE_LIST], Some(&[keys::TABLE_LIST + 1]), 1)?;
        Ok(Tables {
            may_exist: !first.is_empty(),
            ..Tables::default()
        })
    }

    /// Fails if a read of rows has met a failure of the store.
    #[inline]
    pub(crate) fn check(&self) -> Result<(), ShardError> {
        self.failure
            .take()
            .map_or(Ok(()), |error| Err(error.into()))
    }

    pub(super) fn note_commit<'a>(
        &mut self,
        version: Version,
        filled: impl Iterator<Item = &'a [u8]>,
    ) {
        if let Some(known) = self.known.get_mut().get_mut(&version.table) {
            known.version = version.number;
            filled.for_each(|key| known.gaps.fill(key));
        }
    }

    pub(super) fn forget(&mut self, table: TableId) {
        self.known.get_mut().remove(&table);
    }
}

#[derive(Clone, Copy)]
pub(crate) struct LiveRows<'a> {
    pub(super) store: &'a dyn StateRead,
    tables: &'a Tables,
}

impl Records {
    #[inline]
    pub(crate) fn rows(&self) -> LiveRows<'_> {
        LiveRows {
            store: &*self.store,
            tables: &self.tables,
        }
    }
}

impl Shard {
    /// Returns the port for a query on the present state of an instance.
    pub fn rows(&self) -> impl Rows {
        self.workers.routing.records.rows()
    }

    /// Lets a sandbox read the tables of instances that it has copied. Their changes stay in their heaps. A replica must never
    /// call this.
    pub fn read_foreign_rows(&mut self, rows: Option<ForeignRows>) {
        self.workers.routing.records.tables.foreign = rows;
    }
}

impl LiveRows<'_> {
    pub(super) fn checked<T>(&self, result: Result<T, QueryError>) -> Result<T, String> {
        result.map_err(|error| {
            let reason = error.to_string();
            self.tables.failure.borrow_mut().get_or_insert(error);
            reason
        })
    }

    fn latest(&self, table: TableId) -> Result<Option<u64>, String> {
        let mut known = self.tables.known.borrow_mut();
        if let Some(known) = known.get(&table) {
            return Ok(Some(known.version));
        }
        let version = self
            .checked(tables::record(self.store, table))?
            .map(|it| it.version);
        if let Some(version) = version {
            if known.len() >= KNOWN_MAX {
                known.pop_first();
            }
            known.insert(
                table,
                Known {
                    version,
                    gaps: Gaps::default(),
                },
            );
        }
        Ok(version)
    }

    /// Returns the port that has a version, unless this one does.
    pub(super) fn elsewhere(&self, version: Version) -> Result<Option<&dyn Rows>, String> {
        match (self.latest(version.table)?, &self.tables.foreign) {
            (Some(latest), _) if latest == version.number => Ok(None),
            (Some(_), _) => Err("the table has changed since this state of the actor".to_owned()),
            (None, Some(foreign)) => Ok(Some(&**foreign)),
            (None, None) => {
                Err("a recording does not contain them, or they have been removed".to_owned())
            }
        }
    }
}

impl Rows for LiveRows<'_> {
    fn get(&self, version: Version, key: &[u8]) -> Result<Option<Row>, String> {
        if let Some(foreign) = self.elsewhere(version)? {
            return foreign.get(version, key);
        }
        let value = self.store.get(&keys::tables::within(version.table, key));
        Ok(self.checked(value.map_err(QueryError::from))?.map(Row))
    }

    fn scan(&self, version: Version, span: &Span, limit: usize) -> Result<Vec<Entry>, String> {
        if let Some(foreign) = self.elsewhere(version)? {
            return foreign.scan(version, span, limit);
        }
        let scan = |span: &Span| tables::scan(self.store, version.table, span, limit);
        self.checked(
            match self.tables.known.borrow_mut().get_mut(&version.table) {
                Some(known) => known.gaps.scan(span, scan),
                None => scan(span),
            },
        )
    }

    fn accepts(&self, commit: &Commit) -> Result<bool, String> {
        let Version { table, number } = commit.version;
        if commit.is_first {
            return Ok(self.latest(table)?.is_none());
        }
        Ok(self
            .elsewhere(Version {
                table,
                number: number - 1,
            })?
            .is_none())
    }
}

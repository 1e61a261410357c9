//! The operations on which `vm/runtime/api/tables.ts` builds tables. Its `natives.d.ts` describes each of them.

use js::codes;
use js::data::value::{HeapId, Value};
use js::error::Trap;
use js::image::layout::table;
use js::image::{Class, Slot};
use js::machine::Machine;
use js::machine::standard::Completion;

use super::TABLE_BYTES_MAX;
use super::handle::{self, Table};
use super::layout::{Layout, Refusal, own_key};
use super::port::Rows;
use super::row::{Change, Row};
use super::scans::Span;
use super::session::{Open, Session};
use super::values::{self, unreadable};

/// The beginning of the name of each operation.
pub(crate) const OPERATION_PREFIX: &str = "table.";

/// The cost of reaching the store. It is the same for a cached row, because replicas must count alike.
const LOOKUP_INSTRUCTIONS: u64 = 1000;
/// A lookup can wait for the disk, so it also counts as a search. That limits a long job to 15,000 of them.
const LOOKUP_STEPS: usize = 32_000;

fn pay_for_lookup(machine: &mut Machine<'_>) -> Result<(), Trap> {
    machine.spend(LOOKUP_INSTRUCTIONS)?;
    machine.spend_on_scan(LOOKUP_STEPS)
}

/// The permissions of the running code for tables.
#[derive(Clone, Copy)]
pub(crate) enum Access {
    /// A getter, a query or a predicate only reads them.
    Read,
    /// A method writes those in the fields of its instance.
    Write(HeapId),
    /// The constructor of an actor also creates them.
    Create,
    /// The migration of an actor creates and fills new ones. A rollback could not undo its changes to stored rows.
    Migrate,
}

fn misuse(machine: &mut Machine<'_>, message: &str) -> Trap {
    machine.coded_error(codes::BAD_TABLE, message)
}

fn key_of<'p>(machine: &mut Machine<'p>, key: &Value<'p>) -> Result<Vec<u8>, Trap> {
    let key = machine.freeze_tagged(key)?;
    own_key(&key).map_err(|it| it.throw(machine))
}

/// One operation on one table. Script code can run while a value is copied, so the session is borrowed only afterwards.
struct Operation<'a, 'p> {
    machine: &'a mut Machine<'p>,
    session: &'a std::cell::RefCell<Session>,
    rows: &'a dyn Rows,
    access: Access,
    handle: HeapId,
}

impl Session {
    /// Runs the operation whose name follows [`OPERATION_PREFIX`].
    pub(crate) fn run<'p>(
        session: &std::cell::RefCell<Session>,
        machine: &mut Machine<'p>,
        rows: &dyn Rows,
        access: Access,
        name: &str,
        arguments: &[Value<'p>],
    ) -> Completion<'p> {
        let [first, second, third, fourth] =
            [0, 1, 2, 3].map(|at| arguments.get(at).copied().unwrap_or(Value::Undefined));
        if name == "create" {
            return create(machine, rows, access, [first, second, third, fourth]);
        }
        let Some(handle) = machine.node_of(&first, Class::Table) else {
            return Err(misuse(
                machine,
                "the method of a table was called on another value",
            ));
        };
        let mut it = Operation {
            machine,
            session,
            rows,
            access,
            handle,
        };
        match name {
            "size" => Ok(it.machine.load(it.machine.node(handle).slot(table::SIZE))),
            "digest" => Ok(it.machine.load(it.machine.node(handle).slot(table::DIGEST))),
            "has" => Ok(it.row(&second)?.is_some().into()),
            "get" => it
                .row(&second)?
                .map_or(Ok(Value::Undefined), |row| values::frozen(it.machine, &row)),
            "copy" => it
                .row(&second)?
                .map_or(Ok(Value::Undefined), |row| values::thaw(it.machine, &row)),
            "holds" => it.holds(&second, &third).map(Value::from),
            "set" => it.set(&second, &third).map(|()| first),
            "delete" => it.delete(&second).map(Value::from),
            "clear" => it.clear().map(|()| Value::Undefined),
            "toJSON" => Err(misuse(
                it.machine,
                "a table cannot be sent or turned into JSON; read its rows with `range`",
            )),
            "range" => it.range(&second, &third),
            _ => it.page(&second, &third),
        }
    }
}

fn create<'p>(
    machine: &mut Machine<'p>,
    rows: &dyn Rows,
    access: Access,
    [prototype, layout, migrate, revert]: [Value<'p>; 4],
) -> Completion<'p> {
    if !machine.semantics.has_tables() {
        return Err(misuse(machine, "tables need all nodes to run this release"));
    }
    let (Access::Create | Access::Migrate, Some(layout)) =
        (access, layout.as_text().and_then(Layout::parse))
    else {
        let message =
            "`table()` must initialize a field of an actor; to empty a table, call its `clear()`";
        return Err(misuse(machine, message));
    };
    let handle = handle::create(machine, prototype.as_node(), &layout)?;
    if rows.keeps_functions() {
        machine.node_mut(handle).set_slot(table::MIGRATE, migrate);
        machine.node_mut(handle).set_slot(table::REVERT, revert);
    }
    Ok(Value::Node(handle))
}

impl<'p> Operation<'_, 'p> {
    fn with_open<T>(&self, read: impl FnOnce(&mut Open) -> T) -> Result<T, Trap> {
        self.session
            .borrow_mut()
            .open(self.machine, self.handle)
            .map(read)
    }

    fn lookup(&mut self, key: &[u8]) -> Result<Option<Row>, Trap> {
        pay_for_lookup(self.machine)?;
        self.with_open(|it| it.get(self.rows, key))?
            .map_err(unreadable)
    }

    fn row(&mut self, key: &Value<'p>) -> Result<Option<Row>, Trap> {
        let key = key_of(self.machine, key)?;
        self.lookup(&key)
    }

    fn check_access(&mut self) -> Result<(), Trap> {
        let is_field = |instance| {
            let mut fields =
                handle::fields(|id| Some(self.machine.node(id)), instance, Class::Table);
            fields.any(|it| it.id == self.handle)
        };
        let message = match self.access {
            Access::Read => "a getter, a query or a predicate cannot change a table",
            Access::Write(instance) if !is_field(instance) => {
                "a table must be a field of the actor itself; for several groups of rows, use one table with keys such as \
                 `[group, id]`"
            }
            Access::Migrate if self.with_open(|it| it.table.stored.is_some())? => {
                "the `migrate` of an actor cannot change stored rows; give the table its own `version` and `migrate`"
            }
            _ => return Ok(()),
        };
        Err(misuse(self.machine, message))
    }

    /// Returns the change that would store a value.
    fn change(&mut self, key: &Value<'p>, value: &Value<'p>) -> Result<Change, Trap> {
        let key = key_of(self.machine, key)?;
        let value = values::copy(self.machine, value)?;
        let row = self.with_open(|it| it.table.layout.row(&key, &value))?;
        let row = row.map_err(|it| it.throw(self.machine))?;
        values::spend_on(self.machine, &row)?;
        Ok(Change {
            old: self.lookup(&key)?,
            new: Some(row),
            key: key.into(),
        })
    }

    fn holds(&mut self, key: &Value<'p>, value: &Value<'p>) -> Result<bool, Trap> {
        self.change(key, value).map(|it| it.old == it.new)
    }

    fn write(&mut self, change: Change) -> Result<(), Trap> {
        if change.old == change.new {
            return Ok(());
        }
        let [old, new] = [&change.old, &change.new].map(|row| row.as_ref().map_or(0, Row::size));
        let (bytes, indexes) =
            self.with_open(|it| (it.table.bytes, it.table.layout.indexes.len() as u64))?;
        if new > old && bytes + new - old > TABLE_BYTES_MAX {
            let message = "a table has at most 10 GiB of rows; delete some, or divide them among several actors";
            return Err(Refusal::TooLarge(message.to_owned()).throw(self.machine));
        }
        self.machine
            .charge((old + new * (1 + indexes)) as usize + change.key.len())?;
        let mut session = self.session.borrow_mut();
        let open = session.open(self.machine, self.handle)?;
        open.write(self.machine.node_mut(self.handle), change);
        Ok(())
    }

    fn set(&mut self, key: &Value<'p>, value: &Value<'p>) -> Result<(), Trap> {
        self.check_access()?;
        let change = self.change(key, value)?;
        self.write(change)?;
        values::freeze(self.machine, value)
    }

    fn delete(&mut self, key: &Value<'p>) -> Result<bool, Trap> {
        self.check_access()?;
        let key = key_of(self.machine, key)?;
        let old = self.lookup(&key)?;
        let has_row = old.is_some();
        self.write(Change {
            key: key.into(),
            old,
            new: None,
        })?;
        Ok(has_row)
    }

    /// Leaves the stored rows behind. The change of nothing makes the host notice that.
    fn clear(&mut self) -> Result<(), Trap> {
        self.check_access()?;
        let before = self.with_open(|it| it.table.clone())?;
        if before.size == 0 {
            return Ok(());
        }
        pay_for_lookup(self.machine)?;
        let empty = Table {
            digest: before.digest,
            ..Table::empty(&before.layout)
        };
        empty.store(self.machine.node_mut(self.handle));
        let mut session = self.session.borrow_mut();
        session.close(self.handle);
        let nothing = Change {
            key: bytes::Bytes::new(),
            old: None,
            new: None,
        };
        let open = session.open(self.machine, self.handle)?;
        open.write(self.machine.node_mut(self.handle), nothing);
        Ok(())
    }

    /// Returns the bounds of the keys that begin with the value of an option, or of all keys.
    fn bounds(&mut self, index: Option<&str>, prefix: &Value<'p>) -> Result<[Vec<u8>; 2], Trap> {
        let prefix = (!prefix.is_undefined())
            .then(|| self.machine.freeze_tagged(prefix))
            .transpose()?;
        let bounds = self.with_open(|it| it.table.layout.bounds(index, prefix.as_ref()))?;
        bounds.map_err(|message| misuse(self.machine, &message))
    }

    fn span(&mut self, index: Option<&str>, options: &Value<'p>) -> Result<Span, Trap> {
        let [mut from, mut until] = self.bounds(index, &Value::Undefined)?;
        for name in ["from", "after", "to", "before"] {
            let prefix = self.machine.get_of(options, name)?;
            if prefix.is_undefined() {
                continue;
            }
            let [first, above] = self.bounds(index, &prefix)?;
            match name {
                "from" => from = from.max(first),
                "after" => from = from.max(above),
                "to" => until = until.min(above),
                _ => until = until.min(first),
            }
        }
        let is_reversed = js::machine::is_truthy(&self.machine.get_of(options, "reverse")?);
        Ok(Span {
            from,
            until,
            is_reversed,
        })
    }

    fn range(&mut self, index: &Value<'p>, options: &Value<'p>) -> Completion<'p> {
        let index = index.as_text().map(|it| it.to_string_lossy());
        let mut span = self.span(index.as_deref(), options)?;
        let limit = self.machine.get_of(options, "limit")?.as_number();
        let limit = limit.map_or(usize::MAX, |it| it as usize);
        let page_rows = self.with_open(|it| it.table.page_rows())?;
        let mut found = Vec::new();
        while found.len() < limit {
            pay_for_lookup(self.machine)?;
            let count = page_rows.min(limit - found.len());
            let page = self
                .with_open(|it| it.scan(self.rows, &span, count))?
                .map_err(unreadable)?;
            for entry in &page {
                found.push(Slot::from(values::frozen(self.machine, &entry.row)?));
            }
            let Some(last) = page.get(count - 1) else {
                break;
            };
            span.pass(&last.key);
        }
        self.machine.array_of(found).map(Value::Node)
    }

    fn page(&mut self, after: &Value<'p>, limit: &Value<'p>) -> Completion<'p> {
        /// An iterator keeps its page in the heap.
        const PAGE_BYTES: u64 = 128 << 10;
        let mut span = Span::all_rows();
        if !after.is_undefined() {
            span.pass(&key_of(self.machine, after)?);
        }
        pay_for_lookup(self.machine)?;
        let limit = limit.as_number().unwrap_or(1.0) as u64;
        let page = self.with_open(|it| {
            let count = limit.min(PAGE_BYTES / it.table.largest.max(1)).max(1);
            it.scan(self.rows, &span, count as usize)
        });
        let mut found = Vec::new();
        for entry in page?.map_err(unreadable)? {
            let key = self.machine.thaw(&entry.own_key())?;
            values::freeze(self.machine, &key)?;
            found.extend([
                Slot::from(key),
                values::frozen(self.machine, &entry.row)?.into(),
            ]);
        }
        self.machine.array_of(found).map(Value::Node)
    }
}

//! Keeps the tables of an actor in its fields, and passes their changes to the host.

use crate::protocol::{End, Note};
use crate::tables::handle::fields;
use crate::tables::{Access, Layout, Table, TableId};
use crate::tasks::turn::TaskHost;
use crate::tasks::turn::methods::may_undo_changes;
use js::codes;
use js::data::value::HeapId;
use js::error::Trap;
use js::image::{Class, Slot};
use js::machine::Machine;

/// Returns the fields of a new instance that hold tables, before it inherits those of a failed run.
pub(in crate::tasks::turn) fn declared_tables(
    machine: &Machine<'_>,
    instance: HeapId,
) -> Vec<(String, Slot, Layout)> {
    let tables = fields(|id| Some(machine.node(id)), instance, Class::Table);
    tables
        .filter_map(|it| Some((it.name(), it.key.clone(), Table::of(it.node)?.layout)))
        .collect()
}

/// Fails if an inherited value is not the table that the class declares. Only a deploy converts tables.
pub(in crate::tasks::turn) fn check_inherited_tables(
    machine: &Machine<'_>,
    instance: HeapId,
    declared: &[(String, Slot, Layout)],
) -> Result<(), Trap> {
    for (name, key, layout) in declared {
        let value = machine
            .node(instance)
            .properties
            .get(key)
            .and_then(|it| it.value.as_node());
        let inherited = value.and_then(|id| Table::of(machine.node(id)));
        if inherited.is_none_or(|it| !it.layout.is_like(layout)) {
            let message = format!(
                "the table `{name}` is declared with other options than in the failed run; restart the actor with the earlier \
                 ones, and then deploy these"
            );
            return Err(Trap::fatal(codes::NOT_RESTORED, message));
        }
    }
    Ok(())
}

impl TaskHost<'_> {
    pub(in crate::tasks::turn) fn table_access(&self) -> Access {
        let is_new_actor = self.setting.tasks.is_none()
            && self.setting.definition.task_kind().has_lasting_fields();
        match self.instance_for_script() {
            None => Access::Read,
            Some(_) if is_new_actor => Access::Create,
            Some(instance) => Access::Write(instance),
        }
    }

    /// Fails if the turn has assigned to a field that held a table, which would lose all its rows.
    fn check_table_fields(&self, machine: &Machine<'_>) -> Result<(), Trap> {
        let Some(stored) = self.setting.tasks.filter(|it| it.kind.has_lasting_fields()) else {
            return Ok(());
        };
        let instance = machine.node(stored.root);
        if stored
            .node(stored.root)
            .is_some_and(|it| std::ptr::eq(it, instance))
        {
            return Ok(());
        }
        for field in fields(|id| stored.node(id), stored.root, Class::Table) {
            if instance
                .properties
                .get(field.key)
                .and_then(|it| it.value.as_node())
                != Some(field.id)
            {
                let name = field.name();
                let message = format!(
                    "the field `{name}` holds a table, and cannot be replaced; to empty it, call `clear()`"
                );
                return Err(Trap::fatal(codes::BAD_TABLE, message));
            }
        }
        Ok(())
    }

    /// Adds the changes of the tables to the notes of the turn. Those that a method may still undo stay in the heap.
    pub(in crate::tasks::turn) fn commit_tables(
        &self,
        machine: &mut Machine<'_>,
        end: &End,
    ) -> Result<(), Trap> {
        if *end == End::Waiting {
            self.check_table_fields(machine)?;
        }
        let (mut session, mut changes) = (self.tables.borrow_mut(), self.changes.borrow_mut());
        let may_have_log = !session.is_unused() || changes.has_finished_handler;
        if !may_have_log
            || changes
                .table
                .handlers
                .iter()
                .any(|it| may_undo_changes(machine, it.scope))
        {
            return Ok(());
        }
        let (core, context) = (self.setting.core, self.setting.context);
        let origin = || TableId::derive(&(core.identity.run, core.step, context.seed));
        let commits = session.commit(machine, changes.root, context.rows, origin)?;
        changes
            .notes
            .extend(commits.into_iter().map(|it| Note::Rows(Box::new(it))));
        Ok(())
    }
}

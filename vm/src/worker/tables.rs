//! The tables of an actor between its turns: reads them for tools, and adapts them to a new program.

use js::data::Data;
use js::data::value::HeapId;
use js::error::Trap;
use js::image::layout::table;
use js::image::{Class, HeapNode};
use js::limits::Limits;
use js::machine::Machine;
use js::machine::host::PureHost;

use super::Worker;
use crate::program::Program;
use crate::protocol::{Input, Outcome, TurnContext};
use crate::tables::handle::{self, Field};
use crate::tables::{
    Code, Commit, Converter, Cursor, Declared, Entry, NoRows, Redeclaration, Row, Rows, Selection,
    Session, Span, Table, TableId, Version,
};
use crate::tasks::Tasks;

/// The port of an instance that is constructed only to read its declarations.
struct Declaring;

impl Rows for Declaring {
    fn get(&self, version: Version, key: &[u8]) -> Result<Option<Row>, String> {
        NoRows.get(version, key)
    }

    fn scan(&self, version: Version, span: &Span, limit: usize) -> Result<Vec<Entry>, String> {
        NoRows.scan(version, span, limit)
    }

    fn accepts(&self, _: &Commit) -> Result<bool, String> {
        Ok(false)
    }

    fn keeps_functions(&self) -> bool {
        true
    }
}

fn fields(tasks: &Tasks, class: Class) -> impl Iterator<Item = Field<'_>> {
    handle::fields(|id| tasks.node(id), tasks.root, class)
}

fn field<'a>(tasks: &'a Tasks, class: Class, name: &str) -> Option<Field<'a>> {
    fields(tasks, class).find(|it| it.name() == name)
}

/// Runs code without effects on a heap.
fn with_machine<T>(
    program: &Program,
    tasks: &Tasks,
    context: &TurnContext<'_>,
    run: impl for<'p> FnOnce(&mut Machine<'p>) -> T,
) -> T {
    let (code, host, memory) = (
        program.code(),
        PureHost(context.semantics),
        program.pool.take(),
    );
    let result = {
        let mut machine = Machine::with(
            code.built_ins(),
            code,
            &host,
            context.limits,
            &memory,
            context.semantics,
        );
        machine.load_image(&tasks.image);
        run(&mut machine)
    };
    program.pool.give_back(memory);
    result
}

/// Changes the fields of an actor that hold tables or maps, and returns its next heap.
fn edit_fields(
    program: &Program,
    tasks: &Tasks,
    context: &TurnContext<'_>,
    mut edit: impl FnMut(&mut Redeclaration<'_, '_>, HeapId) -> Result<(), String>,
    finish: impl FnOnce(&mut Machine<'_>) -> Result<(), Trap>,
) -> Result<Box<Tasks>, String> {
    // The size of the heap bounds this work.
    let limits = Limits {
        turn_instructions: u64::MAX / 2,
        turn_allocated_bytes: u64::MAX / 2,
        ..context.limits.clone()
    };
    let mut edited = tasks.clone();
    edited.image = with_machine(
        program,
        tasks,
        &context.with_limits(Some(&limits)),
        |machine| {
            for field in fields(tasks, Class::Table).chain(fields(tasks, Class::Map)) {
                let mut redeclaration = Redeclaration {
                    machine,
                    image: &tasks.image,
                    rows: context.rows,
                    instance: tasks.root,
                    key: field.key.clone(),
                    name: field.name(),
                };
                let result = edit(&mut redeclaration, field.id);
                result.map_err(|reason| {
                    format!("the table `{}` cannot be converted: {reason}", field.name())
                })?;
            }
            finish(machine).map_err(|trap| machine.script_error(trap).message)?;
            let table = edited.table.as_mut().map(std::sync::Arc::make_mut);
            let mut roots = table.map(|it| it.roots()).unwrap_or_default();
            roots.push(&mut edited.root);
            Ok::<_, String>(std::mem::take(&mut machine.heap.nodes).commit(&mut roots, u64::MAX))
        },
    )?;
    let edited = edited.collected();
    if edited.image.stored_bytes() > context.limits.state_bytes.max(tasks.image.stored_bytes()) {
        return Err("its table does not fit into a `Map`".to_owned());
    }
    Ok(Box::new(edited))
}

/// Constructs the class that a program has for a worker, without any effect.
fn construct(
    worker: &Worker,
    program: &Program,
    context: &TurnContext<'_>,
) -> Result<Box<Tasks>, String> {
    let side = (
        program,
        program
            .worker(worker.name())
            .ok_or("the worker is missing")?,
    );
    let input = Input::Start {
        config: Data::Undefined,
        outbox: None,
    };
    let declaring = TurnContext {
        rows: &Declaring,
        ..*context
    };
    let (mut core, mut tasks) = (worker.core.clone(), None);
    let turn = crate::tasks::turn::run_tasks(
        side,
        &mut core,
        &mut tasks,
        input,
        &declaring,
        Default::default(),
    );
    match turn.outcome {
        Outcome::Failed { error } | Outcome::Trapped { error } => Err(format!(
            "a new instance, which declares the tables, fails: {}",
            error.message
        )),
        _ => tasks.ok_or_else(|| "a new instance has no fields".to_owned()),
    }
}

/// The declarations of an actor's tables in one program.
struct Declarations<'a> {
    program: &'a Program,
    /// A new instance, which has them.
    sample: Box<Tasks>,
    /// The real instance, on which their functions run.
    tasks: &'a Tasks,
    context: &'a TurnContext<'a>,
    instructions: std::cell::Cell<u64>,
}

impl Declarations<'_> {
    /// Copies a function of the sample, so that its `this` and the variables of modules are those of the real instance.
    fn copy(&self, machine: &mut Machine<'_>, id: HeapId, depth: usize) -> Option<HeapId> {
        const DEPTH_MAX: usize = 8;
        if id == self.sample.root {
            return Some(self.tasks.root);
        }
        if (id.index() as usize) < self.sample.base.nodes.len() {
            return Some(id);
        }
        let is_code = |it: &&HeapNode| {
            matches!(it.class, Class::Closure | Class::Variable) && depth < DEPTH_MAX
        };
        let mut node = self.sample.node(id).filter(is_code)?.clone();
        let mut is_whole = true;
        node.relocate(|part| {
            let copy = self.copy(machine, part, depth + 1);
            is_whole &= copy.is_some();
            copy.unwrap_or(part)
        });
        is_whole.then(|| machine.heap.nodes.add(node, id.is_marked()))
    }

    fn run(&self, function: HeapId, code: Code<'_>) -> Result<(), String> {
        with_machine(self.program, self.tasks, self.context, |machine| {
            let function = self.copy(machine, function, 0);
            let function = function.ok_or(
                "`migrate` and `revert` cannot use an object that a constructor has created",
            )?;
            let result = code(machine, function);
            self.instructions.update(|it| it + machine.cost());
            result.map_err(|trap| {
                let error = machine.script_error(trap);
                let place = error
                    .stack
                    .first()
                    .map(|it| format!(" at {}:{}", it.file, it.line));
                format!("{}{}", error.message, place.unwrap_or_default())
            })
        })
    }

    fn of_field<'r>(
        &self,
        name: &str,
        run: &'r dyn Fn(HeapId, Code<'_>) -> Result<(), String>,
    ) -> Option<Declared<'r>> {
        let node = field(&self.sample, Class::Table, name)?.node;
        let converter = |slot| {
            Some(Converter {
                function: node.slot(slot).as_node()?,
                run,
            })
        };
        Some(Declared {
            layout: Table::of(node)?.layout,
            prototype: node.prototype,
            migrate: converter(table::MIGRATE),
            revert: converter(table::REVERT),
        })
    }
}

/// Adapts one field to its declaration in the `new` class. Returns a line for the history if it has become a table.
fn redeclare(
    field: &mut Redeclaration<'_, '_>,
    value: HeapId,
    new: &Declarations<'_>,
    old: Option<&Declarations<'_>>,
) -> Result<Option<String>, String> {
    let run_new = |function, code: Code<'_>| new.run(function, code);
    let run_old = |function, code: Code<'_>| old.map_or(Ok(()), |it| it.run(function, code));
    let (name, table) = (field.name.clone(), Table::of(field.machine.node(value)));
    // The field may have had another name.
    let former = old.and_then(|old| {
        let same = fields(old.tasks, Class::Table).filter(|it| Table::of(it.node) == table);
        let former_name = same.map(|it| it.name()).max_by_key(|it| *it == name)?;
        old.of_field(&former_name, &run_old)
    });
    match new.of_field(&name, &run_new) {
        Some(declared) if table.is_some() => field
            .convert(value, &declared, former.as_ref())
            .map(|()| None),
        Some(declared) => {
            let handle = field.map_to_table(value, &declared)?;
            field.convert(handle, &declared, None)?;
            Ok(Some(format!(
                "`{name}` is now a table, which is ordered by key"
            )))
        }
        None => unpack(field, value, &new.sample).map(|()| None),
    }
}

/// Turns a table into a `Map` if the sample has one in its field.
fn unpack(it: &mut Redeclaration<'_, '_>, value: HeapId, sample: &Tasks) -> Result<(), String> {
    if it.machine.node(value).class == Class::Table && field(sample, Class::Map, &it.name).is_some()
    {
        it.table_to_map(value)?;
    }
    Ok(())
}

/// The result of [`Worker::redeclare_tables`].
#[derive(Debug, Default)]
pub struct Redeclared {
    /// The changes that the host must store with the run.
    pub commits: Vec<Commit>,
    /// The lines for the history.
    pub notes: Vec<String>,
    /// The instructions that were executed.
    pub instructions: u64,
}

impl Worker {
    /// Returns the tables in the fields of the instance, with their names.
    pub fn tables(&self) -> Vec<(String, Table)> {
        let tables = self.tasks.iter().flat_map(|it| fields(it, Class::Table));
        tables
            .filter_map(|it| Some((it.name(), Table::of(it.node)?)))
            .collect()
    }

    /// Returns all tables in the heap, including those that a rollback has set aside. Returns `None` without a heap.
    pub fn held_tables(&self) -> Option<Vec<Table>> {
        Some(
            self.tasks
                .as_ref()?
                .image
                .nodes()
                .filter_map(Table::of)
                .collect(),
        )
    }

    /// Returns a cursor for the table in a field, unless it has never had a row.
    pub fn cursor_of_table(
        &self,
        name: &str,
        selection: &Selection,
    ) -> Result<Option<Cursor>, String> {
        selection.cursor(self.table_node(name)?)
    }

    pub(super) fn table_node(&self, name: &str) -> Result<&HeapNode, String> {
        let Some(field) = self
            .tasks
            .as_deref()
            .and_then(|it| field(it, Class::Table, name))
        else {
            let names = Vec::from_iter(
                self.tables()
                    .into_iter()
                    .map(|(name, _)| format!("`{name}`")),
            );
            let known = if names.is_empty() {
                "none".to_owned()
            } else {
                names.join(", ")
            };
            return Err(format!("it has no table `{name}`; its tables are: {known}"));
        };
        Ok(field.node)
    }

    /// Returns the run in which the tables that `new` declares as maps are maps, unless there are none. It must come before the
    /// migration, because `new` may lack the class of tables.
    ///
    /// # Errors
    /// The reason why the run cannot move.
    pub fn with_maps_of(
        &self,
        new: &Program,
        old: &Program,
        context: &TurnContext<'_>,
    ) -> Result<Option<Worker>, String> {
        let has_tables = |it: &&Tasks| fields(it, Class::Table).next().is_some();
        let Some(tasks) = self.tasks.as_deref().filter(has_tables) else {
            return Ok(None);
        };
        let sample = construct(self, new, context)?;
        if !fields(tasks, Class::Table).any(|it| field(&sample, Class::Map, &it.name()).is_some()) {
            return Ok(None);
        }
        let tasks = edit_fields(
            old,
            tasks,
            context,
            |it, value| unpack(it, value, &sample),
            |_| Ok(()),
        )?;
        Ok(Some(Worker {
            tasks: Some(tasks),
            ..self.clone()
        }))
    }

    /// Gives the tables of a run that has just migrated to `new` the form that it declares. `before` is the run in `old`.
    ///
    /// # Errors
    /// The reason why the run cannot move, or cannot move yet.
    pub fn redeclare_tables(
        &mut self,
        new: &Program,
        before: &Worker,
        old: &Program,
        context: &TurnContext<'_>,
    ) -> Result<Redeclared, String> {
        let is_actor = |it: &&Tasks| it.kind.has_lasting_fields() && context.semantics.has_tables();
        let Some(tasks) = self.tasks.as_deref().filter(is_actor) else {
            return Ok(Redeclared::default());
        };
        let has_tables = fields(tasks, Class::Table).next().is_some();
        if !has_tables && fields(tasks, Class::Map).next().is_none() {
            return Ok(Redeclared::default());
        }
        let declarations = |program, sample, tasks| Declarations {
            program,
            sample,
            tasks,
            context,
            instructions: 0.into(),
        };
        let present = match construct(self, new, context) {
            Ok(sample) if has_tables || fields(&sample, Class::Table).next().is_some() => {
                declarations(new, sample, tasks)
            }
            Err(reason) if has_tables => return Err(reason),
            _ => return Ok(Redeclared::default()),
        };
        let former = before.tasks.as_deref().filter(|_| has_tables);
        let former = former.and_then(|tasks| {
            Some(declarations(
                old,
                construct(before, old, context).ok()?,
                tasks,
            ))
        });
        let origin = || {
            TableId::derive(&(
                self.core.identity.run,
                self.core.step,
                context.seed,
                new.hash().0,
            ))
        };
        let mut done = Redeclared::default();
        let edit = |field: &mut Redeclaration<'_, '_>, value| {
            redeclare(field, value, &present, former.as_ref()).map(|note| done.notes.extend(note))
        };
        let commit = |machine: &mut Machine<'_>| {
            done.commits = Session::default().commit(machine, tasks.root, context.rows, origin)?;
            done.instructions = machine.cost();
            Ok(())
        };
        let edited = edit_fields(new, tasks, context, edit, commit)?;
        done.instructions += former
            .iter()
            .chain([&present])
            .map(|it| it.instructions.get())
            .sum::<u64>();
        self.tasks = Some(edited);
        Ok(done)
    }
}

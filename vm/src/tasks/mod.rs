//! Async and class workers: their state between turns, their scheduler and their migration.
//!
//! The state is a heap and the scheduler's [`Table`]. This module and `trees` never import each other; what they share
//! is in `protocol`.

mod backoffs;
pub(crate) mod carried;
pub(crate) mod inspect;
mod invariants;
mod largest;
pub(crate) mod migration;
pub(crate) mod names;
mod status;
pub(crate) mod table;
pub(crate) mod turn;

use std::sync::Arc;

use crate::commands::instruction::Instruction;
use crate::program::WorkerDefinition;
use js::data::value::HeapId;
use js::data::{Capture, Data};
use js::image::{Base, HeapNode, Image, Slot, view};

pub(crate) use status::describe_reason;
pub(crate) use table::Table;

static EMPTY_TABLE: std::sync::LazyLock<Table> = std::sync::LazyLock::new(Table::default);

/// How a worker accepts messages. It follows from the worker's definition, so it is not stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    Function,
    Class {
        has_concurrent_handlers: bool,
        is_workflow: bool,
    },
}

impl Kind {
    /// Returns whether the state is the fields of an object that outlives its handlers. Otherwise it follows from the
    /// run's inputs, and a replay can compute it.
    pub(crate) fn has_lasting_fields(self) -> bool {
        matches!(
            self,
            Kind::Class {
                is_workflow: false,
                ..
            }
        )
    }
}

impl Tasks {
    /// Iterates over the running handlers of messages, which the `run` of a workflow is not.
    pub(crate) fn message_handlers(&self) -> impl Iterator<Item = &table::Handler> {
        let is_workflow = !self.kind.has_lasting_fields();
        let handlers = self.table().handlers.iter();
        handlers.filter(move |handler| !is_workflow || handler.name != turn::RUN)
    }
}

#[derive(Clone)]
pub(crate) struct Tasks {
    pub(crate) base: Arc<Base>,
    pub(crate) kind: Kind,
    pub(crate) image: Image,
    /// The promise of the worker's function, or the instance of its class.
    pub(crate) root: HeapId,
    /// `None` if it is empty, as in an idle class.
    pub(crate) table: Option<Arc<Table>>,
}

impl PartialEq for Tasks {
    fn eq(&self, other: &Tasks) -> bool {
        (&self.image, self.root, &self.table) == (&other.image, other.root, &other.table)
    }
}

/// Omits the base, which belongs to the program.
impl std::fmt::Debug for Tasks {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter
            .debug_struct("Tasks")
            .field("root", &self.root)
            .field("table", &self.table)
            .field("image", &self.image)
            .finish_non_exhaustive()
    }
}

impl Tasks {
    pub(crate) fn table(&self) -> &Table {
        self.table.as_deref().unwrap_or_else(|| &EMPTY_TABLE)
    }

    pub(crate) fn node(&self, id: HeapId) -> Option<&HeapNode> {
        self.image.node(&self.base, id)
    }

    /// Returns the value of a slot that may hold a shared variable.
    pub(crate) fn value_of<'a>(&'a self, slot: &'a Slot) -> &'a Slot {
        match slot {
            Slot::Variable(id) => self.node(*id).map_or(slot, |variable| variable.slot(0)),
            value => value,
        }
    }

    /// Forgets the unhandled errors of an idle actor, which can quote its messages. Only a running method, or the end of a
    /// workflow, would report them.
    pub(crate) fn forget_rejections(&mut self) {
        if self.kind.has_lasting_fields()
            && let Some(table) = self.table.as_mut().filter(|it| it.handlers.is_empty())
        {
            Arc::make_mut(table).rejected.clear();
        }
    }

    /// Returns a copy without unreachable nodes.
    pub(crate) fn collected(&self) -> Tasks {
        let mut tasks = self.clone();
        let mut roots = tasks
            .table
            .as_mut()
            .map(|table| Arc::make_mut(table).roots())
            .unwrap_or_default();
        roots.push(&mut tasks.root);
        tasks.image.collect(&self.base, &mut roots);
        tasks
    }

    /// Copies a value to data; see [`view`].
    pub(crate) fn view(&self, value: &Slot) -> Data {
        view(&|id| self.node(id), value)
    }

    /// Iterates over the names and objects of the states. The instance of a class is the first.
    pub(crate) fn states(&self) -> impl Iterator<Item = (Option<&String>, HeapId)> {
        let instance = (self.kind != Kind::Function).then_some((None, self.root));
        let states = self.table().states.iter();
        instance
            .into_iter()
            .chain(states.map(|state| (state.name.as_ref(), state.object)))
    }
}

impl WorkerDefinition {
    pub(crate) fn task_kind(&self) -> Kind {
        self.class().map_or(Kind::Function, |class| Kind::Class {
            has_concurrent_handlers: !class.concurrent.is_empty(),
            // Every other class has a key function.
            is_workflow: !self.options.daemon && !self.options.keyed(),
        })
    }

    /// Returns the class or the async function of the worker.
    pub(crate) fn body_in(&self, base: &Base) -> Option<HeapId> {
        let body = self
            .code
            .instructions
            .iter()
            .find_map(|instruction| match instruction {
                Instruction::RunTasks { body, .. } => self.constant(*body),
                _ => None,
            });
        match body? {
            Data::Function(function) if let [Capture::Cell(root)] = function.captures[..] => {
                base.roots.get(root as usize)?.as_node()
            }
            _ => None,
        }
    }
}

//! Reports the saga steps and children that killing or cancelling an instance leaves behind.
//!
//! The report is best effort: children may start or end concurrently.

use cluster::engine::script;
use cluster::record::InstanceStatus;
use futures::future::join_all;
use transport::Address;

use crate::gateway::{Consistency, Gateway};

/// How many of the most recent children are checked for whether they still run.
const CHILDREN_MAX: u64 = 50;

/// The work that terminating an instance would leave behind.
#[derive(Clone, Debug)]
pub struct Leftovers {
    /// The number of steps in open sagas.
    pub undos: usize,
    /// The side effects that stay unresolved if the steps are not undone.
    pub unresolved: Vec<vm::Unresolved>,
    /// The number of children started.
    pub children: u64,
    /// The number of older children that are not checked for whether they still run.
    pub earlier: u64,
    /// The awaited children, which are cancelled with their parent.
    pub awaited: Vec<Address>,
    /// Possible addresses of recent children that are not awaited. `running_children` checks which still run.
    latest: Vec<Address>,
}

impl Gateway {
    /// Returns what terminating an instance would leave behind; `None` if the instance cannot be read.
    pub async fn leftovers(&self, target: &Address) -> Option<Leftovers> {
        let shown = self.instance(target, Consistency::Linearisable).await;
        let view = shown.ok()??.view;
        let program = self.program(view.program, &view.address).await.ok()?;
        let run = script::run(&program, view.snapshot.as_ref()?).ok()?;
        let (undos, children) = run.pending_work();
        let here = |children: Vec<vm::Address>| {
            let children = children.into_iter().filter_map(|child| {
                Address::new(target.namespace().clone(), child.name, child.key).ok()
            });
            children.collect()
        };
        Some(Leftovers {
            undos,
            unresolved: [run.unresolved(), run.abandoned(&program)].concat(),
            children,
            earlier: children.saturating_sub(CHILDREN_MAX),
            awaited: here(run.awaited_children()),
            latest: here(run.children(&program, CHILDREN_MAX)),
        })
    }

    /// Returns the recent children that are still running.
    pub async fn running_children(&self, leftovers: &Leftovers) -> Vec<Address> {
        let checks = leftovers.latest.iter().map(|child| async move {
            let shown = self.instance(child, Consistency::Linearisable).await;
            let view = shown.ok().flatten().map(|shown| shown.view);
            let runs = view.is_some_and(|view| view.status == InstanceStatus::Running);
            runs.then(|| child.clone())
        });
        join_all(checks).await.into_iter().flatten().collect()
    }
}

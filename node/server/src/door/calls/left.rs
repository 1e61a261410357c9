//! What the end of an instance from outside leaves: steps that nobody undoes, and children that go on.
//!
//! Before it: the handler that ends instances. After it: the run between two turns, and the children's shards.
//! Guarantees: a look, not a promise: children may end or begin meanwhile. Leaves to others: ending anything.

use cluster::engine::script;
use cluster::record::InstanceStatus;
use futures::future::join_all;
use transport::Address;

use crate::door::{Consistency, Door};

/// Of so many of the latest children is looked whether they go on.
const CHILDREN_MAX: u64 = 50;

/// What an instance would leave.
#[derive(Clone, Debug)]
pub struct Left {
    /// Steps of open sagas.
    pub undos: usize,
    /// The side effects that are in doubt if it ends without undoing its steps.
    pub unresolved: Vec<vm::Unresolved>,
    /// Children that it has started.
    pub children: u64,
    /// How many of them are not looked at, because they are older.
    pub earlier: u64,
    /// Those whose results it waits for: they are cancelled with it.
    pub awaited: Vec<Address>,
    /// The addresses that the latest of the others may have.
    latest: Vec<Address>,
}

impl Door {
    /// What the end of an instance would leave; none where that cannot be known.
    pub async fn leaves(&self, target: &Address) -> Option<Left> {
        let shown = self.instance(target, Consistency::Linearisable).await;
        let view = shown.ok()??.view;
        let program = self.program(view.program, &view.address).await.ok()?;
        let run = script::run(&program, view.snapshot.as_ref()?).ok()?;
        let (undos, children) = run.leaves();
        let here = |children: Vec<vm::Address>| {
            let children = children.into_iter().filter_map(|child| {
                Address::new(target.namespace().clone(), child.name, child.key).ok()
            });
            children.collect()
        };
        Some(Left {
            undos,
            unresolved: [run.unresolved(), run.abandoned(&program)].concat(),
            children,
            earlier: children.saturating_sub(CHILDREN_MAX),
            awaited: here(run.awaited_children()),
            latest: here(run.children(&program, CHILDREN_MAX)),
        })
    }

    /// Those of the latest children that run now.
    pub async fn go_on(&self, left: &Left) -> Vec<Address> {
        let looks = left.latest.iter().map(|child| async move {
            let shown = self.instance(child, Consistency::Linearisable).await;
            let view = shown.ok().flatten().map(|shown| shown.view);
            let runs = view.is_some_and(|view| view.status == InstanceStatus::Running);
            runs.then(|| child.clone())
        });
        join_all(looks).await.into_iter().flatten().collect()
    }
}

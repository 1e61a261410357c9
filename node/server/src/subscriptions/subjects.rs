//! Keeps one task for each plain subject that this node can read, and ends those tasks in an orderly way.

use std::collections::BTreeMap;
use std::sync::Arc;

use cluster::SystemState;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::Instant;
use transport::Address;
use vm::options::Subscription;

use super::gaps::GapRecorder;
use super::plan::Plan;
use super::status::Subscriptions;
use super::subject::{self, Ending, Origin, ReaderTiming, Source};
use crate::gateway::Gateway;

pub(super) struct Subjects {
    gateway: Arc<Gateway>,
    statuses: Arc<Subscriptions>,
    gaps: Arc<GapRecorder>,
    timing: ReaderTiming,
    served: BTreeMap<Address, Served>,
    /// The removed subscriptions, whose tasks may still watch their last readers.
    removed: BTreeMap<Address, Served>,
    tasks: JoinSet<()>,
}

struct Served {
    subject: String,
    ending: watch::Sender<Option<Ending>>,
}

impl Subjects {
    pub(super) fn new(
        gateway: &Arc<Gateway>,
        statuses: &Arc<Subscriptions>,
        gaps: &Arc<GapRecorder>,
        timing: ReaderTiming,
    ) -> Self {
        Subjects {
            gateway: Arc::clone(gateway),
            statuses: Arc::clone(statuses),
            gaps: Arc::clone(gaps),
            timing,
            served: BTreeMap::new(),
            removed: BTreeMap::new(),
            tasks: JoinSet::new(),
        }
    }

    /// Starts and ends tasks to match `plans`. `earlier` has those of the previous call, if there was one.
    pub(super) fn reconcile(
        &mut self,
        state: &SystemState,
        plans: &BTreeMap<Address, Plan>,
        earlier: Option<&BTreeMap<Address, Plan>>,
    ) {
        while self.tasks.try_join_next().is_some() {}
        // A stalled node may not learn of the next deploy, after which the shard would refuse its messages.
        let is_withdrawn = self.gateway.groups().condition().is_withdrawn();
        let wanted = |name: &Address| {
            let subject = plans.get(name).and_then(Plan::shared_subject);
            subject.filter(|_| !state.is_paused() && !is_withdrawn)
        };
        let is_outdated =
            |name: &Address, it: &mut Served| wanted(name) != Some(it.subject.as_str());
        for (name, served) in self.served.extract_if(.., is_outdated) {
            let ending = match plans.get(&name).map(|it| &it.subscription) {
                Some(Subscription::Subject(subject))
                    if is_withdrawn && *subject == served.subject =>
                {
                    Ending::Stop
                }
                Some(Subscription::Subject(_)) => Ending::Change,
                _ => Ending::Removal,
            };
            served.ending.send_replace(Some(ending));
            if ending == Ending::Removal {
                self.removed.insert(name, served);
            }
        }
        if earlier.is_none() && state.semantics.stores_stream_positions() {
            self.watch_earlier_removals(state, plans);
        }
        // The next reader of a subscription that has returned reports the same gap.
        (self.removed).retain(|name, it| !it.ending.is_closed() && wanted(name).is_none());
        for name in plans.keys() {
            if let Some(subject) = wanted(name)
                && !self.served.contains_key(name)
            {
                let is_new = earlier.is_some_and(|all| {
                    all.get(name).map(|it| &it.subscription) != Some(&plans[name].subscription)
                });
                let started = self.start(name, subject, self.origin(state, name, is_new), None);
                self.served.extend(started.map(|it| (name.clone(), it)));
            }
        }
    }

    /// Finishes the removals that may have preceded this process, whose reader may have been the previous one.
    fn watch_earlier_removals(&mut self, state: &SystemState, plans: &BTreeMap<Address, Plan>) {
        let subscriptions = state.programs.values().flat_map(|it| &it.subscriptions);
        let subjects = subscriptions.filter_map(|(worker, subscription)| match subscription {
            Subscription::Subject(subject) => Some((worker, subject)),
            Subscription::Stream(_) => None,
        });
        let subjects = BTreeMap::from_iter(subjects);
        for (namespace, worker) in state.names.keys() {
            if let Some(subject) = subjects.get(worker)
                && let Ok(name) = Address::bare(namespace.clone(), worker.as_str())
                && !(plans.get(&name))
                    .is_some_and(|it| matches!(it.subscription, Subscription::Subject(_)))
            {
                let origin = self.origin(state, &name, false);
                let started = self.start(&name, subject, origin, Some(Ending::Removal));
                self.removed.extend(started.map(|it| (name, it)));
            }
        }
    }

    fn origin(&self, state: &SystemState, name: &Address, is_new: bool) -> Origin {
        let key = (name.namespace().clone(), name.name().to_owned());
        let program = (state.names.get(&key)).and_then(|it| state.programs.get(&it.program));
        match program.filter(|_| !is_new) {
            Some(program) => Origin::Earlier {
                installed_ms: program.installed_ms,
            },
            None => Origin::Deployed {
                at: Instant::now(),
                at_ms: self.gateway.groups().clock().cluster_ms(),
            },
        }
    }

    /// Returns `None` while the shards are unknown.
    fn start(
        &mut self,
        name: &Address,
        subject: &str,
        origin: Origin,
        ending: Option<Ending>,
    ) -> Option<Served> {
        let home = self.gateway.shard_of(name).ok()?;
        let source = Source {
            gateway: Arc::clone(&self.gateway),
            statuses: Arc::clone(&self.statuses),
            gaps: Arc::clone(&self.gaps),
            name: name.clone(),
            home,
            subject: subject.to_owned(),
            timing: self.timing,
        };
        let (ending, ended) = watch::channel(ending);
        self.tasks.spawn(subject::serve(source, origin, ended));
        let subject = subject.to_owned();
        Some(Served { subject, ending })
    }

    /// Hands the subjects that this node reads over to other nodes.
    pub(super) async fn stop(mut self) {
        self.removed.clear();
        for served in self.served.values() {
            served.ending.send_replace(Some(Ending::Stop));
        }
        while self.tasks.join_next().await.is_some() {}
    }
}

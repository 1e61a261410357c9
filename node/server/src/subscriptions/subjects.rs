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
        // The next reader of a subscription that has returned reports the same gap.
        (self.removed).retain(|name, it| !it.ending.is_closed() && wanted(name).is_none());
        for name in plans.keys() {
            if let Some(subject) = wanted(name)
                && !self.served.contains_key(name)
            {
                let is_new = earlier.is_some_and(|all| {
                    all.get(name).map(|it| &it.subscription) != Some(&plans[name].subscription)
                });
                self.start(name, subject, self.origin(state, name, is_new));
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

    fn start(&mut self, name: &Address, subject: &str, origin: Origin) {
        // The next call tries again.
        let Ok(home) = self.gateway.shard_of(name) else {
            return;
        };
        let source = Source {
            gateway: Arc::clone(&self.gateway),
            statuses: Arc::clone(&self.statuses),
            gaps: Arc::clone(&self.gaps),
            name: name.clone(),
            home,
            subject: subject.to_owned(),
            timing: self.timing,
        };
        let (ending, ended) = watch::channel(None);
        let subject = subject.to_owned();
        self.served.insert(name.clone(), Served { subject, ending });
        self.tasks.spawn(subject::serve(source, origin, ended));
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

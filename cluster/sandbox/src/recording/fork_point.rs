//! Restores the instances of a fork as they were at the fork point, with their timers, subscriptions and parents.

use cluster::Body;
use cluster::engine::{Effect, Target};
use cluster::shard::is_generated;
use vm::{CallId, Data};

use super::engine::RunStart;
use super::replies::CallCollector;
use super::simulate::address;
use super::{ForkSetup, ForkedInstance, Input, RecordingError};
use crate::Sandbox;
use crate::driver::Links;

impl ForkSetup {
    /// Starts the instances that were running at the fork point.
    pub(super) fn restore(
        &self,
        sandbox: &mut Sandbox<CallCollector>,
    ) -> Result<(), RecordingError> {
        for loaded in &self.loaded {
            // The instance may run a different program than its name is routed to.
            sandbox.deploy(&loaded.program, &[])?;
            if let Some(worker) = &loaded.worker {
                let outbox = worker.outbox().map(ToString::to_string);
                self.start(sandbox, loaded, Data::Undefined, outbox.as_deref())?;
            }
        }
        Ok(())
    }

    /// Starts the children whose start was in flight, which nothing in the fork repeats. A first turn can send
    /// messages, so all recipients must exist already.
    pub(super) fn start_children(
        &self,
        sandbox: &mut Sandbox<CallCollector>,
    ) -> Result<(), RecordingError> {
        for loaded in self.loaded.iter().filter(|it| it.worker.is_none()) {
            if let Some(first) = loaded.later.first().filter(|first| first.was_sent)
                && let Input::Start { config, outbox, .. } = &first.step.input
                && is_generated(&address(&loaded.instance)?)
            {
                let config = config.data().map_err(RecordingError::Unreadable)?;
                self.start(sandbox, loaded, config, outbox.as_deref())?;
            }
        }
        Ok(sandbox.settle()?)
    }

    fn start(
        &self,
        sandbox: &mut Sandbox<CallCollector>,
        loaded: &ForkedInstance,
        config: Data,
        outbox: Option<&str>,
    ) -> Result<(), RecordingError> {
        let is_loaded = |text: String| self.loaded.iter().any(|it| it.instance == text);
        let watcher = (loaded.watcher.clone()).filter(|it| is_loaded(it.to_string()));
        let caller = self.caller_of(loaded);
        let links = Links {
            outbox: outbox.map(address).transpose()?,
            parent: caller
                .map(|(parent, _)| address(parent))
                .transpose()?
                .or(watcher),
            call: caller.map(|(_, call)| call),
        };
        Ok(sandbox.start_linked(&loaded.program, &address(&loaded.instance)?, config, links)?)
    }

    /// Returns the simulated parent that awaits the result of `child`, and its call.
    fn caller_of(&self, child: &ForkedInstance) -> Option<(&str, CallId)> {
        let child = super::replay::address(&child.instance);
        self.loaded.iter().find_map(|parent| {
            let call = parent.worker.as_ref()?.call_to_child(&child)?;
            Some((parent.instance.as_str(), call))
        })
    }

    /// Returns whether a simulated instance has or will receive a call from before the fork point. If none does, only
    /// the recorded reply can answer it, even if that reply bears the name of a simulated instance.
    pub(super) fn can_answer(&self, call: CallId) -> bool {
        self.loaded.iter().any(|loaded| {
            let is_live = loaded.worker.is_some() || !loaded.later.is_empty();
            loaded.worker.as_ref().is_some_and(|run| run.holds(call))
                || is_live && self.caller_of(loaded).is_some_and(|(_, it)| it == call)
                || loaded.receives(call)
        })
    }
}

impl ForkedInstance {
    /// Returns whether it has received a call after the fork point.
    fn receives(&self, call: CallId) -> bool {
        let mut inputs = self.later.iter().chain(&self.mailbox);
        inputs.any(|later| matches!(later.step.input, Input::Message { call: Some(it), .. } if it.0 == call))
    }
}

/// Iterates over the calls that an instance had accepted at the fork point, and whose retries its shard has dropped.
pub(super) fn accepted_calls(loaded: &ForkedInstance) -> impl Iterator<Item = CallId> {
    let held = loaded.worker.iter().flat_map(vm::Worker::unanswered);
    held.map(|(call, _)| call)
        .filter(|call| !loaded.receives(*call))
}

/// Returns the effects that restore an instance's timers and subscriptions.
fn pending_effects(loaded: &ForkedInstance) -> Vec<Effect> {
    let timers = loaded.timers.iter();
    let timers = timers.map(|(timer, at_ms)| Effect::SetTimer {
        timer: *timer,
        at_ms: *at_ms,
    });
    let sources = loaded.sources.iter().map(|source| Effect::Subscribe {
        watch: source.watch,
        to: Target {
            name: source.to.name.clone(),
            key: source.to.key.clone(),
        },
        request: Body::from_data(source.request.clone()),
    });
    timers.chain(sources).collect()
}

/// Returns the runs of an instance: the one in progress, then those that started later.
pub(super) fn run_starts(loaded: &ForkedInstance) -> Vec<RunStart> {
    let first = loaded.worker.as_ref().map(|worker| RunStart {
        run: worker.identity().run,
        carried_over: None,
        in_progress: Some((
            worker.encode(&loaded.program).into(),
            pending_effects(loaded),
        )),
    });
    let later = loaded.later.iter().map(|later| &later.step);
    let later = later.filter(|step| matches!(step.input, Input::Start { .. }));
    let later = later.map(|step| RunStart {
        run: step.run.0,
        ..RunStart::default()
    });
    first.into_iter().chain(later).collect()
}

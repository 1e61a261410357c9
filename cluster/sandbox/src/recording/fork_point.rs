//! Restores the instances of a fork as they were at the fork point, with their timers, subscriptions and parents.

use cluster::shard::is_generated;
use vm::{CallId, Data};

use super::replies::CallCollector;
use super::simulate::address;
use super::{ForkSetup, ForkedInstance, Input, RecordingError};
use crate::Sandbox;
use crate::driver::Links;

impl ForkSetup {
    /// Starts the instances that were running at the fork point, and restores the workflows that had ended.
    pub(super) fn restore(
        &self,
        sandbox: &mut Sandbox<CallCollector>,
    ) -> Result<(), RecordingError> {
        for loaded in &self.loaded {
            // The instance may run a different program than its name is routed to.
            sandbox.deploy(&loaded.program, &[])?;
            if let Some(ended) = &loaded.ended_workflow {
                let input = ended.worker.config().clone();
                sandbox.start(&loaded.program, &address(&loaded.instance)?, input)?;
            }
            if let Some(worker) = &loaded.worker {
                let outbox = worker.outbox().map(ToString::to_string);
                self.start(sandbox, loaded, Data::Undefined, outbox.as_deref())?;
                if let Some((input_ms, step_ms)) = loaded.last_active_ms {
                    sandbox.backdate(&address(&loaded.instance)?, input_ms, step_ms)?;
                }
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
        let mut unstarted = Vec::from_iter(self.loaded.iter().filter(|it| it.worker.is_none()));
        // Children in different shards reach their limiter in any order, so the fork follows the recorded one.
        unstarted.sort_by_key(|it| slot_granted_ms(it).unwrap_or(u64::MAX));
        for loaded in unstarted {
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
                || loaded
                    .result_requests
                    .iter()
                    .any(|it| it.call == call && self.has_workflow(it))
        })
    }
}

/// Returns when history has given the instance a slot of its `limit`.
fn slot_granted_ms(loaded: &ForkedInstance) -> Option<u64> {
    let is_limiter = |sender: &str| sender.contains(vm::worker::LIMITER_PREFIX);
    let mut steps = loaded.later.iter().map(|later| &later.step);
    steps
        .find(|step| step.input.from().is_some_and(is_limiter))
        .map(|step| step.time)
}

//! Tells the user where a change had no effect, and where it has led a fork beyond what history knows.

use std::collections::BTreeSet;

use cluster::shard::GENERATED_KEY_PREFIX;
use vm::{Data, Worker};

use super::engine::Runs;
use super::{ForkResult, ForkSetup, ForkedInstance, Input, Replacement, Simulation};
use crate::Status;

impl ForkSetup {
    /// Describes the requested changes that had no effect. `called` has the names that were called in the fork.
    pub(super) fn ineffective(
        &self,
        mut called: BTreeSet<String>,
        is_simulated: &dyn Fn(&str) -> bool,
    ) -> Vec<String> {
        let mut warnings = Vec::new();
        for loaded in &self.loaded {
            let pending = loaded.worker.iter().flat_map(Worker::requests);
            called.extend(pending.map(|(_, service)| service.name));
            for later in &loaded.later {
                let sender = later.step.input.from().filter(|from| is_simulated(from));
                if let Some(sender) =
                    sender.filter(|_| later.replacement != Replacement::Same && !later.was_sent)
                {
                    warnings.push(format!(
                        "step {} of {} was not changed: its sender {sender} runs in the fork and produces its own \
                         messages",
                        later.step.step, loaded.instance
                    ));
                }
            }
        }
        let unused = self
            .reply_overrides
            .keys()
            .filter(|name| !called.contains(*name));
        warnings.extend(unused.map(|name| {
            format!("the answer for `{name}` was not used: no service of that name was called")
        }));
        warnings
    }

    /// Warns of everything that the result of a changed fork may lack.
    pub(super) fn warn_of_gaps(&self, forked: &mut ForkResult, simulation: &Simulation) {
        let runs = &simulation.runs;
        forked.warn_of_unknowns(runs);
        let changed = simulation.replies.changed_retries.iter();
        forked.warnings.extend(changed.map(|name| {
            format!("a call to `{name}` has another `retry` than in history, but got the outcome of the recorded attempts")
        }));
        for loaded in self.loaded.iter().filter(|_| self.is_live) {
            forked.warn_of_unrecorded_inputs(loaded, runs);
        }
        if self
            .loaded
            .iter()
            .any(|loaded| self.has_unchecked_status(loaded))
        {
            forked.warnings.push(
                "`ok` and `retry` do not apply to a replaced HTTP response, or to a request in flight; fork before the request, and use `--answer`".to_owned(),
            );
        }
    }

    /// Returns whether an instance receives an unsuccessful HTTP status that has not passed through the shard.
    fn has_unchecked_status(&self, loaded: &ForkedInstance) -> bool {
        let is_error =
            |response: &Data| matches!(response.property("status"), Some(Data::Number(300.0..)));
        let mut in_flight = loaded.worker.iter().flat_map(Worker::requests);
        self.reply_overrides.get("Http").is_some_and(is_error) && in_flight.any(|(_, to)| to.name == "Http")
            || loaded.later.iter().any(|later| {
                later.step.input.from() == Some("Http")
                    && matches!(&later.replacement, Replacement::Message(it) if it.data().is_ok_and(|it| is_error(&it)))
            })
    }
}

impl ForkResult {
    /// Warns if a change has moved the end of a run, because that decides which inputs history has.
    fn warn_of_unrecorded_inputs(&mut self, loaded: &ForkedInstance, runs: &Runs) {
        let instance = &loaded.instance;
        let from_clients = || {
            loaded
                .later
                .iter()
                .any(|it| matches!(it.step.input, Input::Message { from: None, .. }))
        };
        if runs.started.lock().contains(instance) && from_clients() {
            self.warnings.push(format!(
                "a message starts another run of {instance}, which it would not if it was sent with `--existing`"
            ));
        }
        // Clients rarely know the address of a child.
        let is_child = instance.contains(&format!("/{GENERATED_KEY_PREFIX}"));
        let Some(end) = loaded
            .later
            .last()
            .filter(|_| loaded.ended_as.is_some() && !is_child)
        else {
            return;
        };
        let mut now = self
            .now
            .instances
            .iter()
            .filter(|it| it.instance == *instance);
        let is_running =
            now.any(|it| it.status == Status::Waiting) && !self.absent.contains(instance);
        if is_running || runs.last_turns_ms.lock().get(instance) > Some(&end.step.time) {
            self.warnings.push(format!(
                "{instance} runs longer than in history, which lacks the inputs that it did not read or that came after its end"
            ));
        }
    }

    /// Warns where a change has led to something that history cannot tell.
    fn warn_of_unknowns(&mut self, runs: &Runs) {
        self.warnings.extend(runs.limited.lock().iter().map(|name| {
            format!(
                "`{name}` has a `limit`, and the fork does not know the slots that other runs held"
            )
        }));
        let unanswered =
            BTreeSet::from_iter(self.unanswered_calls.iter().map(|call| call.to.name()));
        self.warnings.extend(unanswered.into_iter().map(|name| {
            format!("a call to `{name}` has no recorded reply, and got none in the fork; supply one with `--answer`")
        }));
    }
}

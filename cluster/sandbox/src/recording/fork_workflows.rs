//! The requests to a workflow that its shard answers without a turn: `start` and `resultOf`.
//!
//! The history of the workflow does not have them, so a fork takes them from the history of the caller.

use vm::CallId;

use super::{Call, ForkSetup, ForkedInstance, Input, RecordedValue, ResultRequest, Step};

impl ForkedInstance {
    /// Returns whether a worker's request to start this workflow was in flight at the fork point.
    pub(super) fn has_start_in_flight(&self) -> bool {
        self.later.first().is_some_and(|first| {
            first.step.input.is_start() && first.was_sent && first.requested_by.is_some()
        })
    }

    fn has_reply_in_flight(&self, call: CallId) -> bool {
        let mut in_flight = self.later.iter().filter(|later| later.was_sent);
        in_flight
            .any(|later| matches!(later.step.input, Input::Reply { call: it, .. } if it.0 == call))
    }
}

impl ForkSetup {
    /// Returns whether the fork simulates the workflow that `request` awaits.
    pub(super) fn has_workflow(&self, request: &ResultRequest) -> bool {
        let workflow = self
            .loaded
            .iter()
            .find(|it| it.instance == request.workflow);
        workflow.is_some_and(|it| {
            it.worker.is_some() || it.ended_workflow.is_some() || !it.later.is_empty()
        })
    }

    /// Returns the open calls of `resultOf` as inputs at the fork point, so that they get the results of the fork.
    pub(super) fn repeated_result_requests(&self) -> Vec<Step> {
        let mut steps = Vec::new();
        for caller in &self.loaded {
            for request in &caller.result_requests {
                let is_in_mailbox = self.loaded.iter().any(|it| it.receives(request.call));
                if is_in_mailbox
                    || caller.has_reply_in_flight(request.call)
                    || !self.has_workflow(request)
                {
                    continue;
                }
                let mut step = self.message(&request.workflow, &request.message);
                step.input = Input::Message {
                    from: Some(caller.instance.clone()),
                    message: RecordedValue::of(&request.message),
                    call: Some(Call(request.call)),
                };
                steps.push(step);
            }
        }
        steps
    }
}

//! Loads what a fork needs for `start` and `resultOf`, which the shard of a workflow answers without a turn.

use std::collections::BTreeMap;

use cluster::engine::End;
use cluster::query::InstanceView;
use cluster::record::{
    Fact, HistoryRecord, InstanceStatus, MessageFate, MessageRecord, RecordedRequest, TurnInput,
};
use sandbox::recording::{EndedWorkflow, ResultRequest};
use transport::Address;
use vm::{Identity, Program, Worker, reserved};

use super::{LATER_MAX, PAGE};
use crate::gateway::GatewayError;
use crate::inspection::Inspection;

impl Inspection {
    /// Returns the request with which a worker has started the workflow `of`, if `step` is such a start.
    pub(super) async fn start_request(
        &self,
        of: &Address,
        step: &HistoryRecord,
    ) -> Result<Option<MessageRecord>, GatewayError> {
        let (TurnInput::Start { .. }, Some(cause)) = (&step.input, step.stamp.cause) else {
            return Ok(None);
        };
        let request = self.message(cause).await?.map(|known| known.record);
        Ok(request.filter(|it| it.to == *of && it.fate == MessageFate::Started { step: None }))
    }

    /// Returns the calls of `resultOf` that `worker`, the state after `step`, awaits, in the order of sending.
    pub(super) async fn result_requests(
        &self,
        of: &Address,
        program: &Program,
        worker: Option<&Worker>,
        step: u64,
    ) -> Result<Vec<ResultRequest>, GatewayError> {
        let worker = worker.filter(|_| program.rules_of(of.name()).has_workflows());
        let mut open = BTreeMap::new();
        for call in worker.into_iter().flat_map(Worker::calls) {
            open.insert(call.number, call);
        }
        let mut requests = Vec::new();
        let mut last = step;
        while !open.is_empty() && last > step.saturating_sub(LATER_MAX) {
            let page = self.page_until(of, last).await?;
            for fact in page.iter().flat_map(|it| &it.details.facts).rev() {
                if let Fact::Call(sent) = fact
                    && let Some(call) = sent.number.and_then(|number| open.remove(&number))
                    && sent.request.method().as_deref() == Some(reserved::RESULT)
                    && let RecordedRequest::Message(body) = &sent.request
                {
                    requests.push(ResultRequest {
                        workflow: sent.target.clone(),
                        call,
                        message: body.data().unwrap_or_default(),
                    });
                }
            }
            last = last.saturating_sub(PAGE);
        }
        requests.reverse();
        Ok(requests)
    }
}

/// Returns the run of a workflow that has ended with `step`. `worker` is its state after that step.
pub(super) fn ended_workflow(
    view: &InstanceView,
    program: &Program,
    worker: Option<&Worker>,
    step: u64,
) -> Option<EndedWorkflow> {
    let name = view.address.name();
    if view.step != step || !program.is_workflow(program.worker(name)?) {
        return None;
    }
    let end = match (view.status, &view.error) {
        (InstanceStatus::Running, _) => return None,
        (InstanceStatus::Completed, _) => End::Completed(view.result.clone().unwrap_or_default()),
        (_, Some(error)) => End::Failed(error.clone().into()),
        (_, None) => End::KilledSelf,
    };
    // A killed run has no state, so an unstarted one takes its place.
    let identity = Identity {
        address: vm::Address::keyed(name, view.address.key()?),
        run: view.run.0,
    };
    let worker = worker
        .cloned()
        .or_else(|| Worker::new(program, name, identity).ok())?;
    Some(EndedWorkflow { worker, end })
}

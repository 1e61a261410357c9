//! Reconstructs several instances at one causally consistent point in time.
//!
//! If one instance has processed a message, its sender is shown as having sent it. Messages in flight are not shown.

use std::collections::BTreeSet;

use cluster::query::PointInTime;
use cluster::record::MessageFate;
use transport::{Address, HybridTime, MessageId};

use super::recordings::MayRead;
use super::{HistoryPoint, Inspection, PastStep, StepRange};
use crate::gateway::queries::StepTime;
use crate::gateway::{Consistency, GatewayError};

/// The maximum number of instances per request.
const INSTANCES_MAX: usize = 200;

/// Selects instances and a point in time.
#[derive(Clone, Debug, Default)]
pub struct CutSelection {
    /// The explicitly named instances.
    pub instances: Vec<Address>,
    /// A message id. Adds every instance that processed a message caused by the same request.
    pub story: Option<MessageId>,
    /// The point in time; `None` for now. A step number refers to the first instance.
    pub when: Option<HistoryPoint>,
}

/// An instance and its last step up to the point in time; `None` if it started later.
pub type InstanceAtCut = (Address, Option<PastStep>);

impl Inspection {
    /// Returns the states of the selected instances, in request order.
    ///
    /// # Errors
    /// If an instance or the point in time is unknown or no longer retained.
    pub async fn states_at(
        &self,
        selection: CutSelection,
        may_read: MayRead<'_>,
    ) -> Result<Vec<InstanceAtCut>, GatewayError> {
        let mut instances = selection.instances;
        if let Some(id) = selection.story {
            let participants = self.story_participants(id, may_read).await?;
            instances.extend(participants);
        }
        let mut seen = BTreeSet::new();
        instances.retain(|address| seen.insert(address.clone()));
        if instances.len() > INSTANCES_MAX {
            let detail = format!(
                "{} instances were selected; the limit is {INSTANCES_MAX}",
                instances.len()
            );
            return Err(GatewayError::BadRequest(detail));
        }
        let at = self
            .resolve_time(instances.first(), selection.when, may_read)
            .await?;
        let mut states = Vec::with_capacity(instances.len());
        for address in instances {
            let step = self.step_at_time(&address, at).await?;
            states.push((address, step));
        }
        Ok(states)
    }

    async fn story_participants(
        &self,
        id: MessageId,
        may_read: MayRead<'_>,
    ) -> Result<Vec<Address>, GatewayError> {
        let story = self.readable_story(id, may_read).await?;
        let story =
            story.ok_or_else(|| GatewayError::NotFound(format!("message {id} not found")))?;
        let messages = story.messages.into_iter();
        let applied =
            messages.filter(|known| matches!(known.record.fate, MessageFate::Applied { .. }));
        Ok(applied.map(|known| known.record.to).collect())
    }

    /// Resolves a point in history to a hybrid logical clock time, which is comparable across shards.
    async fn resolve_time(
        &self,
        first: Option<&Address>,
        when: Option<HistoryPoint>,
        may_read: MayRead<'_>,
    ) -> Result<HybridTime, GatewayError> {
        let (address, step) = match (when, first) {
            (None, _) => return Ok(HybridTime::from_packed(u64::MAX)),
            (Some(HistoryPoint::Time(at_ms)), _) => return Ok(HybridTime::new(at_ms, u16::MAX)),
            (Some(HistoryPoint::Message(id)), _) => {
                let known = self.message(id).await?;
                let known = known.filter(|known| may_read(&known.record.to));
                match known.map(|known| (known.record.to, known.record.fate)) {
                    Some((to, MessageFate::Applied { step, .. })) => (to, step),
                    _ => {
                        return Err(GatewayError::NotFound(format!(
                            "no instance processed message {id}"
                        )));
                    }
                }
            }
            (Some(step), Some(first)) => (first.clone(), self.step_at(first, step).await?),
            (Some(_), None) => {
                let detail = "a step number requires at least one instance".to_owned();
                return Err(GatewayError::BadRequest(detail));
            }
        };
        let shard = self.gateway.shard_of(&address)?;
        let gone = format!("step {step} of {address} is not retained");
        let taken = self.gateway.read(shard, StepTime { address, step });
        taken.await?.ok_or(GatewayError::NotFound(gone))
    }

    async fn step_at_time(
        &self,
        address: &Address,
        at: HybridTime,
    ) -> Result<Option<PastStep>, GatewayError> {
        let Some(last) = self.last_until(address, PointInTime::Turn(at)).await? else {
            let there = self
                .gateway
                .instance(address, Consistency::Linearisable)
                .await?;
            return match there.map(|shown| shown.view.history_first) {
                None => Err(self.gateway.unknown_instance(address).await),
                Some(1) => Ok(None),
                Some(first) => Err(GatewayError::Gone {
                    first: first.to_string(),
                }),
            };
        };
        let range = StepRange {
            from: last,
            to: last,
            limit: 1,
            with: None,
        };
        let past = self.past_states(address, range).await?;
        match past.first_difference {
            Some(step) => Err(GatewayError::NotFound(format!(
                "the replay of step {step} of {address} differs from history, so later states are unavailable"
            ))),
            None => Ok(past.steps.into_iter().next()),
        }
    }
}

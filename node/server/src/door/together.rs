//! Reconstructs several instances at one causally consistent point in time.
//!
//! No instance shows the effect of a step that another has not taken yet. Messages in flight are not shown.

use std::collections::BTreeSet;

use cluster::query::Until;
use cluster::record::MessageFate;
use transport::{Address, HybridTime, MessageId};

use super::questions::TakenAt;
use super::recordings::MayRead;
use super::{Consistency, Door, DoorError, Moment, PastStep, Stretch};

/// The maximum number of instances per request.
const INSTANCES_MAX: usize = 200;

/// Selects instances and a point in time.
#[derive(Clone, Debug, Default)]
pub struct Group {
    /// The explicitly named instances.
    pub instances: Vec<Address>,
    /// Adds every instance that processed a message of this message's story.
    pub story: Option<MessageId>,
    /// The point in time; `None` for now. A step number refers to the first instance.
    pub when: Option<Moment>,
}

/// An instance and its last step up to the point in time; `None` if it started later.
pub type Stood = (Address, Option<PastStep>);

impl Door {
    /// Returns the states of the selected instances, in request order.
    ///
    /// # Errors
    /// If an instance or the point in time is unknown or no longer retained.
    pub async fn together(
        &self,
        group: Group,
        may_read: MayRead<'_>,
    ) -> Result<Vec<Stood>, DoorError> {
        let mut instances = group.instances;
        if let Some(id) = group.story {
            let took_part = self.taking_part(id, may_read).await?;
            instances.extend(took_part);
        }
        let mut seen = BTreeSet::new();
        instances.retain(|address| seen.insert(address.clone()));
        if instances.len() > INSTANCES_MAX {
            let what = format!(
                "{} instances were selected; the limit is {INSTANCES_MAX}",
                instances.len()
            );
            return Err(DoorError::BadRequest(what));
        }
        let at = self.moment(instances.first(), group.when, may_read).await?;
        let mut stood = Vec::with_capacity(instances.len());
        for address in instances {
            let step = self.stood_at(&address, at).await?;
            stood.push((address, step));
        }
        Ok(stood)
    }

    async fn taking_part(
        &self,
        id: MessageId,
        may_read: MayRead<'_>,
    ) -> Result<Vec<Address>, DoorError> {
        let story = self.readable_story(id, may_read).await?;
        let story = story.ok_or_else(|| DoorError::NotFound(format!("message {id} not found")))?;
        let messages = story.messages.into_iter();
        let took =
            messages.filter(|known| matches!(known.record.fate, MessageFate::Applied { .. }));
        Ok(took.map(|known| known.record.to).collect())
    }

    /// Resolves a point in history to a hybrid time, which is comparable across shards.
    async fn moment(
        &self,
        first: Option<&Address>,
        when: Option<Moment>,
        may_read: MayRead<'_>,
    ) -> Result<HybridTime, DoorError> {
        let (address, step) = match (when, first) {
            (None, _) => return Ok(HybridTime::from_packed(u64::MAX)),
            (Some(Moment::Time(at_ms)), _) => return Ok(HybridTime::new(at_ms, u16::MAX)),
            (Some(Moment::Message(id)), _) => {
                let known = self.message(id).await?;
                let known = known.filter(|known| may_read(&known.record.to));
                match known.map(|known| (known.record.to, known.record.fate)) {
                    Some((to, MessageFate::Applied { step, .. })) => (to, step),
                    _ => {
                        return Err(DoorError::NotFound(format!(
                            "no instance processed message {id}"
                        )));
                    }
                }
            }
            (Some(step), Some(first)) => (first.clone(), self.step_at(first, step).await?),
            (Some(_), None) => {
                let what = "a step number requires at least one instance".to_owned();
                return Err(DoorError::BadRequest(what));
            }
        };
        let shard = self.shard_of(&address)?;
        let gone = format!("step {step} of {address} is not retained");
        let taken = self.ask(shard, TakenAt { address, step }, Consistency::Linearisable);
        taken.await?.ok_or(DoorError::NotFound(gone))
    }

    async fn stood_at(
        &self,
        address: &Address,
        at: HybridTime,
    ) -> Result<Option<PastStep>, DoorError> {
        let Some(last) = self.last_until(address, Until::Turn(at)).await? else {
            let there = self.instance(address, Consistency::Linearisable).await?;
            return match there.map(|shown| shown.view.history_first) {
                None => Err(self.unknown_instance(address).await),
                Some(1) => Ok(None),
                Some(first) => Err(DoorError::Gone {
                    first: first.to_string(),
                }),
            };
        };
        let stretch = Stretch {
            from: last,
            to: last,
            limit: 1,
            with: None,
        };
        let past = self.past(address, stretch).await?;
        match past.first_difference {
            Some(step) => Err(DoorError::NotFound(format!(
                "the replay of step {step} of {address} differs from history, so later states are unavailable"
            ))),
            None => Ok(past.steps.into_iter().next()),
        }
    }
}

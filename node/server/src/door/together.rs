//! What several instances were at one moment, the same for all of them.
//!
//! Before it: `replay` of several instances, or of a story. After it: `past`, for each. Guarantees: none shows what came of
//! something that another had not done by then. Leaves to others: what was on its way between them.

use std::collections::BTreeSet;

use cluster::query::Until;
use cluster::record::MessageFate;
use transport::{Address, HybridTime, MessageId};

use super::questions::TakenAt;
use super::recordings::MayRead;
use super::{Consistency, Door, DoorError, Moment, PastStep, Stretch};

/// Instances that are computed for one answer.
const INSTANCES_MAX: usize = 200;

/// Which instances, and when.
#[derive(Clone, Debug, Default)]
pub struct Group {
    /// By name.
    pub instances: Vec<Address>,
    /// All that took part in what this message led to.
    pub story: Option<MessageId>,
    /// A step is one of the first instance; none: as they are.
    pub when: Option<Moment>,
}

/// An instance with the last step that it had taken; none where it began later.
pub type Stood = (Address, Option<PastStep>);

impl Door {
    /// What the instances were, in the order in which they were named.
    ///
    /// # Errors
    /// A moment or an instance is not known, or no longer kept.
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
                "{} instances; at most {INSTANCES_MAX} are shown",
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
        let story =
            story.ok_or_else(|| DoorError::NotFound(format!("no shard knows a message {id}")))?;
        let messages = story.messages.into_iter();
        let took =
            messages.filter(|known| matches!(known.record.fate, MessageFate::Applied { .. }));
        Ok(took.map(|known| known.record.to).collect())
    }

    /// The time of all shards that a moment means.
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
                            "no instance took a message {id}"
                        )));
                    }
                }
            }
            (Some(step), Some(first)) => (first.clone(), self.step_at(first, step).await?),
            (Some(_), None) => {
                let what = "a step needs an instance that took it".to_owned();
                return Err(DoorError::BadRequest(what));
            }
        };
        let shard = self.shard_of(&address)?;
        let gone = format!("step {step} of {address} is not kept");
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
                "step {step} of {address} does not give what was recorded, so what follows is not shown"
            ))),
            None => Ok(past.steps.into_iter().next()),
        }
    }
}

//! Parses a point in an instance's history (`?at=`, `?from=`, `?to=`) and resolves it to a step.

use cluster::query::Until;
use cluster::record::MessageFate;
use transport::{Address, MessageId};

use super::questions::LastUntil;
use super::{Consistency, Door, DoorError};

/// A point in an instance's history.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Moment {
    /// After this step.
    Step(u64),
    /// This many steps before the latest.
    Back(u64),
    /// After the last step up to this time, in Unix milliseconds.
    Time(u64),
    /// After the turn that processed this message.
    Message(MessageId),
}

impl std::str::FromStr for Moment {
    type Err = String;

    fn from_str(text: &str) -> Result<Moment, String> {
        let number = |text: &str| text.parse::<u64>().ok();
        let moment = match text.split_at_checked(1) {
            Some(("-", back)) => number(back).map(Moment::Back),
            Some(("@", at_ms)) => number(at_ms).map(Moment::Time),
            _ if text.len() == 32 => text.parse().ok().map(Moment::Message),
            _ => number(text).map(Moment::Step),
        };
        moment.ok_or_else(|| {
            format!("invalid point in history `{text}`; expected a step (41), an offset from the end (-3), a time \
                     in Unix milliseconds (@1700000000000) or a message id")
        })
    }
}

impl Door {
    /// Resolves a point in an instance's history to a step number.
    ///
    /// # Errors
    /// If the instance does not exist or did not process the message.
    pub async fn step_at(&self, address: &Address, moment: Moment) -> Result<u64, DoorError> {
        let Some(shown) = self.instance(address, Consistency::Linearisable).await? else {
            return Err(self.unknown_instance(address).await);
        };
        let last = shown.view.step;
        match moment {
            Moment::Step(step) => Ok(step.min(last)),
            Moment::Back(back) => Ok(last.saturating_sub(back)),
            Moment::Time(at_ms) => self.step_until(address, Until::Clock(at_ms)).await,
            Moment::Message(id) => {
                let known = self.message(id).await?;
                let step = known.and_then(|known| match known.record.fate {
                    MessageFate::Applied { step, .. } if known.record.to == *address => Some(step),
                    _ => None,
                });
                step.ok_or_else(|| {
                    DoorError::NotFound(format!("{address} did not process message {id}"))
                })
            }
        }
    }

    /// Like [`Door::last_until`], but fails if there is no such step.
    async fn step_until(&self, address: &Address, until: Until) -> Result<u64, DoorError> {
        self.last_until(address, until).await?.ok_or_else(|| {
            DoorError::NotFound(format!(
                "{address} has no retained step at or before that time"
            ))
        })
    }

    /// Returns the instance's last retained step up to `until`, if any.
    pub(super) async fn last_until(
        &self,
        address: &Address,
        until: Until,
    ) -> Result<Option<u64>, DoorError> {
        let last = LastUntil {
            address: address.clone(),
            until,
        };
        let shard = self.shard_of(address)?;
        self.ask(shard, last, Consistency::Linearisable).await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn moments_are_steps_times_or_messages() {
        let read = |text: &str| text.parse::<Moment>();
        assert_eq!(read("41"), Ok(Moment::Step(41)));
        assert_eq!(read("-3"), Ok(Moment::Back(3)));
        assert_eq!(read("@17"), Ok(Moment::Time(17)));
        let id = "8b1000000001a302469f12212d7bad45";
        assert_eq!(read(id), Ok(Moment::Message(id.parse().unwrap())));
        for wrong in ["", "-", "@", "soon", "1.5"] {
            assert!(
                read(wrong)
                    .unwrap_err()
                    .contains("invalid point in history"),
                "{wrong}"
            );
        }
    }
}

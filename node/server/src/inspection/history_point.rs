//! Parses a point in an instance's history (`?at=`, `?from=`, `?to=`) and resolves it to a step.

use cluster::query::PointInTime;
use cluster::record::MessageFate;
use transport::{Address, MessageId};

use super::Inspection;
use crate::gateway::queries::LastUntil;
use crate::gateway::{Consistency, GatewayError};

/// A point in an instance's history.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HistoryPoint {
    /// After this step.
    Step(u64),
    /// This many steps before the latest.
    Back(u64),
    /// After the last step up to this time, in Unix milliseconds.
    Time(u64),
    /// After the turn that processed this message.
    Message(MessageId),
}

impl std::str::FromStr for HistoryPoint {
    type Err = String;

    fn from_str(text: &str) -> Result<HistoryPoint, String> {
        let number = |text: &str| text.parse::<u64>().ok();
        let point = match text.split_at_checked(1) {
            Some(("-", back)) => number(back).map(HistoryPoint::Back),
            Some(("@", at_ms)) => number(at_ms).map(HistoryPoint::Time),
            _ if text.len() == 32 => text.parse().ok().map(HistoryPoint::Message),
            _ => number(text).map(HistoryPoint::Step),
        };
        point.ok_or_else(|| {
            format!("invalid point in history `{text}`; expected a step (41), an offset from the end (-3), a time \
                     in Unix milliseconds (@1700000000000) or a message id")
        })
    }
}

impl Inspection {
    /// Resolves a point in an instance's history to a step number.
    ///
    /// # Errors
    /// If the instance does not exist or did not process the message.
    pub async fn step_at(
        &self,
        address: &Address,
        point: HistoryPoint,
    ) -> Result<u64, GatewayError> {
        let Some(shown) = self
            .gateway
            .instance(address, Consistency::Linearisable)
            .await?
        else {
            return Err(self.gateway.unknown_instance(address).await);
        };
        let last = shown.view.step;
        match point {
            HistoryPoint::Step(step) => Ok(step.min(last)),
            HistoryPoint::Back(back) => Ok(last.saturating_sub(back)),
            HistoryPoint::Time(at_ms) => self.step_until(address, PointInTime::Clock(at_ms)).await,
            HistoryPoint::Message(id) => {
                let known = self.message(id).await?;
                let step = known.and_then(|known| match known.record.fate {
                    MessageFate::Applied { step, .. } if known.record.to == *address => Some(step),
                    _ => None,
                });
                step.ok_or_else(|| {
                    GatewayError::NotFound(format!("{address} did not process message {id}"))
                })
            }
        }
    }

    /// Like [`Inspection::last_until`], but fails if there is no such step.
    async fn step_until(&self, address: &Address, until: PointInTime) -> Result<u64, GatewayError> {
        self.last_until(address, until).await?.ok_or_else(|| {
            GatewayError::NotFound(format!(
                "{address} has no retained step at or before that time"
            ))
        })
    }

    /// Returns the instance's last retained step up to `until`, if any.
    pub(super) async fn last_until(
        &self,
        address: &Address,
        until: PointInTime,
    ) -> Result<Option<u64>, GatewayError> {
        let last = LastUntil {
            address: address.clone(),
            until,
        };
        let shard = self.gateway.shard_of(address)?;
        self.gateway.read(shard, last).await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn points_are_steps_times_or_messages() {
        let read = |text: &str| text.parse::<HistoryPoint>();
        assert_eq!(read("41"), Ok(HistoryPoint::Step(41)));
        assert_eq!(read("-3"), Ok(HistoryPoint::Back(3)));
        assert_eq!(read("@17"), Ok(HistoryPoint::Time(17)));
        let id = "8b1000000001a302469f12212d7bad45";
        assert_eq!(read(id), Ok(HistoryPoint::Message(id.parse().unwrap())));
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

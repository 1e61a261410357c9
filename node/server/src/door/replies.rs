//! Implements `?wait=reply`: follows an accepted message until its worker replies or the run ends.
//!
//! The reply is stored with the message, so any node can wait for it and a retried request gets the same reply.

use api::{JsonText, Outcome};
use cluster::message::Body;
use cluster::record::{Failure, InstanceStatus, seen_status};
use cluster_raft::state_machine::news::Topic;
use tokio::time::Instant;
use transport::{Address, MessageId};

use super::awaited::Awaited;
use super::listen::{Heard, Listener};
use super::questions::Reply;
use super::waits::WAIT_MAX;
use super::{Admitted, Door, DoorError};
use crate::http::views;

/// The result of waiting for a reply.
#[derive(Debug)]
pub enum Replied {
    /// The reply, or the result of the run.
    Value(Body),
    /// No reply will come.
    Never(Outcome),
}

impl Replied {
    /// Returns the reply as JSON.
    ///
    /// # Errors
    /// `NoReply`, with the message's outcome.
    pub fn value(self, admitted: &Admitted) -> Result<JsonText, DoorError> {
        let outcome = match self {
            Replied::Value(body) => return views::value(&body),
            Replied::Never(outcome) => outcome,
        };
        let error = outcome.error;
        let value = error.as_ref().and_then(|error| error.value.clone());
        let error = error.map(|error| format!(": [{}] {}", error.code, error.message));
        let (to, id) = (&admitted.to, admitted.receipt.message);
        let (status, error) = (outcome.status, error.unwrap_or_default());
        let detail = format!("{to} did not reply to {id}: {status}{error}");
        Err(DoorError::NoReply(detail, value))
    }
}

impl Door {
    /// Waits for the reply to a message that was just accepted. Returns `None` on timeout.
    ///
    /// # Errors
    /// If the shard cannot be read.
    pub async fn wait_for_reply(
        &self,
        admitted: &mut Admitted,
    ) -> Result<Option<Replied>, DoorError> {
        let (id, instance) = (admitted.receipt.message, &admitted.receipt.instance);
        let at = instance.clone().unwrap_or_else(|| admitted.to.clone());
        self.reply_to(id, at, admitted.listener.take()).await
    }

    /// Like [`Door::wait_for_reply`], for a message that was sent to `at` earlier.
    ///
    /// # Errors
    /// If the shard cannot be read.
    pub async fn reply_to(
        &self,
        id: MessageId,
        mut at: Address,
        listener: Option<Listener>,
    ) -> Result<Option<Replied>, DoorError> {
        let deadline = Instant::now() + WAIT_MAX;
        let mut shard = self.shard_of(&at)?;
        let topic = Topic::Reply(id);
        let listener = listener.filter(|listener| listener.is_of(shard, &topic));
        let mut listener = listener.unwrap_or_else(|| self.listen(shard, topic.clone()));
        let mut look = listener.first_look();
        loop {
            match self.ask(shard, Reply(id), look).await? {
                Awaited::Reply(body) => return Ok(Some(Replied::Value(body))),
                Awaited::Completed(result) => {
                    return Ok(Some(Replied::Value(result.unwrap_or_default())));
                }
                Awaited::Refused(record) => {
                    let outcome = self.outcome_of(&record.fate, shard).await?;
                    return Ok(outcome.map(Replied::Never));
                }
                Awaited::Ended(status, error) => {
                    return Ok(Some(Replied::Never(ended(status, error.as_ref()))));
                }
                Awaited::Routed(instance) if instance != at => {
                    shard = self.shard_of(&instance)?;
                    at = instance;
                    listener = self.listen(shard, topic.clone());
                    look = listener.first_look();
                    continue;
                }
                Awaited::Routed(_) | Awaited::Nothing => {}
            }
            look = match listener.next(deadline).await {
                // The local replica published the event, so a local read sees the change.
                Heard::Told(_) => listener.first_look(),
                Heard::Look => super::Consistency::Linearisable,
                Heard::Over => return Ok(None),
            };
        }
    }
}

fn ended(status: InstanceStatus, error: Option<&Failure>) -> Outcome {
    Outcome {
        status: seen_status(status.as_str(), error).to_owned(),
        result: None,
        error: error.map(views::failure),
        dead_letter: None,
    }
}

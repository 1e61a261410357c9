//! Proposes commands to one shard of a group.

use cluster::placement::Layout;
use cluster::{Command, Outcome};
use transport::ShardId;

use super::handover::Handover;
use super::proposer::Proposer;
use crate::errors::{ProposeError, group_name};
use crate::state_machine::shard_protocol::ShardProtocol;
use crate::types::group_of;

/// The proposer of a group of shards. Clones share the queue.
#[derive(Clone)]
pub struct ShardProposer {
    pub(crate) proposer: Proposer<ShardProtocol>,
    pub(crate) layout: Layout,
    pub(crate) handover: Handover,
}

impl ShardProposer {
    /// Proposes commands to `shard`, and waits for their outcomes.
    ///
    /// # Errors
    /// `NotLeader` also if the shard had left the group when the commands were applied. They then had no effect.
    pub async fn propose(
        &self,
        shard: ShardId,
        mut commands: Vec<Command>,
    ) -> Result<Vec<Outcome>, ProposeError> {
        if self.layout.groups.is_none() {
            return self.proposer.propose(commands).await;
        }
        // The departing shards get another leader.
        let is_split = commands.iter().any(|it| matches!(it, Command::Split(_)));
        let _handover = if is_split {
            Some(self.handover.begin().await)
        } else {
            None
        };
        commands.insert(0, Command::Select(shard));
        let mut outcomes = self.proposer.propose(commands).await?;
        match outcomes.remove(0) {
            Outcome::Done => Ok(outcomes),
            _ => Err(ProposeError::NotLeader {
                group: group_name(group_of(shard)),
                hint: None,
            }),
        }
    }
}

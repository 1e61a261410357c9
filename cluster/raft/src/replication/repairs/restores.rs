//! Tracks a node whose whole disk has been rolled back.
//!
//! The node cannot know where its logs ended, or even which replicas it had. Each replica is therefore unconfirmed, and takes
//! no part in elections, until a leader or the other voters have reported the log position that it must reach.

use std::collections::BTreeSet;
use std::io;

use cluster::store::GroupId;
use serde::{Deserialize, Serialize};
use tokio::time::Instant;

use super::{KIND, LOG_REVERTED, REPORTED_FOR, Repair, Repairs, State};
use crate::errors::group_name;
use crate::ports::disk::Disk;
use crate::records::record_files;
use crate::replication::messages::ReplicaAddress;
use crate::types::{LogId, NodeId, Problem};

const FILE: &str = "restores";
const RESTORED: &str =
    "its disk has returned to an earlier state, as after a restore from a snapshot";

#[derive(Default)]
pub(super) struct Restores {
    stored: Stored,
    /// The confirmed groups. A crash loses this set, which only makes them wait again.
    confirmed: BTreeSet<GroupId>,
    /// The groups in which this process has voted for another node.
    voted: BTreeSet<GroupId>,
    /// The time at which reporting of a finished restore began.
    ended_at: Option<Instant>,
}

#[derive(Clone, Default, Serialize, Deserialize)]
struct Stored {
    count: u64,
    is_restoring: bool,
    /// Whether an earlier process may have run on the restored disk, and cast votes that are not recorded.
    is_late: bool,
    /// The groups that may have lost acknowledged entries, until that has been reported for long enough.
    at_risk: BTreeSet<u32>,
}

/// The log position that a restored replica must reach before it is trusted again.
#[derive(Clone, Copy)]
pub(crate) struct Confirmation {
    pub(crate) through: Option<LogId>,
    /// Whether even a log that reaches `through` may lack acknowledged entries.
    pub(crate) may_have_lost: bool,
}

impl Restores {
    pub(super) fn load(disk: &dyn Disk, local: NodeId) -> io::Result<Self> {
        let stored: Option<(NodeId, Stored)> = record_files::read(disk, FILE)?;
        let own = stored.filter(|(node, _)| *node == local);
        let stored = own.map(|(_, it)| it).unwrap_or_default();
        Ok(Self {
            ended_at: (!stored.at_risk.is_empty()).then(Instant::now),
            stored,
            ..Self::default()
        })
    }

    fn accept_loss(&mut self, group: GroupId) {
        self.stored.at_risk.insert(group.0);
        log_risk(group);
    }

    pub(super) fn is_unconfirmed(&self, group: GroupId) -> bool {
        self.stored.is_restoring && !self.confirmed.contains(&group)
    }
}

impl Repairs {
    fn save_restores(&self, state: &mut State, stored: Stored) -> io::Result<()> {
        record_files::write(&*self.disk, FILE, &(self.local, &stored))?;
        self.disk.sync_directory()?;
        state.restores.stored = stored;
        Ok(())
    }

    /// Returns the number of restores that this node has detected.
    pub(in crate::replication) fn restores(&self) -> u64 {
        self.state.lock().restores.stored.count
    }

    /// Records a vote, which proves unfounded if a restore is detected later.
    pub(in crate::replication) fn note_vote(&self, group: GroupId) {
        self.state.lock().restores.voted.insert(group);
    }

    /// Records a restore that was detected from the report of the node `witness`.
    pub(in crate::replication) fn note_restore(
        &self,
        count: u64,
        witness: &str,
        is_late: bool,
    ) -> io::Result<()> {
        let mut state = self.state.lock();
        let mut stored = Stored {
            count,
            is_restoring: true,
            is_late,
            at_risk: state.restores.stored.at_risk.clone(),
        };
        stored
            .at_risk
            .extend(state.restores.voted.iter().map(|it| it.0));
        self.save_restores(&mut state, stored)?;
        state.restores.confirmed.clear();
        state.reversions += 1;
        tracing::error!(
            code = LOG_REVERTED,
            witness,
            "this node has lost data: {RESTORED}"
        );
        state.restores.voted.iter().copied().for_each(log_risk);
        Ok(())
    }

    pub(crate) fn is_restoring(&self) -> bool {
        self.state.lock().restores.stored.is_restoring
    }

    pub(crate) fn is_unconfirmed(&self, group: GroupId) -> bool {
        self.state.lock().restores.is_unconfirmed(group)
    }

    /// Confirms a replica whose log ends at `last`, if it is unconfirmed. Any missing entries become an ordinary repair.
    pub(crate) fn confirm(
        &self,
        replica: ReplicaAddress,
        last: Option<LogId>,
        confirmation: Confirmation,
    ) {
        let (mut state, group) = (self.state.lock(), replica.group());
        if !state.restores.is_unconfirmed(group) {
            return;
        }
        let known = state.of(replica);
        if confirmation.through > last.max(known.and_then(Repair::through)) {
            let repair = Repair {
                replica,
                through: confirmation.through.map(Into::into),
                discard: known.and_then(|it| it.discard),
                cause: format!("{LOG_REVERTED}: {RESTORED}"),
            };
            if let Err(error) = self.save(&mut state, group, Some(repair)) {
                return tracing::error!(group = group_name(group), %error, "cannot record a repair");
            }
        }
        if confirmation.may_have_lost || state.restores.stored.is_late {
            state.restores.accept_loss(group);
        }
        state.restores.confirmed.insert(group);
    }

    /// Confirms the replica from which an operator recovers its group.
    pub(crate) fn confirm_source(&self, group: GroupId) {
        let restores = &mut self.state.lock().restores;
        if restores.is_unconfirmed(group) {
            restores.accept_loss(group);
            restores.confirmed.insert(group);
        }
    }

    /// Records that every replica of this node is confirmed.
    pub(crate) fn end_restore(&self) {
        let mut state = self.state.lock();
        let stored = Stored {
            is_restoring: false,
            ..state.restores.stored.clone()
        };
        match self.save_restores(&mut state, stored) {
            Ok(()) => state.restores.ended_at = Some(Instant::now()),
            Err(error) => tracing::error!(%error, "cannot record the end of a repair"),
        }
    }

    /// Clears a finished restore that has been reported for long enough.
    pub(crate) fn forget_old_restore(&self) {
        let mut state = self.state.lock();
        let Restores {
            stored, ended_at, ..
        } = &mut state.restores;
        if !stored.is_restoring
            && ended_at
                .take_if(|at| at.elapsed() >= REPORTED_FOR)
                .is_some()
        {
            let stored = Stored {
                count: stored.count,
                ..Stored::default()
            };
            // After a failure, the next start reports it again.
            let _ = self.save_restores(&mut state, stored);
        }
    }

    /// Describes the current or recent restore.
    pub(crate) fn restore_problem(&self) -> Option<Problem> {
        let state = self.state.lock();
        let Restores {
            stored, ended_at, ..
        } = &state.restores;
        let text = format!("{LOG_REVERTED}: {RESTORED}");
        if stored.is_restoring {
            let rule = "it votes in a group only once a leader has updated it, or all replicas are present";
            return Some(Problem::error(KIND, format!("{text}; {rule}")));
        }
        (*ended_at)?;
        let groups: Vec<String> = stored
            .at_risk
            .iter()
            .map(|it| group_name(GroupId(*it)))
            .collect();
        Some(if groups.is_empty() {
            Problem::warning(KIND, format!("{text}; it was rebuilt from the other nodes"))
        } else {
            let loss =
                "no intact majority has chosen the leader, so acknowledged writes may be lost in";
            Problem::error(KIND, format!("{text}; {loss} {}", groups.join(", ")))
        })
    }
}

fn log_risk(group: GroupId) {
    tracing::error!(
        code = LOG_REVERTED,
        group = group_name(group),
        "acknowledged writes may be lost"
    );
}

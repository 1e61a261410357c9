//! Tracks a node whose whole disk has returned to an earlier state.
//!
//! It cannot know where its logs used to end, or even which replicas it had. Each replica is therefore unconfirmed, and takes
//! no part in elections, until a leader or the other voters have told it how much it must have.

use std::collections::BTreeSet;
use std::io;

use cluster::store::GroupId;
use serde::{Deserialize, Serialize};
use tokio::time::Instant;

use super::{KIND, LOG_REVERTED, REPORTED_FOR, Repair, Repairs, State};
use crate::errors::group_name;
use crate::ports::disk::Disk;
use crate::replication::messages::ReplicaAddress;
use crate::replication::record_files;
use crate::types::{LogId, NodeId, Problem};

const FILE: &str = "restores";
const RESTORED: &str =
    "its disk has returned to an earlier state, as after a restore from a snapshot";

#[derive(Default)]
pub(super) struct Restores {
    stored: Stored,
    ended_at: Option<Instant>,
    /// The groups in which most replicas had lost data.
    at_risk: BTreeSet<GroupId>,
}

#[derive(Clone, Default, Serialize, Deserialize)]
struct Stored {
    count: u64,
    /// The confirmed groups, until all are.
    confirmed: Option<BTreeSet<u32>>,
}

/// What a restored replica must have before it is trusted again.
#[derive(Clone, Copy)]
pub(crate) struct Confirmation {
    pub(crate) through: Option<LogId>,
    /// Whether even that may lack acknowledged entries.
    pub(crate) may_have_lost: bool,
}

impl Restores {
    pub(super) fn load(disk: &dyn Disk, local: NodeId) -> io::Result<Self> {
        let stored: Option<(NodeId, Stored)> = record_files::read(disk, FILE)?;
        let own = stored.filter(|(node, _)| *node == local);
        Ok(Self {
            stored: own.map(|(_, it)| it).unwrap_or_default(),
            ..Self::default()
        })
    }

    pub(super) fn is_unconfirmed(&self, group: GroupId) -> bool {
        let confirmed = self.stored.confirmed.as_ref();
        confirmed.is_some_and(|it| !it.contains(&group.0))
    }
}

impl Repairs {
    fn save_restores(&self, state: &mut State, stored: Stored) -> io::Result<()> {
        record_files::write(&*self.disk, FILE, &(self.local, &stored))?;
        self.disk.sync_directory()?;
        state.restores.stored = stored;
        Ok(())
    }

    /// Returns how often this node has noticed a restore.
    pub(in crate::replication) fn restores(&self) -> u64 {
        self.state.lock().restores.stored.count
    }

    /// Records a restore that the node `witness` has revealed.
    pub(in crate::replication) fn note_restore(&self, count: u64, witness: &str) -> io::Result<()> {
        let (mut state, confirmed) = (self.state.lock(), Some(BTreeSet::new()));
        self.save_restores(&mut state, Stored { count, confirmed })?;
        state.reversions += 1;
        tracing::error!(
            code = LOG_REVERTED,
            witness,
            "this node has lost data: {RESTORED}"
        );
        Ok(())
    }

    pub(crate) fn is_restoring(&self) -> bool {
        self.state.lock().restores.stored.confirmed.is_some()
    }

    pub(crate) fn is_unconfirmed(&self, group: GroupId) -> bool {
        self.state.lock().restores.is_unconfirmed(group)
    }

    /// Confirms a replica whose log ends at `last`, if it needs that. What it still lacks becomes an ordinary repair.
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
        let known = state.of(replica).cloned();
        let through = confirmation
            .through
            .max(known.as_ref().and_then(Repair::through));
        let discard = known.and_then(|it| it.discard);
        let repair = (through > last || discard.is_some()).then(|| Repair {
            replica,
            through: through.map(Into::into),
            discard,
            cause: format!("{LOG_REVERTED}: {RESTORED}"),
        });
        let mut stored = state.restores.stored.clone();
        stored.confirmed.get_or_insert_default().insert(group.0);
        let saved = self
            .save(&mut state, group, repair)
            .and_then(|()| self.save_restores(&mut state, stored));
        if let Err(error) = saved {
            tracing::error!(group = group_name(group), %error, "cannot record the progress of a repair");
        } else if confirmation.may_have_lost {
            state.restores.at_risk.insert(group);
            tracing::error!(
                code = LOG_REVERTED,
                group = group_name(group),
                "acknowledged writes may be lost"
            );
        }
    }

    /// Records that every replica of this node is confirmed.
    pub(crate) fn end_restore(&self) {
        let mut state = self.state.lock();
        let stored = Stored {
            count: state.restores.stored.count,
            confirmed: None,
        };
        match self.save_restores(&mut state, stored) {
            Ok(()) => state.restores.ended_at = Some(Instant::now()),
            Err(error) => tracing::error!(%error, "cannot record the end of a repair"),
        }
    }

    /// Describes the current or recent restore.
    pub(crate) fn restore_problem(&self) -> Option<Problem> {
        let state = self.state.lock();
        let Restores {
            stored,
            ended_at,
            at_risk,
        } = &state.restores;
        let text = format!("{LOG_REVERTED}: {RESTORED}");
        if stored.confirmed.is_some() {
            let rule = "it votes in a group only once a leader has updated it, or all replicas are present";
            return Some(Problem::error(KIND, format!("{text}; {rule}")));
        }
        ended_at.filter(|at| at.elapsed() < REPORTED_FOR)?;
        let groups: Vec<String> = at_risk.iter().map(|it| group_name(*it)).collect();
        Some(if groups.is_empty() {
            Problem::warning(KIND, format!("{text}; it was rebuilt from the other nodes"))
        } else {
            let loss = "no intact majority was left, so acknowledged writes may be lost in";
            Problem::error(KIND, format!("{text}; {loss} {}", groups.join(", ")))
        })
    }
}

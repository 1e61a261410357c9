//! Reads the facts that decide whether an instance can be resumed.

use transport::Address;

use super::instances::summary;
use super::rows;
use crate::keys::{self, QueryError, decode};
use crate::record::{ControlRecord, InstanceStatus, KeptInput};
use crate::store::StateRead;

/// The facts about an instance that a resume checks besides its status.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct ResumeFacts {
    /// If its run has failed, whether a resume would revive it.
    pub can_continue: Option<bool>,
    /// Whether all instances of its worker are paused, so that it cannot be resumed alone.
    pub is_worker_paused: bool,
}

/// Returns the facts about an instance; the default if it does not exist.
pub fn resume_facts(reader: &dyn StateRead, address: &Address) -> Result<ResumeFacts, QueryError> {
    let mut facts = ResumeFacts::default();
    let Some(record) = summary(reader, address)? else {
        return Ok(facts);
    };
    let worker = address.without_key();
    for (name, control) in rows::<Address, ControlRecord>(reader, keys::CONTROLS)? {
        facts.is_worker_paused |= name == worker && control.is_paused;
    }
    if record.status == InstanceStatus::Failed {
        let key = keys::kept_input(record.slot);
        let kept = reader
            .get(&key)?
            .map(|bytes| decode(&key, &bytes))
            .transpose()?;
        facts.can_continue = Some(
            matches!(kept, Some(KeptInput::BeforeFailure(before)) if before.is_latest(&record)),
        );
    }
    Ok(facts)
}

//! Finds the live callers in a shard whose calls a deploy would break. Requires `Semantics::guards_calls`.

mod search;

use std::collections::{BTreeMap, BTreeSet};

use cluster::message::ProgramId;
use serde::{Deserialize, Serialize};
use transport::Address;
use vm::methods::{Interface, Signature};

/// An actor whose methods a deploy changes.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct ChangedActor {
    pub worker: Address,
    /// The other names under which scripts can call it.
    pub aliases: Vec<String>,
    pub old: Interface,
    pub new: Interface,
}

/// Searches a shard for the callers of changed actors.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct OldCallers {
    pub actors: Vec<ChangedActor>,
    /// The workers that get another program, children included.
    pub replaced: BTreeSet<String>,
    /// The deployed workers that keep their program.
    pub kept: Vec<(String, ProgramId)>,
    /// Whether the deploy tries to migrate the runs of the replaced workers.
    pub migrates: bool,
}

/// A call that works before a deploy, and may not after it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct BrokenCall {
    /// The position in [`OldCallers::actors`].
    pub actor: usize,
    /// The [`Signature::text`] for which it was written.
    signature: String,
    pub certainty: Certainty,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) enum Certainty {
    Certain,
    /// The caller may never make the call.
    Possible,
    /// The call is delivered, without an argument that the method may need.
    LacksArgument,
}

impl BrokenCall {
    pub(crate) fn written(&self) -> Signature {
        Signature::parse(&self.signature)
    }
}

/// For each broken call, the kinds of caller, each with the instances that were found.
pub(crate) type Callers = BTreeMap<BrokenCall, BTreeMap<String, BTreeSet<String>>>;

query!(OldCallers -> Callers, tags(239, 239), long, |this, gateway, reader| {
    search::find(this, gateway, reader)
});

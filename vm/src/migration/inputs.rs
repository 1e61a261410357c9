//! Keeps a run on its program if the new one needs a property that its input has under another name.
//!
//! A run keeps its input. The check before a deploy sees only the runs that exist by then, and a rollback cannot be
//! refused, so each move tests the input again.

use std::collections::BTreeSet;

use js::data::Data;
use serde::{Deserialize, Serialize};

use super::Blocker;

/// The properties of a workflow's input that may have been renamed between two programs.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct RenamedInputs {
    /// Those that only the old code reads.
    pub gone: BTreeSet<String>,
    /// Those that only the new code uses without a default or a test.
    pub required: BTreeSet<String>,
}

impl RenamedInputs {
    /// Fails if `input` lacks a required property, and has one that is no longer read.
    pub(super) fn check(&self, input: &Data) -> Result<(), Blocker> {
        let has = |name: &&String| input.property(name).is_some();
        let former = self.gone.iter().find(has);
        let missing = self.required.iter().find(|name| !has(name));
        match former.zip(missing) {
            Some((former, missing)) => Err(Blocker::Failed(format!(
                "its input has `{former}`, but this code reads `{missing}`; deploy code that reads \
                 `input.{missing} ?? input.{former}`"
            ))),
            None => Ok(()),
        }
    }
}

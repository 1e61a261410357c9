//! A test mode that serialises and restores all branches before each instruction.
//!
//! Comparing it with a normal turn shows that a run can resume at any instruction.

use std::borrow::Cow;

use super::Run;
use crate::protocol::End;
use crate::trees::{Branch, Extension, RequestTracker, SentByBranch, Shared};
use js::error::ScriptError;

impl Run<'_> {
    /// Like `run`, but round-trips the branches through their encoding before each instruction.
    pub(crate) fn run_in_pieces(&mut self) -> Result<End, ScriptError> {
        const CAN_BE_STORED: &str = "branches survive an encoding round trip";
        loop {
            // Request trackers are not part of a branch's encoding; snapshots append them.
            let requests: Vec<_> = self.next.branches.iter().map(|one| &one.requests).collect();
            let bytes =
                postcard::to_allocvec(&(&self.next.branches, requests)).expect(CAN_BE_STORED);
            let (mut branches, requests): (Vec<Shared<Branch>>, Vec<RequestTracker>) =
                postcard::from_bytes(&bytes).expect(CAN_BE_STORED);
            for (branch, requests) in branches.iter_mut().zip(requests) {
                branch.requests = requests;
            }
            let mut extension = Extension::of(&self.next.branches, None);
            extension.restore(&mut branches).expect(CAN_BE_STORED);
            let sent = SentByBranch::of(&self.next.branches);
            sent.restore(&mut branches).expect(CAN_BE_STORED);
            self.next.branches = Cow::Owned(branches);
            self.make_current(0)?;
            if !self.select_ready()? {
                return Ok(End::Waiting);
            }
            if let Some(end) = self.run_one()? {
                return Ok(end);
            }
        }
    }
}

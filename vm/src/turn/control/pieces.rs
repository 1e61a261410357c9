//! A turn that is taken apart and put together again at each instruction.
//!
//! Before: tests of whoever compiles scripts, which compare it with a turn in one piece. After: the same end, since any
//! instruction is a point at which a worker can be resumed.

use std::borrow::Cow;

use super::{End, Run};
use crate::error::ScriptError;
use crate::snapshot::Extension;
use crate::worker::Asked;
use crate::worker::Branch;

impl Run<'_> {
    /// Runs the instructions, and stores all branches and reads them again before each.
    pub(crate) fn run_in_pieces(&mut self) -> Result<End, ScriptError> {
        const CAN_BE_STORED: &str = "branches can be stored and read again";
        loop {
            // Snapshots keep what branches have asked behind everything else.
            let asked: Vec<_> = self.next.branches.iter().map(|one| &one.asked).collect();
            let bytes = postcard::to_allocvec(&(&self.next.branches, asked)).expect(CAN_BE_STORED);
            let (mut branches, asked): (Vec<Branch>, Vec<Asked>) =
                postcard::from_bytes(&bytes).expect(CAN_BE_STORED);
            for (branch, asked) in branches.iter_mut().zip(asked) {
                branch.asked = asked;
            }
            let mut extension = Extension::of(&self.next.branches, None);
            extension.restore(&mut branches).expect(CAN_BE_STORED);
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

//! Records when limits and programs take effect, because past states depend on them. Active since semantics version 3.
//!
//! The records are few and are never removed.

use transport::Address;

use crate::keys;
use crate::message::ProgramId;
use crate::shard::Records;

impl Records {
    /// Records the turn limits that apply from now on.
    pub(crate) fn note_limits(&mut self) {
        if self.semantics.timestamps_history() {
            let record = keys::encode_record(&self.limits.turn);
            self.store.put(&keys::limits_since(self.now_ms), record);
        }
    }

    /// Records the program that serves a name from now on.
    pub(crate) fn note_serving(&mut self, name: &Address, program: Option<ProgramId>) {
        if self.semantics.timestamps_history() {
            let at = self.tick();
            let record = keys::encode_record(&program);
            self.store.put(&keys::serving_since(name, at), record);
        }
    }
}

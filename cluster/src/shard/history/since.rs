//! Since when limits hold, and since when programs serve names: what past states depend on besides history.
//!
//! Before it: `Configure`, `Follow` and `Activate`. After it: `query::since`.
//! Guarantees: what was in force at a time can be told from version 3 on. Leaves to others: forgetting; there are few.

use transport::Address;

use crate::keys;
use crate::message::ProgramId;
use crate::shard::Records;

impl Records {
    /// Notes the limits of turns that hold from now on.
    pub(crate) fn note_limits(&mut self) {
        if vm::semantics::timestamps_history(self.semantics) {
            let record = keys::encode_record(&self.limits.turn);
            self.store.put(&keys::limits_since(self.now_ms), record);
        }
    }

    /// Notes which program serves a name from now on.
    pub(crate) fn note_serving(&mut self, name: &Address, program: Option<ProgramId>) {
        if vm::semantics::timestamps_history(self.semantics) {
            let at = self.tick();
            let record = keys::encode_record(&program);
            self.store.put(&keys::serving_since(name, at), record);
        }
    }
}

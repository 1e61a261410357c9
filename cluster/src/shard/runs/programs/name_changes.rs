//! Applies renames and removals to the routing of a shard.

use transport::Address;

use super::Programs;
use crate::keys;
use crate::message::Parcel;
use crate::shard::{Routing, ShardError};

impl Programs {
    /// Returns the address under which an instance or a name is stored.
    pub(crate) fn stored(&self, address: Address) -> Address {
        self.changes.aliases.resolve(&address).unwrap_or(address)
    }

    /// Gives a parcel for an alias the stored address. Returns whether it has changed.
    pub(crate) fn readdress(&self, parcel: &mut Parcel) -> bool {
        let target = match parcel {
            Parcel::Message(message) => &mut message.to,
            Parcel::Kill(kill) => &mut kill.target,
            Parcel::Cancel(cancel) => &mut cancel.kill.target,
            // Their names come from a program's definitions or from the runtime.
            Parcel::Spawn(_) | Parcel::Call(_) | Parcel::Permit(_) | Parcel::Erasure(_) => {
                return false;
            }
        };
        let Some(stored) = self.changes.aliases.resolve(target) else {
            return false;
        };
        *target = stored;
        true
    }

    /// Returns whether the schedules of an instance are held.
    pub(crate) fn is_held(&self, instance: &Address) -> bool {
        !self.changes.held.is_empty() && self.changes.held.contains(&instance.without_key())
    }
}

impl Routing {
    /// Adds and returns the aliases of a worker that has been activated. A deployed worker keeps its name.
    pub(crate) fn assign_aliases(&mut self, name: &Address) -> Result<Vec<Address>, ShardError> {
        let Some((_, program, _)) = self.serving(name)? else {
            return Ok(Vec::new());
        };
        let namespace = name.namespace();
        let aliases: Vec<Address> = (program.later_names(name.name()).iter())
            .filter_map(|later| Address::bare(namespace.clone(), later).ok())
            .filter(|alias| self.programs.active(alias).is_none())
            .collect();
        let later = Vec::from_iter(aliases.iter().map(|alias| alias.name().to_owned()));
        if self
            .programs
            .changes
            .aliases
            .assign(namespace, name.name(), &later)
        {
            self.save_name_changes();
        }
        Ok(aliases)
    }

    /// Sets whether the schedules of an actor are held. Returns whether that has changed.
    pub(crate) fn set_held(&mut self, name: &Address, is_held: bool) -> bool {
        let held = &mut self.programs.changes.held;
        let has_changed = if is_held {
            held.insert(name.clone())
        } else {
            held.remove(name)
        };
        if has_changed {
            self.save_name_changes();
        }
        has_changed
    }

    fn save_name_changes(&mut self) {
        let bytes = keys::encode_record(&self.programs.changes);
        self.records.store.put(&keys::NAME_CHANGES, bytes);
    }
}

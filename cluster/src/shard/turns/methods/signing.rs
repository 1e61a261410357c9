//! Gives a call the signature for which it was written, and records the signatures that deploys replace.

use transport::Address;
use vm::Intent;
use vm::methods::call_in;

use crate::engine::Effect;
use crate::entries::command::Activate;
use crate::keys;
use crate::message::{Body, Message, ProgramId};
use crate::query::signatures::{Replaced, Signatures, first_version, method_key, program_key};
use crate::record::{InstanceRecord, InstanceStatus};
use crate::shard::state::cache::Instance;
use crate::shard::{Routing, ShardError, Workers};

/// Signs a due time from its schedule. After a rollback, the runtime of an earlier release leaves the signature out.
pub(in crate::shard) fn sign_due_time(instance: &Instance, effect: &mut Effect) {
    let own = &instance.record.address;
    if let Effect::Send {
        to: Some(to), body, ..
    } = effect
        && to.name == own.name()
        && to.key.as_deref() == own.key()
        && let Ok(data) = body.data()
        && data.property("signature").is_none()
        && let Some([vm::Data::Text(name), ..]) =
            data.property("schedule").and_then(vm::Data::as_array)
        && let Some((method, Some(2..))) = call_in(&data)
    {
        let signature = instance.view().schedule_signature(&name.to_string_lossy());
        body.sign(signature.as_ref().filter(|it| it.method() == method));
    }
}

impl Routing {
    /// Records what an activation is about to replace.
    pub(in crate::shard) fn record_signatures(
        &mut self,
        activate: &Activate,
    ) -> Result<(), ShardError> {
        if !self.records.semantics.guards_calls() {
            return Ok(());
        }
        let assigned = activate.names.iter().map(|(name, id)| (name, Some(*id)));
        for (name, id) in assigned.chain(activate.removed.iter().map(|name| (name, None))) {
            if let Ok(worker) = Address::bare(activate.namespace.clone(), name.as_str())
                && !self.programs.is_newer(&worker, activate.version)
            {
                self.record_replacement(&worker, id, activate.version)?;
            }
        }
        Ok(())
    }

    fn record_replacement(
        &mut self,
        worker: &Address,
        id: Option<ProgramId>,
        version: u64,
    ) -> Result<(), ShardError> {
        let old = self.serving(worker)?;
        let new = id.map(|id| self.program(id)).transpose()?.flatten();
        let records = &mut self.records;
        if let Some((id, new)) = id.zip(new.as_ref()).filter(|(_, new)| new.is_standard()) {
            let first = first_version(&*records.store, worker, id, || new.exported())?;
            records.store.put(
                &program_key(worker, id),
                keys::encode_record(&first.unwrap_or(version)),
            );
        }
        let deployed = old
            .as_ref()
            .and_then(|(_, old, _)| old.interface(worker.name()));
        let next = new.as_ref().and_then(|new| new.interface(worker.name()));
        for signature in deployed.into_iter().flat_map(|it| it.methods()) {
            let entries = deployed.and_then(|it| it.entries_of(signature.method()));
            if next.is_some_and(|next| {
                next.has(signature.text())
                    && (entries.is_none() || next.entries_of(signature.method()) == entries)
            }) {
                continue;
            }
            let signatures = Signatures {
                reader: &*records.store,
                worker,
                deployed,
            };
            let mut replaced = signatures.replaced(signature.method())?;
            replaced.push(Replaced {
                signature: signature.clone(),
                version,
                at_ms: records.now_ms,
                entries,
            });
            records.store.put(
                &method_key(worker, signature.method()),
                keys::encode_record(&replaced),
            );
        }
        Ok(())
    }

    /// Signs a worker's call with the class that its program contains, or else with the one that was deployed with it.
    pub(in crate::shard) fn sign_call(
        &mut self,
        sender: &InstanceRecord,
        to: &Address,
        body: &mut Body,
        intent: Intent,
    ) -> Result<(), ShardError> {
        let is_answer = matches!(intent, Intent::Reply(_) | Intent::Progress(_));
        if is_answer
            || body.signature().is_some()
            || to.key().is_none()
            || !self.records.semantics.guards_calls()
        {
            return Ok(());
        }
        let data = body.data().unwrap_or_default();
        let Some((method, Some(_))) = call_in(&data) else {
            return Ok(());
        };
        let Some(program) = self.program(sender.program)?.filter(|it| it.is_standard()) else {
            return Ok(());
        };
        let to = &self.programs.stored(to.clone());
        let is_due_time = *to == sender.address && data.property("schedule").is_some();
        if let Some(known) = program.interface(to.name())
            && !is_due_time
        {
            body.sign(known.method(&method));
            return Ok(());
        }
        let serving = self.serving(to)?;
        let deployed = serving
            .as_ref()
            .and_then(|(_, it, _)| it.interface(to.name()));
        let signatures = Signatures {
            reader: &*self.records.store,
            worker: to,
            deployed,
        };
        if is_due_time {
            body.sign(signatures.of_due_time(&data)?.as_ref());
        } else if deployed.is_some()
            && let Some(version) =
                first_version(signatures.reader, to, sender.program, || program.exported())?
        {
            body.sign(signatures.at_version(&method, version)?.as_ref());
        }
        Ok(())
    }

    /// Signs a delayed message of an earlier release, before it gets the time of its delivery.
    pub(in crate::shard) fn sign_delayed(&self, message: &mut Message) -> Result<(), ShardError> {
        let signatures = Signatures {
            reader: &*self.records.store,
            worker: &message.to,
            deployed: None,
        };
        let written = signatures.of_message(message)?;
        message.body.sign(written.as_ref());
        Ok(())
    }
}

impl Workers {
    /// Signs a client's message with the deployed class, or with the one that a running workflow has.
    pub(in crate::shard) fn sign_request(
        &mut self,
        to: &Address,
        body: &mut Body,
    ) -> Result<(), ShardError> {
        if !self.routing.records.semantics.guards_calls() {
            return Ok(());
        }
        let Some((_, mut program, facts)) = self.routing.serving(to)? else {
            return Ok(());
        };
        if facts.workflow
            && program.interface(to.name()).is_some()
            && let Some((handle, instance)) = self.cache.take(to, &*self.routing.records.store)?
        {
            let is_running = instance.record.status == InstanceStatus::Running;
            let id = instance.record.program;
            self.cache.put(handle, instance);
            if is_running && let Some(own) = self.routing.program(id)? {
                program = own;
            }
        }
        if let Some(interface) = program.interface(to.name()) {
            body.sign_for(interface);
        }
        Ok(())
    }
}

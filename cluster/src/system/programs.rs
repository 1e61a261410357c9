//! Stores programs by content hash and assigns names to them. A name can be assigned only to an installed program that
//! exports it.

use bytes::Bytes;
use transport::Namespace;

use super::command::{ActivateNames, DeployedBy};
use super::state::{
    ActiveName, ProgramInfo, SystemError, SystemState, WorkerOrigin, require_cluster,
};
use crate::codes;
use crate::entries::outcome::Rejection;
use crate::keys;
use crate::message::ProgramId;
use crate::program::{self, storage};
use crate::store::{StateRead, StateStore};

pub(super) fn install(
    state: &mut SystemState,
    store: &mut dyn StateStore,
    bytes: &Bytes,
) -> Result<(), Rejection> {
    require_cluster(state)?;
    let program::Inspected {
        id,
        workers,
        subscriptions,
        later_names,
    } = program::inspect(bytes, state.semantics)?;
    state.renames.install(store, id, later_names);
    state.programs.entry(id).or_insert_with(|| {
        let info = ProgramInfo {
            bytes: bytes.len() as u64,
            workers,
            subscriptions,
            installed_ms: state.time_ms,
        };
        store.put(&keys::system_program(id), keys::encode_record(&(id, &info)));
        info
    });
    Ok(())
}

/// Stores the content of a program that [`install`] has accepted.
pub(super) fn write(
    state: &SystemState,
    store: &mut dyn StateStore,
    bytes: &Bytes,
) -> Result<(), SystemError> {
    let id = ProgramId(*blake3::hash(bytes).as_bytes());
    if state.semantics.shares_programs() {
        storage::write(store, id, bytes, 0)?;
        store.delete(&keys::program(id));
    } else {
        store.put(&keys::program(id), bytes.clone());
    }
    Ok(())
}

/// Forgets programs, unless one of them has been deployed again.
pub(super) fn remove(
    state: &mut SystemState,
    store: &mut dyn StateStore,
    ids: &[ProgramId],
) -> Result<(), Rejection> {
    if state
        .names
        .values()
        .any(|active| ids.contains(&active.program))
    {
        return Err(Rejection::new(
            codes::SUPERSEDED,
            "one of the programs has been deployed again",
        ));
    }
    for id in ids {
        state.programs.remove(id);
        state.renames.remove(store, *id);
        store.delete(&keys::system_program(*id));
        store.delete(&keys::program(*id));
    }
    for ((namespace, name, id), _) in state
        .deployers
        .extract_if(.., |(.., id), _| ids.contains(id))
    {
        store.delete(&keys::system_deployer(&namespace, &name, id));
    }
    Ok(())
}

pub(super) fn activate(
    state: &mut SystemState,
    store: &mut dyn StateStore,
    change: &ActivateNames,
) -> Result<(), Rejection> {
    require_cluster(state)?;
    for (name, id) in &change.names {
        let Some(info) = state.programs.get(id) else {
            return Err(Rejection::new(
                codes::UNKNOWN_PROGRAM,
                format!("the program {id} for {name} is not installed; install it first"),
            ));
        };
        if !info.workers.contains(name) {
            return Err(Rejection::new(
                codes::UNKNOWN_WORKER,
                format!("the program {id} exports no worker {name}"),
            ));
        }
    }
    let version = state.version + 1;
    for (name, program) in &change.names {
        let active = ActiveName {
            program: *program,
            version,
        };
        let id = (change.namespace.clone(), name.clone());
        store.put(
            &keys::system_name(&change.namespace, name),
            keys::encode_record(&(&id, &active)),
        );
        state.names.insert(id, active);
    }
    for name in &change.removed {
        state
            .names
            .remove(&(change.namespace.clone(), name.clone()));
        store.delete(&keys::system_name(&change.namespace, name));
    }
    let deployed = &state.names;
    let is_deployed =
        |name: &str| deployed.contains_key(&(change.namespace.clone(), name.to_owned()));
    state
        .renames
        .activate(store, &change.namespace, &change.names, is_deployed);
    Ok(())
}

pub(super) fn record_deployer(
    state: &mut SystemState,
    store: &mut dyn StateStore,
    deploy: &DeployedBy,
) {
    for (name, program) in &deploy.workers {
        let id = (deploy.namespace.clone(), name.clone(), *program);
        let key = keys::system_deployer(&deploy.namespace, name, *program);
        store.put(&key, keys::encode_record(&(&id, &deploy.client)));
        state.deployers.insert(id, deploy.client.clone());
    }
}

pub(super) fn set_origins(
    state: &mut SystemState,
    store: &mut dyn StateStore,
    namespace: &Namespace,
    origins: &[(String, Option<WorkerOrigin>)],
) -> Result<(), Rejection> {
    if !state.semantics.tracks_projects() {
        return Err(Rejection::new(
            codes::SEMANTICS,
            "projects need semantics version 5",
        ));
    }
    for (name, origin) in origins {
        let (id, key) = (
            (namespace.clone(), name.clone()),
            keys::system_origin(namespace, name),
        );
        if let Some(origin) = origin {
            store.put(&key, keys::encode_record(&(&id, origin)));
            state.origins.insert(id, origin.clone());
        } else {
            store.delete(&key);
            state.origins.remove(&id);
        }
    }
    Ok(())
}

pub(super) fn read(store: &dyn StateRead, id: ProgramId) -> Result<Option<Bytes>, SystemError> {
    Ok(storage::read(store, id)?)
}

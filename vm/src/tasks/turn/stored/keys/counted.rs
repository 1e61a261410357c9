//! The keys of semantics version 4, the last version that needs this file. Its behaviour is frozen.
//!
//! Only requests to services have keys, and there is no ledger. A new key derives from the run and its count of calls,
//! so it does not survive a restore.

use crate::protocol::{StepKey, explicit_key, request_of, step_hash};
use crate::tasks::table::RequestHash;
use crate::tasks::turn::Scheduler;
use crate::tasks::turn::keys::{Outgoing, Prepared, RequestKey};
use js::data::{Address, Data};
use js::error::Trap;

pub(super) fn prepare(
    turn: &mut Scheduler<'_, '_>,
    to: &Address,
    request: &Outgoing<'_>,
) -> Result<Prepared, Trap> {
    let key = match &request.explicit {
        _ if !turn.may_be_service(to) => None,
        Some(name) => {
            let key = explicit_key(&turn.setting.core.identity.address, name);
            Some(RequestKey {
                key,
                hash: None,
                may_repeat: true,
                repeats_step: turn.is_saga_step(key),
            })
        }
        None => Some(choose_key(turn, &to.name, request.message)?),
    };
    Ok(Prepared {
        key,
        ..Prepared::default()
    })
}

fn choose_key(
    turn: &mut Scheduler<'_, '_>,
    service: &str,
    message: &Data,
) -> Result<RequestKey, Trap> {
    let (run, sequence) = (turn.setting.core.identity.run, turn.changes.calls);
    // A race that this job has lost leaves a doubt.
    turn.follow_events();
    let content = request_of(service, message);
    let hash = step_hash(b"request", &[service.as_bytes(), &content]);
    let logs = turn.open_key_logs();
    let logged = turn.unused_keys(&logs, Some(hash)).next();
    let logged = logged.map(|logged| logged.key);
    let used = logged.or_else(|| key_in_doubt(turn, service, hash));
    let new = || StepKey(step_hash(b"task", &[&run, &sequence.to_le_bytes(), &hash]));
    let key = used.unwrap_or_else(new);
    let repeats_step = used.is_some() && turn.is_saga_step(key);
    if used.is_some() {
        turn.take_key(key);
    }
    turn.log_key(&logs, hash, key)?;
    Ok(RequestKey {
        key,
        hash: Some(hash),
        may_repeat: used.is_some(),
        repeats_step,
    })
}

fn key_in_doubt(turn: &mut Scheduler<'_, '_>, service: &str, hash: RequestHash) -> Option<StepKey> {
    let owner = turn.handler_of(turn.machine.state.scope);
    let mut doubts = turn.changes.table.doubts.iter();
    let key = (doubts.find(|doubt| doubt.hash == hash && doubt.owner == owner))?.key;
    turn.note_inherited_key(service);
    Some(key)
}

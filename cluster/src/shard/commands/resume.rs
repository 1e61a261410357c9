//! `Resume`: migrates a suspended run to the program with the fix, and continues it. If the migration is refused,
//! nothing changes. A failed workflow only becomes a suspended one, because its migration has yet to be checked.

use super::kill::require_running;
use crate::codes;
use crate::entries::command::ResumeRequest;
use crate::entries::outcome::{Outcome, Rejection};
use crate::shard::{Shard, ShardError};

pub(crate) fn apply(
    shard: &mut Shard,
    request: &ResumeRequest,
    decision: Option<&crate::Body>,
) -> Result<Outcome, ShardError> {
    let target = &request.target;
    shard.request(&request.gateway, target, |workers| {
        if let Some(revived) = workers.revive(target)? {
            return Ok(revived.err());
        }
        if let Some(rejection) =
            require_running(workers, target)?.or_else(|| workers.routing.worker_paused(target))
        {
            return Ok(Some(rejection));
        }
        if let Some(migration) = &request.migration
            && workers.migrate_checked(migration)?.as_deref() != Ok(&[true])
        {
            let message =
                format!("{target} cannot migrate to the deployed program, and stays suspended");
            return Ok(Some(Rejection::new(codes::NOT_RESUMED, message)));
        }
        workers.pause(target, false)?;
        let decision = decision
            .cloned()
            .unwrap_or_else(|| crate::Body::from_data(vm::Data::Null));
        workers.end_suspension(target, &request.gateway.stamp, decision)?;
        workers.run_queue()?;
        Ok(None)
    })
}

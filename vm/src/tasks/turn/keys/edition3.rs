//! The keys of edition 3. The runtime's steps record their own requests, and name the key of each.
//!
//! The invariant is theirs: a name stands for one effect of one instance, in all tries and after a restore. The
//! scheduler only hashes it with the run's salt, and keeps no record.

use super::{Outgoing, Prepared, RequestKey};
use crate::protocol::{CallContext, Cause, KeyOrigin, recorded_key};
use crate::tasks::turn::Scheduler;
use crate::tasks::turn::requests::{Label, Recorded};
use js::data::Address;

pub(super) fn prepare(
    turn: &Scheduler<'_, '_>,
    to: &Address,
    request: &mut Outgoing<'_>,
) -> Prepared {
    let Some(name) = request.explicit.as_deref() else {
        return Prepared::default();
    };
    let key = recorded_key(turn.setting.core.key_salt, name);
    let Recorded {
        step,
        is_undo,
        is_resent,
    } = std::mem::take(&mut request.recorded);
    let is_service = turn.may_be_service(to);
    let key_origin = if is_resent {
        KeyOrigin::Repeated
    } else {
        KeyOrigin::New
    };
    Prepared {
        key: is_service.then_some(RequestKey {
            key,
            hash: None,
            may_repeat: is_resent,
            repeats_step: false,
        }),
        label: Label {
            cause: (!is_service).then(|| Cause::new(key.0)),
            context: (step.is_some() || is_resent).then(|| {
                Box::new(CallContext {
                    step,
                    is_undo,
                    key_origin,
                })
            }),
            span: None,
        },
        ..Prepared::default()
    }
}

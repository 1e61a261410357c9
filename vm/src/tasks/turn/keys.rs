//! The idempotency keys of requests and children. The runtime's steps record their own requests, and name the key of each.
//!
//! The invariant is theirs: a name stands for one effect of one instance, in all tries and after a restore. The
//! scheduler only hashes it with the run's salt, and keeps no record.

use crate::protocol::{CallContext, Cause, KeyOrigin, StepKey, recorded_key};
use crate::tasks::table::RequestHash;
use crate::tasks::turn::Scheduler;
use crate::tasks::turn::requests::{Label, Recorded};
use js::data::{Address, Data};

/// A request or child that the script is about to send or start.
pub(super) struct Outgoing<'a> {
    /// It is replaced with the first version of the request if that differs.
    pub(super) message: &'a mut Data,
    pub(super) explicit: Option<String>,
    pub(super) awaits_reply: bool,
    pub(super) has_retry: bool,
    pub(super) timeout_ms: Option<u64>,
    pub(super) recorded: Recorded,
}

/// How a request is sent.
#[derive(Default)]
pub(super) struct Prepared {
    /// Set if the target may be a service.
    pub(super) key: Option<RequestKey>,
    pub(super) label: Label,
    /// Set if the request must not be sent again.
    pub(super) repeat: Option<Repeat>,
    /// Whether the ledger has a record under the next sequence number.
    pub(super) is_recorded: bool,
}

/// An earlier request to a worker or child that takes the place of a new one.
pub(super) enum Repeat {
    Answered(Data),
    /// The position of its open call.
    Open(usize),
}

pub(super) struct RequestKey {
    pub(super) key: StepKey,
    /// `None` if the script chose the key.
    pub(super) hash: Option<RequestHash>,
    /// Whether an earlier request may have used the key.
    pub(super) may_repeat: bool,
    /// Whether it repeats a step of the current saga.
    pub(super) repeats_step: bool,
}

impl Scheduler<'_, '_> {
    /// Gives a request the key that the runtime has named.
    pub(super) fn prepare_named(&self, to: &Address, request: &mut Outgoing<'_>) -> Prepared {
        let Some(name) = request.explicit.as_deref() else {
            return Prepared::default();
        };
        let key = recorded_key(self.setting.core.key_salt, name);
        let Recorded {
            step,
            is_undo,
            is_resent,
            has_undos,
        } = std::mem::take(&mut request.recorded);
        let is_service = self.may_be_service(to);
        let key_origin = if is_resent {
            KeyOrigin::Repeated
        } else {
            KeyOrigin::New
        };
        let cause = if has_undos {
            Cause::with_undos(key.0)
        } else {
            Cause::new(key.0)
        };
        Prepared {
            key: is_service.then_some(RequestKey {
                key,
                hash: None,
                may_repeat: is_resent,
                repeats_step: false,
            }),
            label: Label {
                cause: (!is_service).then_some(cause),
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
}

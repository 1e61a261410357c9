//! Reports the requests that a leader sends to a service again because it has lost track of them.
//!
//! The caller sees a single attempt, so only the leader can tell an operator whose service ignores idempotency keys.

use std::collections::BTreeMap;
use std::time::Duration;

use cluster::dispatch::Dispatch;
use parking_lot::Mutex;
use tokio::time::Instant;
use transport::{Address, MessageId};

use crate::types::Problem;

const REPORTED_FOR: Duration = Duration::from_secs(60 * 60);
/// The most services that are listed, because every status report carries them.
const LISTED_MAX: usize = 5;

/// For each service, the number of such requests and the time of the latest.
#[derive(Default)]
pub(crate) struct Repeats(Mutex<BTreeMap<Address, (u64, Instant)>>);

impl Repeats {
    pub(crate) fn note(&self, request: &Dispatch) {
        tracing::warn!(
            service = %request.service,
            caller = request.from.as_ref().map(ToString::to_string),
            key = %MessageId(request.key.0),
            "sent a request again that its service may have performed"
        );
        let mut services = self.0.lock();
        let count = services.get(&request.service).map_or(0, |it| it.0);
        services.insert(request.service.clone(), (count + 1, Instant::now()));
    }

    pub(crate) fn problems(&self) -> Vec<Problem> {
        let mut services = self.0.lock();
        services.retain(|_, (_, at)| at.elapsed() < REPORTED_FOR);
        let describe = |(service, (count, _)): (&Address, &(u64, Instant))| {
            let (name, namespace) = (service.name(), service.namespace());
            let text = format!(
                "after a failover, it has repeated {count} of the requests to the service {name} in the namespace \
                 {namespace}"
            );
            Problem::warning("repeat", text)
        };
        services.iter().take(LISTED_MAX).map(describe).collect()
    }
}

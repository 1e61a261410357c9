//! Verifies a program before the system group stores it.

use crate::codes;
use crate::engine::script;
use crate::entries::outcome::Rejection;
use crate::message::ProgramId;
use vm::options::Subscription;

/// The metadata that the system group stores for a program.
pub(crate) struct Inspected {
    /// Its hash.
    pub id: ProgramId,
    /// The names of the workers that it exports.
    pub workers: Vec<String>,
    /// The bus subscriptions of the exported workers.
    pub subscriptions: Vec<(String, Subscription)>,
}

/// Verifies an encoded program and extracts its metadata.
pub(crate) fn inspect(bytes: &[u8]) -> Result<Inspected, Rejection> {
    let id = ProgramId(*blake3::hash(bytes).as_bytes());
    match script::decode(bytes) {
        Ok(program) => {
            let exported = || program.workers().filter(|worker| worker.exported);
            let subscription = |worker: &vm::WorkerDefinition| {
                let subscription = worker.options.subscribe.clone()?;
                Some((worker.name.clone(), subscription))
            };
            Ok(Inspected {
                id,
                workers: exported().map(|worker| worker.name.clone()).collect(),
                subscriptions: exported().filter_map(subscription).collect(),
            })
        }
        Err(reason) => Err(Rejection::new(
            codes::BAD_PROGRAM,
            format!("invalid or unsupported program: {reason}"),
        )),
    }
}

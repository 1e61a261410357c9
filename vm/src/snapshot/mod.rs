//! Snapshots: the versioned encoding in which the host stores a run between turns.
//!
//! Decoding is bounded and validates the run against its program, so corrupt bytes never reach the interpreter.

mod segmented;
mod tasks;

use std::borrow::Cow;
use std::sync::Arc;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::commands::instruction::WorkerIndex;
use crate::program::{Program, ProgramHash};
use crate::protocol::spans::OpenSpans;
use crate::protocol::{Identity, KeySalt, Phase, RunCore};
use crate::tasks::table::Anchors;
use crate::trees::check::{Inconsistency, RunParts};
use crate::trees::{Branch, Extension, RequestTracker, SentByBranch, Shared, Tree};
use crate::worker::Worker;
use js::data::{Address, Data};
use js::limits::Limits;
use js::segments::{Output, SegmentCache};

/// The first byte of a snapshot in the base format.
pub const SNAPSHOT_VERSION: u8 = 2;

/// The version byte of the base format followed by each branch's idempotency key state.
const WITH_REQUESTS: u8 = 3;

/// `WITH_REQUESTS`, followed by the step ids of a migrated run.
const WITH_STEP_IDS: u8 = 4;

/// `WITH_STEP_IDS`, followed by an [`Extension`].
const WITH_EXTENSION: u8 = 5;

/// `WITH_EXTENSION`, followed by the table and the image of an async or class worker.
const WITH_TASKS: u8 = 6;

/// `WITH_EXTENSION`, followed by the run's cause and renewals, the ledger of its table, and its tasks if they have started.
const WITH_LEDGER: u8 = 7;

/// The open spans of a traced run and their anchors, followed by a snapshot in one of the other formats.
const WITH_SPANS: u8 = 8;

/// The salt of the run's keys, followed by a snapshot in one of the formats above.
const WITH_SALT: u8 = 9;

/// The writes of a tree's open attempts, followed by a snapshot in one of the formats above.
const WITH_SENT: u8 = 10;

/// The reason why a snapshot is invalid.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SnapshotError {
    /// The snapshot has an unsupported format version.
    #[error(
        "unsupported snapshot format {found}; this version reads formats {SNAPSHOT_VERSION} to {WITH_SENT}"
    )]
    Version {
        /// The version found.
        found: u8,
    },
    /// The snapshot's encoding is invalid.
    #[error("cannot decode the snapshot: {0}")]
    Malformed(String),
    /// The snapshot belongs to another program.
    #[error("the snapshot belongs to program {0}")]
    OtherProgram(ProgramHash),
    /// The run is inconsistent with its program.
    #[error("the snapshot does not match its program: {0}")]
    Mismatch(&'static str),
    /// The run's state exceeds the size limit.
    #[error("the snapshot is too large: {0}")]
    TooLarge(String),
}

/// The initial buffer size. Most snapshots fit, which saves about five reallocations.
const INITIAL_BYTES: usize = 256;

/// The base format. It borrows from the run when encoding.
#[derive(Serialize, Deserialize)]
struct Stored<'a> {
    program: ProgramHash,
    definition: u32,
    identity: Cow<'a, Identity>,
    phase: Phase,
    config: Cow<'a, Data>,
    outbox: Cow<'a, Option<Address>>,
    branches: Cow<'a, [Shared<Branch>]>,
    spawns: u64,
    timers: u64,
    calls: u64,
    step: u64,
}

impl Worker {
    /// Encodes the run, together with the hash of its program.
    pub fn encode(&self, program: &Program) -> Vec<u8> {
        let mut out = Output::plain(Vec::with_capacity(INITIAL_BYTES));
        self.write(program, &mut out);
        out.into_bytes()
    }

    /// Returns the bytes of [`Worker::encode`] in segments. For the large parts that have not changed since an earlier
    /// call with the same cache, it returns clones of the earlier segments instead of encoding them again.
    pub fn encode_segments(&self, program: &Program, cache: &mut SegmentCache) -> Vec<Bytes> {
        let mut out = Output::segmented(cache);
        self.write(program, &mut out);
        out.into_segments()
    }

    /// Writes the optional parts that precede the version of the rest.
    fn write_prefixes(&self, out: &mut Output<'_>) {
        let sent = SentByBranch::of(&self.tree.branches);
        if !sent.is_empty() {
            out.push(WITH_SENT);
            out.serialize(&sent);
        }
        if let Some(salt) = &self.core.key_salt {
            out.push(WITH_SALT);
            out.serialize(salt);
        }
        if let Some(spans) = &self.core.spans {
            out.push(WITH_SPANS);
            let anchors = self.tasks.as_ref().map(|tasks| &tasks.table().anchors);
            out.serialize(&(spans, anchors));
        }
    }

    fn write(&self, program: &Program, out: &mut Output<'_>) {
        self.write_prefixes(out);
        let stored = Stored {
            program: program.hash(),
            definition: self.core.definition.0,
            identity: Cow::Borrowed(&self.core.identity),
            phase: self.core.phase,
            config: Cow::Borrowed(&self.core.config),
            outbox: Cow::Borrowed(&self.core.outbox),
            branches: Cow::Borrowed(&self.tree.branches),
            spawns: self.core.spawns,
            timers: self.core.timers,
            calls: self.core.calls,
            step: self.core.step,
        };
        let requests: Vec<&RequestTracker> = self
            .tree
            .branches
            .iter()
            .map(|branch| &branch.requests)
            .collect();
        let has_requests = requests
            .iter()
            .any(|requests| **requests != RequestTracker::default());
        let extension = Extension::of(&self.tree.branches, self.core.sagas.as_deref());
        let ledger = self.tasks.as_ref().map(|tasks| &tasks.table().ledger);
        let ledger = ledger.filter(|ledger| !ledger.is_empty());
        let version = match (has_requests, self.tree.step_ids.is_empty()) {
            _ if ledger.is_some() || self.core.cause.is_some() || self.core.renewals.is_some() => {
                WITH_LEDGER
            }
            _ if self.tasks.is_some() => WITH_TASKS,
            _ if !extension.is_empty() => WITH_EXTENSION,
            (_, false) => WITH_STEP_IDS,
            (true, true) => WITH_REQUESTS,
            (false, true) => SNAPSHOT_VERSION,
        };
        out.push(version);
        if out.is_segmented() {
            segmented::write_stored(&stored, out);
        } else {
            out.serialize(&stored);
        }
        match version {
            WITH_EXTENSION.. => {
                out.serialize(&(&requests, &self.tree.step_ids, &extension));
            }
            WITH_STEP_IDS => out.serialize(&(&requests, &self.tree.step_ids)),
            WITH_REQUESTS => out.serialize(&requests),
            _ => {}
        }
        if version == WITH_LEDGER {
            out.serialize(&(
                self.core.cause,
                self.core.keys_follow_cause,
                &self.core.renewals,
            ));
            match ledger.filter(|_| out.is_segmented()) {
                Some(ledger) => segmented::write_ledger(ledger, out),
                None => out.serialize(&ledger),
            }
        }
        if let Some(own) = &self.tasks {
            tasks::write(own, program, out);
        }
    }

    /// Decodes a run and validates it against its program.
    pub fn decode(
        bytes: &[u8],
        program: &Program,
        limits: &Limits,
    ) -> Result<Worker, SnapshotError> {
        let malformed = |error: postcard::Error| SnapshotError::Malformed(error.to_string());
        let (sent, bytes) = take_sent(bytes).map_err(malformed)?;
        let (salt, bytes) = take_salt(bytes).map_err(malformed)?;
        let ((spans, anchors), bytes) = take_spans(bytes).map_err(malformed)?;
        let Some((version, content)) = bytes.split_first() else {
            return Err(SnapshotError::Malformed("the input is empty".to_owned()));
        };
        if !matches!(*version, SNAPSHOT_VERSION..=WITH_LEDGER) {
            return Err(SnapshotError::Version { found: *version });
        }
        let decoded = postcard::take_from_bytes::<Stored<'_>>(content);
        let (stored, mut rest) = decoded.map_err(malformed)?;
        let (mut requests, mut step_ids): (Vec<RequestTracker>, Vec<(u32, u32)>) =
            Default::default();
        if *version != SNAPSHOT_VERSION {
            (requests, rest) = postcard::take_from_bytes(rest).map_err(malformed)?;
        }
        if *version >= WITH_STEP_IDS {
            (step_ids, rest) = postcard::take_from_bytes(rest).map_err(malformed)?;
        }
        let mut extension = Extension::default();
        if *version >= WITH_EXTENSION {
            (extension, rest) = postcard::take_from_bytes(rest).map_err(malformed)?;
        }
        if *version < WITH_TASKS && !rest.is_empty() {
            return Err(SnapshotError::Malformed(
                "unexpected trailing bytes".to_owned(),
            ));
        }
        if stored.program != program.hash() {
            return Err(SnapshotError::OtherProgram(stored.program));
        }
        let mut worker = restore(stored, salt);
        (worker.tree.step_ids, worker.core.spans) = (step_ids, spans);
        if *version != SNAPSHOT_VERSION && requests.len() != worker.tree.branches.len() {
            return Err(SnapshotError::Mismatch(
                "the request trackers do not match the branches",
            ));
        }
        for (branch, requests) in worker.tree.branches.iter_mut().zip(requests) {
            branch.requests = requests;
        }
        let mismatch = SnapshotError::Mismatch("the extension refers to a missing branch");
        let restored = extension.restore(&mut worker.tree.branches);
        (restored.and(sent.restore(&mut worker.tree.branches))).ok_or(mismatch)?;
        worker.core.sagas = extension.sagas.map(|sagas| Box::new(sagas.into_owned()));
        let (core, mut ledger) = (&mut worker.core, None);
        if *version == WITH_LEDGER {
            (
                (core.cause, core.keys_follow_cause, core.renewals, ledger),
                rest,
            ) = postcard::take_from_bytes(rest).map_err(malformed)?;
        }
        if *version == WITH_TASKS || ledger.is_some() || !rest.is_empty() {
            worker.tasks = Some(Box::new(tasks::decode(
                rest,
                (ledger, anchors),
                &worker,
                program,
            )?));
        }
        check(&worker, program, limits)?;
        Ok(worker)
    }
}

/// Splits off what [`WITH_SENT`] puts before a snapshot.
fn take_sent(bytes: &[u8]) -> postcard::Result<(SentByBranch<'static>, &[u8])> {
    match bytes {
        [WITH_SENT, rest @ ..] => postcard::take_from_bytes(rest),
        _ => Ok((SentByBranch::default(), bytes)),
    }
}

/// Splits off what [`WITH_SALT`] puts before a snapshot.
fn take_salt(bytes: &[u8]) -> postcard::Result<(Option<KeySalt>, &[u8])> {
    let [WITH_SALT, rest @ ..] = bytes else {
        return Ok((None, bytes));
    };
    let (salt, rest) = postcard::take_from_bytes(rest)?;
    Ok((Some(salt), rest))
}

/// The open spans of a run, and their anchors.
type StoredSpans = (Option<Arc<OpenSpans>>, Option<Anchors>);

/// Splits off what [`WITH_SPANS`] puts before a snapshot.
fn take_spans(bytes: &[u8]) -> postcard::Result<(StoredSpans, &[u8])> {
    let [WITH_SPANS, rest @ ..] = bytes else {
        return Ok(((None, None), bytes));
    };
    let ((open, anchors), rest) = postcard::take_from_bytes(rest)?;
    Ok(((Some(open), anchors), rest))
}

/// Checks that a run is consistent with its program.
pub(crate) fn check(
    worker: &Worker,
    program: &Program,
    limits: &Limits,
) -> Result<(), SnapshotError> {
    let parts = RunParts {
        core: &worker.core,
        tree: &worker.tree,
        heap_bytes: (worker.tasks.as_ref()).map(|tasks| tasks.image.stored_bytes()),
    };
    crate::trees::check::check(&parts, program, limits).map_err(|error| match error {
        Inconsistency::Mismatch(reason) => SnapshotError::Mismatch(reason),
        Inconsistency::TooLarge(message) => SnapshotError::TooLarge(message),
    })
}

fn restore(stored: Stored<'_>, key_salt: Option<KeySalt>) -> Worker {
    let core = RunCore {
        definition: WorkerIndex(stored.definition),
        identity: stored.identity.into_owned(),
        phase: stored.phase,
        config: stored.config.into_owned(),
        outbox: stored.outbox.into_owned(),
        spawns: stored.spawns,
        timers: stored.timers,
        calls: stored.calls,
        step: stored.step,
        sagas: None,
        cause: None,
        keys_follow_cause: false,
        key_salt,
        renewals: None,
        spans: None,
    };
    let tree = Tree {
        branches: stored.branches.into_owned(),
        step_ids: Vec::new(),
    };
    Worker {
        core,
        tree,
        tasks: None,
    }
}

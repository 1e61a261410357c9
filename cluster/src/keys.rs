//! Defines the store keys of a group's records, and the encoding of records.
//!
//! The first byte of a key identifies its family. Numbers are big-endian, so byte order equals numeric order. Strings
//! are escaped and terminated, so they never run into the next part.

pub(crate) mod erasures;
pub(crate) mod index;
mod labels;
mod reading;
pub(crate) mod tables;

use bytes::Bytes;
use serde::Serialize;
use serde::de::DeserializeOwned;
use transport::codec;
use transport::{
    Address, DecodeError, HybridTime, Incarnation, MessageId, Namespace, NodeId, ShardId,
};
use vm::Semantics;
use vm::reactive::Part;

use crate::message::ProgramId;
use crate::record::{DisplayStatus, HistoryRecord, LAST_UNRECORDED_SEMANTICS, StepDetails};
use crate::store::VALUE_BYTES_MAX;

pub(crate) use labels::{decode_labels, encode_labels};
pub use reading::QueryError;
pub(crate) use reading::{decode, number_of, step};

/// The first byte of the raft adapter's own keys (applied id, membership), committed atomically with the state.
pub const ADAPTER_PREFIX: u8 = 0;

pub(crate) const META: u8 = b'M';
pub(crate) const LIMITS: u8 = b'L';
pub(crate) const AGREEMENT: u8 = b'V';
pub(crate) const PROGRAM: u8 = b'p';
pub(crate) const NAME: u8 = b'n';
pub(crate) const INSTANCE: u8 = b'i';
pub(crate) const MAILBOX: u8 = b'b';
pub(crate) const QUEUE: u8 = b'q';
pub(crate) const OUTBOUND: u8 = b'c';
pub(crate) const PARCEL: u8 = b'o';
pub(crate) const INBOUND: u8 = b'd';
pub(crate) const INCARNATIONS: u8 = b'I';
pub(crate) const CUT: u8 = b'K';
pub(crate) const SEMANTICS: u8 = b's';
pub(crate) const GATEWAY: u8 = b'w';
pub(crate) const IDEMPOTENCY: u8 = b'k';
pub(crate) const IDEMPOTENCY_EXPIRY: u8 = b'l';
pub(crate) const TIMER: u8 = b't';
pub(crate) const HISTORY: u8 = b'h';
pub(crate) const MESSAGE: u8 = b'm';
pub(crate) const MESSAGE_AGE: u8 = b'a';
pub(crate) const OUTPUT: u8 = b'u';
pub(crate) const DEAD_LETTER: u8 = b'x';
pub(crate) const PIECE: u8 = b'j';
pub(crate) const SERVICE: u8 = b'e';
pub(crate) const SERVICE_ITEM: u8 = b'f';
pub(crate) const WATCHED: u8 = b'r';
pub(crate) const DISPATCHER: u8 = b'g';
pub(crate) const REQUEST: u8 = b'y';
pub(crate) const REQUEST_INDEX: u8 = b'z';
pub(crate) const FRAME: u8 = b'F';
pub(crate) const REPLY: u8 = b'R';
pub(crate) const INSTANCE_COUNTS: u8 = b'S';
pub(crate) const LIMITS_SINCE: u8 = b'P';
pub(crate) const SERVING_SINCE: u8 = b'N';
pub(crate) const CALLER: u8 = b'W';
pub(crate) const LIMITER: u8 = b'G';
pub(crate) const LIMITER_QUEUE: u8 = b'H';
pub(crate) const LIMITER_STARTS: u8 = b'5';
pub(crate) const SLOT_HOLDER: u8 = b'6';
pub(crate) const DUE_RUN: u8 = b'7';
pub(crate) const MISSED_TIMES: u8 = b'8';
pub(crate) const REPLY_INDEX: u8 = b'9';
pub(crate) const SLOT_REQUEST: u8 = b'J';
pub(crate) const SCHEDULED: u8 = b'T';
pub(crate) const PAUSED_SCHEDULE: u8 = b'U';
pub(crate) const LABELS: u8 = b'X';
pub(crate) const LABELLED: u8 = b'Y';
pub(crate) const WEBHOOK_SECRET: u8 = b'Q';
pub(crate) const PENDING_MIGRATION: u8 = b'Z';
pub(crate) const INDEX: u8 = b'3';
pub(crate) const KEPT_INPUT: u8 = b'!';
pub(crate) const DELAYED: u8 = b'@';
/// The messages that wait for the start of a workflow.
pub(crate) const EARLY: u8 = b'^';
/// The stored results of keyed steps.
pub(crate) const STEP_RESULT: u8 = b'#';
pub(crate) const SHARED_PROGRAMS: u8 = b'&';
/// The rows of tables, and the list of each instance's tables.
pub(crate) const TABLE: u8 = b'|';
pub(crate) const TABLE_LIST: u8 = b'{';
/// The actors that wait for the conversion of a table.
pub(crate) const CONVERTING: u8 = b'}';
pub(crate) const ISOLATION: u8 = b'~';

/// Prefixes within [`ISOLATION`].
pub(crate) const SHARE: [u8; 2] = [ISOLATION, 0];
pub(crate) const LANES: [u8; 2] = [ISOLATION, 1];
pub(crate) const LANE_JOBS: [u8; 2] = [ISOLATION, 2];
pub(crate) const CONTROLS: [u8; 2] = [ISOLATION, 3];
pub(crate) const QUOTAS: [u8; 2] = [ISOLATION, 4];
pub(crate) const POOL: [u8; 2] = [ISOLATION, 5];
pub(crate) const TURNS: [u8; 2] = [ISOLATION, 6];
pub(crate) const GATES: [u8; 2] = [ISOLATION, 7];
pub(crate) const PERMITS: [u8; 2] = [ISOLATION, 8];
pub(crate) const CLAIMS: [u8; 2] = [ISOLATION, 9];
pub(crate) const DELIVERIES: [u8; 2] = [ISOLATION, 10];

/// The semantics version that was active before steps began to record theirs.
pub(crate) const UNRECORDED_SEMANTICS: [u8; 2] = [SEMANTICS, 0];
/// Exists while turns record the spans of their programs.
pub(crate) const TRACING: [u8; 2] = [SEMANTICS, 1];
/// The loaded releases of the time zone rules, each followed by the time at which it took effect.
pub(crate) const TIME_ZONES: [u8; 2] = [SEMANTICS, 2];
/// The record from which the salts of idempotency keys derive.
pub(crate) const KEY_SALTS: [u8; 2] = [SEMANTICS, 3];
/// The time until which new requests are withheld, since the last planned change of leader.
pub(crate) const WITHHOLDING: [u8; 2] = [SEMANTICS, 4];
/// The replaced signatures of each method.
pub(crate) const SIGNATURES: [u8; 2] = [SEMANTICS, b's'];
/// The version of the activation that first deployed each program.
pub(crate) const FIRST_VERSIONS: [u8; 2] = [SEMANTICS, b'v'];

/// The aliases of renamed workers, and the undeployed actors whose schedules are held.
pub(crate) const NAME_CHANGES: [u8; 2] = [META, NAME];

/// The records of the streams that workers consume.
pub(crate) const STREAMS: [u8; 2] = [META, b's'];

/// The kinds of timers that remove an ended run, and a step's stored result.
pub(crate) const RETIRE_TIMER: u8 = 4;
pub(crate) const STEP_RESULT_TIMER: u8 = 12;

/// Returns whether a key is that of a timer which only removes data.
pub(crate) fn is_retention_timer(key: &[u8]) -> bool {
    key.first() == Some(&TIMER) && matches!(key.get(9), Some(&(RETIRE_TIMER | STEP_RESULT_TIMER)))
}

/// The number of dead letters that were removed out of order.
pub(crate) const DEAD_LETTER_GAPS: [u8; 2] = [META, DEAD_LETTER];

/// The number of dead letters of each worker.
const DEAD_LETTER_COUNTS: [u8; 2] = [META, b'X'];

/// The ranges of times at which each schedule has started its runs.
const STARTED_TIMES: [u8; 2] = [META, b't'];

/// The end of a group's range, stored with its first shard once the group has split.
pub(crate) const GROUP_END: [u8; 1] = *b"0";

pub(crate) const SYSTEM_MEMBER: u8 = b'A';
pub(crate) const SYSTEM_SHARD: u8 = b'B';
pub(crate) const SYSTEM_PROGRAM: u8 = b'C';
pub(crate) const SYSTEM_NAME: u8 = b'D';
pub(crate) const SYSTEM_REPLICAS: u8 = b'E';
pub(crate) const SYSTEM_JOB: u8 = b'1';
pub(crate) const SYSTEM_DEPLOYER: u8 = b'2';
pub(crate) const SYSTEM_ORIGIN: u8 = b'O';
pub(crate) const SYSTEM_ZONE: u8 = b'4';
pub(crate) const SYSTEM_LAYOUT: u8 = b'0';
pub(crate) const SYSTEM_FOUNDING: u8 = b'$';
pub(crate) const SYSTEM_PAUSE: u8 = b'%';
pub(crate) const SYSTEM_TIME_ZONES: u8 = b'(';
/// Sorts before every record that can have a credential, so that the receiver of a snapshot encrypts them all.
pub(crate) const SYSTEM_CREDENTIALS: u8 = b'"';
pub(crate) const SYSTEM_SECRETS: u8 = b')';
pub(crate) const SYSTEM_COMPARED_SECRETS: u8 = b'[';
pub(crate) const SYSTEM_RENAMES: u8 = b'=';
pub(crate) const SYSTEM_WEBHOOK: u8 = b'*';
pub(crate) const SYSTEM_RELEASE: u8 = b'<';
pub(crate) const SYSTEM_ROLLOUT: u8 = b'>';
pub(crate) const SYSTEM_START: u8 = b'?';
pub(crate) const SYSTEM_CLOCKS: u8 = b'+';
pub(crate) const SYSTEM_GAPS: u8 = b';';

/// Encodes a record with a version byte.
pub(crate) fn encode_record<T: Serialize + ?Sized>(record: &T) -> Bytes {
    codec::encode(record, usize::MAX).expect("records hold only types that postcard can write")
}

/// Decodes the output of [`encode_record`] without a size limit, because each branch of an instance may hold a large
/// message.
pub(crate) fn decode_record<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, DecodeError> {
    codec::decode(bytes, usize::MAX)
}

/// Encodes a history step, followed by the delay between its input and its execution if that is known. Such a step
/// omits the client's call id (`TurnInput::omit_client_call`). Since semantics version 5, its details follow.
pub(crate) fn encode_step(step: &HistoryRecord, executed: Option<HybridTime>) -> Bytes {
    match executed {
        Some(executed) => {
            let sent = step.stamp.time.packed();
            let (later, semantics) = (
                executed.packed().saturating_sub(sent),
                *step.details.semantics.end(),
            );
            if semantics.records_semantics() {
                encode_record(&(step, later, semantics, &step.details.facts))
            } else {
                encode_record(&(step, later))
            }
        }
        None => encode_record(step),
    }
}

/// The first semantics version whose steps have an execution time.
const FIRST_TIMED_SEMANTICS: Semantics = Semantics::new(3);

/// Decodes the output of [`encode_step`].
pub(crate) fn decode_step(
    bytes: &[u8],
) -> Result<(HistoryRecord, Option<HybridTime>), DecodeError> {
    let max = 2 * VALUE_BYTES_MAX;
    let (mut step, rest) = codec::decode_first::<HistoryRecord>(bytes, max)?;
    if rest.is_empty() {
        step.details.semantics = vm::semantics::OLDEST..=Semantics::new(2);
        return Ok((step, None));
    }
    let malformed = |error: postcard::Error| DecodeError::Malformed {
        reason: error.to_string(),
    };
    let (later, rest) = postcard::take_from_bytes::<u64>(rest).map_err(malformed)?;
    if rest.is_empty() {
        step.details.semantics = FIRST_TIMED_SEMANTICS..=LAST_UNRECORDED_SEMANTICS;
    } else {
        let (version, facts) = postcard::from_bytes::<(Semantics, _)>(rest).map_err(malformed)?;
        step.details = StepDetails {
            semantics: version..=version,
            facts,
        };
    }
    step.input.restore_client_call();
    let executed = step.stamp.time.packed().saturating_add(later);
    Ok((step, Some(HybridTime::from_packed(executed))))
}

struct Key(Vec<u8>);

impl Key {
    fn new(family: u8) -> Key {
        let mut bytes = Vec::with_capacity(64);
        bytes.push(family);
        Key(bytes)
    }

    fn number(mut self, number: u64) -> Key {
        self.0.extend_from_slice(&number.to_be_bytes());
        self
    }

    fn short(mut self, number: u32) -> Key {
        self.0.extend_from_slice(&number.to_be_bytes());
        self
    }

    fn bytes(mut self, bytes: &[u8]) -> Key {
        self.0.extend_from_slice(bytes);
        self
    }

    /// Appends a string. A zero byte becomes `00 ff`, and the terminator `00 01` sorts before any longer string with
    /// this prefix.
    fn text(mut self, text: &str) -> Key {
        for byte in text.bytes() {
            self.0.push(byte);
            if byte == 0 {
                self.0.push(0xff);
            }
        }
        self.0.extend_from_slice(&[0, 1]);
        self
    }

    /// Appends a namespace. The default namespace is encoded as the empty string.
    fn namespace(self, namespace: &Namespace) -> Key {
        if *namespace == Namespace::default() {
            self.text("")
        } else {
            self.text(namespace.as_str())
        }
    }

    fn address(self, address: &Address) -> Key {
        let named = self.namespace(address.namespace()).text(address.name());
        match address.key() {
            Some(key) => named.text(key),
            None => named,
        }
    }
}

pub(crate) fn program(id: ProgramId) -> Vec<u8> {
    Key::new(PROGRAM).bytes(&id.0).0
}

pub(crate) fn name(namespace: &Namespace, name: &str) -> Vec<u8> {
    Key::new(NAME).namespace(namespace).text(name).0
}

/// The key of the migration that a worker's instances follow once their handlers have finished.
pub(crate) fn pending_migration(namespace: &Namespace, name: &str) -> Vec<u8> {
    Key::new(PENDING_MIGRATION)
        .namespace(namespace)
        .text(name)
        .0
}

/// The key of the routes along which the instances of an actor follow deploys.
pub(crate) fn routes(namespace: &Namespace, name: &str) -> Vec<u8> {
    Key(pending_migration(namespace, name)).bytes(&[0]).0
}

/// The key of a worker's position in a stream.
pub(crate) fn stream(name: &Address, stream: &str) -> Vec<u8> {
    Key(STREAMS.to_vec()).address(name).text(stream).0
}

/// The key of the turn limits in effect from a given time.
pub(crate) fn limits_since(at_ms: u64) -> Vec<u8> {
    Key::new(LIMITS_SINCE).number(at_ms).0
}

/// The key of the program that serves a name from a given time.
pub(crate) fn serving_since(name: &Address, at: HybridTime) -> Vec<u8> {
    let key = Key::new(SERVING_SINCE).address(&name.without_key());
    key.number(at.packed()).0
}

/// The key of an instance record. For a bare name, the prefix of all its instances.
pub(crate) fn instance(address: &Address) -> Vec<u8> {
    Key::new(INSTANCE).address(address).0
}

/// The prefix of all instances of a namespace.
pub(crate) fn instances_of(namespace: &Namespace) -> Vec<u8> {
    Key::new(INSTANCE).namespace(namespace).0
}

/// The key of a name's instance counts.
pub(crate) fn instance_counts(address: &Address) -> Vec<u8> {
    let key = Key(instance_counts_of(address.namespace()));
    key.text(address.name()).0
}

/// The prefix of the counts of a namespace.
pub(crate) fn instance_counts_of(namespace: &Namespace) -> Vec<u8> {
    Key(all_instance_counts()).namespace(namespace).0
}

/// The prefix of all instance counts.
pub(crate) fn all_instance_counts() -> Vec<u8> {
    Key::new(INSTANCE_COUNTS).bytes(&[0]).0
}

/// The end of the key range of instance counts. The index by status follows it, because statuses start at 1.
pub(crate) fn instance_counts_end() -> Vec<u8> {
    Key::new(INSTANCE_COUNTS).bytes(&[1]).0
}

/// The key of the total number of messages in the mailboxes of a worker's instances.
pub(crate) fn backlog(address: &Address) -> Vec<u8> {
    let key = Key(backlogs()).namespace(address.namespace());
    key.text(address.name()).0
}

/// The prefix of all mailbox counts. Its second byte cannot collide with the index by status.
pub(crate) fn backlogs() -> Vec<u8> {
    Key::new(INSTANCE_COUNTS).bytes(&[u8::MAX]).0
}

/// The index key of an instance with this status. For a bare name, the prefix of all such instances.
pub(crate) fn by_status(status: DisplayStatus, address: &Address) -> Vec<u8> {
    let key = Key::new(INSTANCE_COUNTS).bytes(&[status as u8]);
    key.address(address).0
}

/// The index prefix of a namespace's instances with this status.
pub(crate) fn by_status_in(status: DisplayStatus, namespace: &Namespace) -> Vec<u8> {
    let key = Key::new(INSTANCE_COUNTS).bytes(&[status as u8]);
    key.namespace(namespace).0
}

/// The key of one piece of a record that is too large for a single store value.
pub(crate) fn piece(key: &[u8], number: u32) -> Vec<u8> {
    Key::new(PIECE).bytes(key).short(number).0
}

/// The key of a worker's reply to the client that sent `message`.
pub(crate) fn reply(message: MessageId) -> Vec<u8> {
    Key::new(REPLY).bytes(&message.0).0
}

/// The key of the call that receives an instance's result.
pub(crate) fn caller(slot: u64) -> Vec<u8> {
    Key::new(CALLER).number(slot).0
}

/// The key of a limiter's state for one key group.
pub(crate) fn limiter(address: &Address, group: u64) -> Vec<u8> {
    Key::new(LIMITER).address(address).number(group).0
}

/// The key of a run queued at a limiter.
pub(crate) fn limiter_queue(address: &Address, group: u64, number: u64) -> Vec<u8> {
    let key = Key::new(LIMITER_QUEUE).address(address);
    key.number(group).number(number).0
}

/// The key of the recent start times that a rate limit tracks for one key group.
pub(crate) fn limiter_starts(address: &Address, group: u64) -> Vec<u8> {
    Key::new(LIMITER_STARTS).address(address).number(group).0
}

/// The key that stores the address of a run that holds a slot of a concurrency limit.
pub(crate) fn slot_holder(run: &[u8; 16]) -> Vec<u8> {
    Key::new(SLOT_HOLDER).bytes(run).0
}

/// The key of a scheduled run that waits until the runs of earlier times are queued at their limiter.
pub(crate) fn due_run(run: &Address, time_ms: u64) -> Vec<u8> {
    let key = Key::new(DUE_RUN).address(&run.without_key());
    key.number(time_ms).0
}

/// The key of the scheduled times at which a worker started no run.
pub(crate) fn missed_times(name: &Address) -> Vec<u8> {
    Key::new(MISSED_TIMES).address(name).0
}

/// The key of an index entry that orders an instance's replies to clients by time.
pub(crate) fn reply_index(slot: u64, time_ms: u64, message: MessageId) -> Vec<u8> {
    let key = Key::new(REPLY_INDEX).number(slot).number(time_ms);
    key.bytes(&message.0).0
}

/// The key of a run's request for a limiter slot.
pub(crate) fn slot_request(slot: u64) -> Vec<u8> {
    Key::new(SLOT_REQUEST).number(slot).0
}

/// The key of an active run that a schedule started.
pub(crate) fn scheduled(run: &Address, time_ms: u64) -> Vec<u8> {
    let key = Key::new(SCHEDULED).address(&run.without_key());
    key.number(time_ms).0
}

/// The key that marks a schedule as paused.
pub(crate) fn paused_schedule(name: &Address) -> Vec<u8> {
    Key::new(PAUSED_SCHEDULE).address(&name.without_key()).0
}

/// The key of the secret from which the shard derives webhook tokens.
pub(crate) fn webhook_secret() -> Vec<u8> {
    Key::new(WEBHOOK_SECRET).0
}

/// The key of the input on which a run was suspended.
pub(crate) fn kept_input(slot: u64) -> Vec<u8> {
    Key::new(KEPT_INPUT).number(slot).0
}

/// The prefix of the delayed messages to an address. The last byte separates a bare name from its instances.
pub(crate) fn delayed_to(address: &Address) -> Vec<u8> {
    Key::new(DELAYED).address(address).bytes(&[0, 0]).0
}

pub(crate) fn delayed(address: &Address, number: u64) -> Vec<u8> {
    Key(delayed_to(address)).number(number).0
}

/// The prefix of an instance's keys in the families [`EARLY`] and [`STEP_RESULT`].
pub(crate) fn of_instance(family: u8, address: &Address) -> Vec<u8> {
    Key::new(family).address(address).bytes(&[0, 0]).0
}

/// The prefix of the keys of all instances of a worker, in a family whose keys start with an address.
pub(crate) fn of_worker(family: u8, name: &Address) -> Vec<u8> {
    Key::new(family).address(&name.without_key()).0
}

/// The prefix of the early messages to an instance, or to all instances of a name.
pub(crate) fn early_to(address: &Address) -> Vec<u8> {
    Key::new(EARLY).address(address).0
}

pub(crate) fn early(address: &Address, number: u64) -> Vec<u8> {
    Key(of_instance(EARLY, address)).number(number).0
}

pub(crate) fn step_result(address: &Address, [high, low]: [u64; 2]) -> Vec<u8> {
    Key(of_instance(STEP_RESULT, address))
        .number(high)
        .number(low)
        .0
}

pub(crate) fn labels(slot: u64) -> Vec<u8> {
    Key::new(LABELS).number(slot).0
}

/// The index key of an instance with this label. For an address without a key, the prefix for the whole worker.
pub(crate) fn labelled(label: (&String, &String), address: &Address) -> Vec<u8> {
    let key = Key::new(LABELLED).namespace(address.namespace());
    let key = key.text(label.0).text(label.1).text(address.name());
    match address.key() {
        Some(instance) => key.text(instance).0,
        None => key.0,
    }
}

/// The prefix of all instances of a namespace with a label.
pub(crate) fn labelled_in(label: (&String, &String), namespace: &Namespace) -> Vec<u8> {
    let key = Key::new(LABELLED).namespace(namespace);
    key.text(label.0).text(label.1).0
}

pub(crate) fn frame(slot: u64, step: u64) -> Vec<u8> {
    Key::new(FRAME).number(slot).number(step).0
}

pub(crate) fn mailbox(slot: u64, number: u64) -> Vec<u8> {
    Key::new(MAILBOX).number(slot).number(number).0
}

pub(crate) fn queue(number: u64) -> Vec<u8> {
    Key::new(QUEUE).number(number).0
}

/// The key of a job in a lane, the per-worker queue of deferred jobs.
pub(crate) fn lane_job(lane: u64, number: u64) -> Vec<u8> {
    Key(LANE_JOBS.to_vec()).number(lane).number(number).0
}

/// The key of a row in a small table. The key order of rows has no meaning.
pub(crate) fn row<K: Serialize>(table: [u8; 2], key: &K) -> Vec<u8> {
    Key(table.to_vec()).bytes(&encode_record(key)).0
}

pub(crate) fn outbound(target: ShardId, incarnation: Incarnation) -> Vec<u8> {
    Key::new(OUTBOUND).short(target.0).short(incarnation.0).0
}

pub(crate) fn parcel(target: ShardId, incarnation: Incarnation, number: u64) -> Vec<u8> {
    let key = Key::new(PARCEL).short(target.0).short(incarnation.0);
    key.number(number).0
}

pub(crate) fn inbound(source: ShardId, incarnation: Incarnation) -> Vec<u8> {
    Key::new(INBOUND).short(source.0).short(incarnation.0).0
}

pub(crate) fn gateway(node: NodeId, sequence: u64) -> Vec<u8> {
    Key::new(GATEWAY).number(node.0).number(sequence).0
}

pub(crate) fn idempotency(scope: &[u8; 32]) -> Vec<u8> {
    Key::new(IDEMPOTENCY).bytes(scope).0
}

pub(crate) fn idempotency_expiry(at_ms: u64, scope: &[u8; 32]) -> Vec<u8> {
    Key::new(IDEMPOTENCY_EXPIRY).number(at_ms).bytes(scope).0
}

/// The key of a timer: due time, owner (`kind` and `slot`), and number.
pub(crate) fn timer(due_ms: u64, kind: u8, slot: u64, timer: u64) -> Vec<u8> {
    let key = Key::new(TIMER).number(due_ms).bytes(&[kind]);
    key.number(slot).number(timer).0
}

pub(crate) fn history(slot: u64, step: u64) -> Vec<u8> {
    Key::new(HISTORY).number(slot).number(step).0
}

pub(crate) fn message(id: MessageId) -> Vec<u8> {
    Key::new(MESSAGE).bytes(&id.0).0
}

/// The key of an index entry that orders the records of messages that caused no turn by age.
pub(crate) fn message_age(number: u64) -> Vec<u8> {
    Key::new(MESSAGE_AGE).number(number).0
}

/// The prefix of all messages whose ids begin with `tag`.
pub(crate) fn messages_of(tag: &[u8]) -> Vec<u8> {
    Key::new(MESSAGE).bytes(tag).0
}

pub(crate) fn output(slot: u64, number: u64) -> Vec<u8> {
    Key::new(OUTPUT).number(slot).number(number).0
}

pub(crate) fn dead_letter(number: u64) -> Vec<u8> {
    Key::new(DEAD_LETTER).number(number).0
}

pub(crate) fn dead_letter_count(worker: &Address) -> Vec<u8> {
    let key = Key(DEAD_LETTER_COUNTS.to_vec());
    key.address(&worker.without_key()).0
}

/// The key of the range of a schedule's started times that ends at `last_ms`.
pub(crate) fn started_times(name: &Address, last_ms: u64) -> Vec<u8> {
    let key = Key(STARTED_TIMES.to_vec()).address(&name.without_key());
    key.number(last_ms).0
}

pub(crate) fn service(address: &Address) -> Vec<u8> {
    Key::new(SERVICE).address(&address.without_key()).0
}

pub(crate) fn service_item(slot: u64, number: u64) -> Vec<u8> {
    Key::new(SERVICE_ITEM).number(slot).number(number).0
}

/// The key of a service's dispatcher record.
pub(crate) fn dispatcher(service: &Address) -> Vec<u8> {
    Key::new(DISPATCHER).address(service).0
}

/// The key of a service request, by the id of its message.
pub(crate) fn request(id: MessageId) -> Vec<u8> {
    Key::new(REQUEST).bytes(&id.0).0
}

/// A section of the request index.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub(crate) enum RequestSection {
    /// Requests that may be sent, in sending order.
    Ready = 1,
    /// Requests that wait for a time, by that time.
    Timed = 2,
    /// Requests that wait for an earlier request of the same sender, by sender.
    Held = 3,
    /// For each sender, the request that blocks the sender's later requests.
    Holder = 4,
    /// The tickets of the ready requests, since semantics version 6.
    Ticket = 5,
}

/// The prefix of one section of a service's request index.
pub(crate) fn requests(slot: u64, section: RequestSection) -> Vec<u8> {
    let key = Key::new(REQUEST_INDEX).number(slot);
    key.bytes(&[section as u8]).0
}

/// The end of one section of a service's request index.
pub(crate) fn requests_end(slot: u64, section: RequestSection) -> Vec<u8> {
    let key = Key::new(REQUEST_INDEX).number(slot);
    key.bytes(&[section as u8 + 1]).0
}

/// The index key of a request that may be sent.
pub(crate) fn request_ready(slot: u64, number: u64) -> Vec<u8> {
    Key(requests(slot, RequestSection::Ready)).number(number).0
}

/// The key of a ready request's ticket.
pub(crate) fn request_ticket(slot: u64, number: u64) -> Vec<u8> {
    Key(requests(slot, RequestSection::Ticket)).number(number).0
}

/// The index key of a service request that is not due until `due_ms`.
pub(crate) fn request_timed(slot: u64, due_ms: u64, number: u64) -> Vec<u8> {
    let key = Key(requests(slot, RequestSection::Timed));
    key.number(due_ms).number(number).0
}

/// The index prefix of a sender's requests that are blocked by an earlier request from the same sender.
pub(crate) fn requests_held(slot: u64, sender: &Address) -> Vec<u8> {
    Key(requests(slot, RequestSection::Held)).address(sender).0
}

/// The index key of a request that waits for an earlier one of its sender.
pub(crate) fn request_held(slot: u64, sender: &Address, number: u64) -> Vec<u8> {
    Key(requests_held(slot, sender)).number(number).0
}

/// The index key of the request that blocks later requests from the same sender.
pub(crate) fn request_holder(slot: u64, sender: &Address) -> Vec<u8> {
    Key(requests(slot, RequestSection::Holder))
        .address(sender)
        .0
}

/// The key that maps a call to its service request. It uses slot 0, which no service has.
pub(crate) fn request_of_call(call: &vm::CallId) -> Vec<u8> {
    let key = Key::new(REQUEST_INDEX).number(0).bytes(&call.run);
    key.number(call.number).0
}

/// The key that marks a call as abandoned while the job that removes its request is still in the run queue.
pub(crate) fn call_withdrawn(call: &vm::CallId) -> Vec<u8> {
    Key(request_of_call(call)).bytes(&[1]).0
}

/// The key of the error from a call's latest failed attempt.
pub(crate) fn call_error(call: &vm::CallId) -> Vec<u8> {
    Key(request_of_call(call)).bytes(&[2]).0
}

/// The key of the position in a call's stream of chunks.
pub(crate) fn call_stream(call: &vm::CallId) -> Vec<u8> {
    Key(request_of_call(call)).bytes(&[3]).0
}

/// The key of a subscribed state or result of an instance (number 0), or of one of its subscribers.
pub(crate) fn watched(source: &Address, part: &Part, number: u64) -> Vec<u8> {
    let key = Key::new(WATCHED).address(source);
    let key = match part {
        Part::Result => key.bytes(&[0]),
        Part::State(name) => key.bytes(&[1]).text(name),
        // The arguments can be longer than a key.
        Part::Query { .. } => key
            .bytes(&[2])
            .bytes(blake3::hash(&encode_record(part)).as_bytes()),
    };
    key.number(number).0
}

pub(crate) fn system_member(node: NodeId) -> Vec<u8> {
    Key::new(SYSTEM_MEMBER).number(node.0).0
}

pub(crate) fn system_zone(node: NodeId) -> Vec<u8> {
    Key::new(SYSTEM_ZONE).number(node.0).0
}

pub(crate) fn system_start(node: NodeId) -> Vec<u8> {
    Key::new(SYSTEM_START).number(node.0).0
}

pub(crate) fn system_shard(shard: ShardId) -> Vec<u8> {
    Key::new(SYSTEM_SHARD).short(shard.0).0
}

pub(crate) fn system_replicas(shard: ShardId) -> Vec<u8> {
    Key::new(SYSTEM_REPLICAS).short(shard.0).0
}

pub(crate) fn system_program(id: ProgramId) -> Vec<u8> {
    Key::new(SYSTEM_PROGRAM).bytes(&id.0).0
}

pub(crate) fn system_job(id: MessageId) -> Vec<u8> {
    Key::new(SYSTEM_JOB).bytes(&id.0).0
}

pub(crate) fn system_deployer(namespace: &Namespace, name: &str, program: ProgramId) -> Vec<u8> {
    let key = Key::new(SYSTEM_DEPLOYER).namespace(namespace).text(name);
    key.bytes(&program.0).0
}

pub(crate) fn system_name(namespace: &Namespace, name: &str) -> Vec<u8> {
    Key::new(SYSTEM_NAME).namespace(namespace).text(name).0
}

pub(crate) fn system_webhook(namespace: &Namespace, name: &str) -> Vec<u8> {
    Key::new(SYSTEM_WEBHOOK).namespace(namespace).text(name).0
}

pub(crate) fn system_release(namespace: &Namespace, project: &str, number: u64) -> Vec<u8> {
    let project = Key::new(SYSTEM_RELEASE).namespace(namespace).text(project);
    project.number(number).0
}

pub(crate) fn system_rollout(version: u64) -> Vec<u8> {
    Key::new(SYSTEM_ROLLOUT).number(version).0
}

pub(crate) fn system_origin(namespace: &Namespace, name: &str) -> Vec<u8> {
    Key::new(SYSTEM_ORIGIN).namespace(namespace).text(name).0
}

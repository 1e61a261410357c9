//! Stable error codes for rejected requests and dead letters. The codes of script errors are in `vm`.

/// The engine panicked during a turn. The turn was rolled back and counts as a failure.
pub const INTERNAL: &str = "E-internal";
/// An operator prevented a turn from running, because it had stalled its group.
pub const QUARANTINED: &str = "E-quarantined";
/// No worker with this name is deployed.
pub const UNKNOWN_WORKER: &str = "E-unknown-worker";
/// The instance does not exist.
pub const UNKNOWN_INSTANCE: &str = "E-unknown-instance";
/// The instance is already running.
pub const RUNNING: &str = "E-running";
/// The instance has ended, and its worker is not configured to start a new run when a message arrives.
pub const ENDED: &str = "E-ended";
/// The run ended while the message was in its mailbox.
pub const MAILBOX_LEFT: &str = "E-mailbox-left";
/// No wait of a command tree accepts the message.
pub const UNACCEPTED: &str = "E-unaccepted";
/// Too much work is queued; retry later.
pub const BUSY: &str = "E-busy";
/// The state store has too many unflushed bytes to accept client requests; retry later.
pub const DISK_BEHIND: &str = "E-disk-behind";
/// The workflow has been started with another input.
pub const CONFLICT: &str = "E-start-conflict";
/// The workflow to which a message was sent has not been started.
pub const NOT_STARTED: &str = "E-not-started";
/// The source of a deploy does not say what becomes of existing data.
pub const UNDECIDED: &str = "E-deploy-undecided";
/// The instance's mailbox is full.
pub const MAILBOX_FULL: &str = "E-mailbox-full";
/// The queue of the external service is full.
pub const SERVICE_FULL: &str = "E-service-full";
/// The external service did not reply within the message's time to live.
pub const SERVICE_SILENT: &str = "E-service-silent";
/// The external service reported an error.
pub const SERVICE_ERROR: &str = "E-service-error";
/// The external service sent an invalid reply.
pub const SERVICE_ANSWER: &str = "E-service-answer";
/// The instance has reached the maximum number of subscribers to its states or result.
pub const SOURCE_FULL: &str = "E-source-full";
/// A reactive function was used as a worker, or a worker as a reactive function.
pub const REACTIVE: &str = "E-reactive";
/// Too many messages caused each other without any external input.
pub const CHAIN: &str = "E-chain";
/// The message is too large to send between shards.
pub const TOO_LARGE: &str = "E-too-large";
/// The idempotency key was used for another request.
pub const KEY_REUSED: &str = "E-idempotency-reused";
/// The request is older than the shard's deduplication window, so its outcome is unknown.
pub const OUTCOME_UNKNOWN: &str = "E-outcome-unknown";
/// The request was sent to a shard that does not own its target.
pub const WRONG_SHARD: &str = "E-wrong-shard";
/// Messages from another shard were addressed to a different incarnation (recovery generation) of this shard.
pub const WRONG_INCARNATION: &str = "E-wrong-incarnation";
/// The bytes are not a program that this version can run.
pub const BAD_PROGRAM: &str = "E-bad-program";
/// A later deploy replaced the target program during a migration.
pub const SUPERSEDED: &str = "E-superseded";
/// A suspended run cannot migrate to the deployed program, and stays suspended.
pub const NOT_RESUMED: &str = "E-not-resumed";
/// The program is not installed in this shard.
pub const UNKNOWN_PROGRAM: &str = "E-unknown-program";
/// The bytes do not encode a script value.
pub const BAD_BODY: &str = "E-bad-body";
/// The key is reserved for keys that the runtime generates.
pub const RESERVED_KEY: &str = "E-reserved-key";
/// No dead letter has this number.
pub const UNKNOWN_DEAD_LETTER: &str = "E-unknown-dead-letter";
/// The shard cannot decode the command or its parcels.
pub const MALFORMED: &str = "E-malformed";
/// The `key` function of the worker failed for this message.
pub const KEY_FAILED: &str = "E-key-failed";
/// A script specified an invalid target address.
pub const BAD_ADDRESS: &str = "E-bad-address";
/// A limit has a value that would stall the shard.
pub const BAD_LIMIT: &str = "E-bad-limit";
/// The shard has stopped because its replicas diverged and no state has a majority.
pub const DISAGREEMENT: &str = "E-disagreement";
/// No member has this id or name.
pub const MEMBER_UNKNOWN: &str = "E-member-unknown";
/// The member is running or holds replicas.
pub const MEMBER_IN_USE: &str = "E-member-in-use";
/// No shard has this number.
pub const SHARD_UNKNOWN: &str = "E-shard-unknown";
/// The shard map does not allow the requested move or placement.
pub const MOVE_IMPOSSIBLE: &str = "E-move-impossible";
/// The group has a quorum and needs no recovery.
pub const HAS_QUORUM: &str = "E-has-quorum";
/// The node cannot be a recovery source: it is unreachable or holds no active replica.
pub const RECOVER_SOURCE: &str = "E-recover-source";
/// The backup failed because the cluster kept changing while it started.
pub const BACKUP_FAILED: &str = "E-backup-failed";
/// The backup would contain credentials, and nobody has decided whether to encrypt it.
pub const BACKUP_KEY: &str = "E-backup-key";
/// The backup is no longer available on the cluster, so its download cannot be resumed.
pub const BACKUP_GONE: &str = "E-backup-gone";
/// The semantics version is not supported by a member, or is older than the active one.
pub const SEMANTICS: &str = "E-semantics";
/// The message has been delivered, or never had a delay.
pub const NOT_DELAYED: &str = "E-not-delayed";
/// The instance was killed.
pub const KILLED: &str = "E-killed";
/// All instances of the worker are paused.
pub const WORKER_PAUSED: &str = "E-worker-paused";
/// The namespace has reached one of its quotas.
pub const QUOTA: &str = "E-quota";

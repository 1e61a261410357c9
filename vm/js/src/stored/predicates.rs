//! The differences between the released semantics versions. Old log entries and history depend on them, so none changes.

use crate::semantics::{Semantics, predicates};

predicates! {
    2 => {
        /// Each turn's input has an id, from which the idempotency keys of service requests derive.
        has_step_keys,
        /// Children can write to their parent's output stream.
        shares_output_with_children,
        /// The error for an unknown reactive function quotes its name.
        quotes_source_names,
        /// A parent that watches a child receives the value with which the child failed.
        notifies_parent_of_failure_value,
        /// Queued messages and daemon state carry over to the next run, and an instance can be restarted.
        continues_in_next_run,
        /// Service requests are stored one by one and sent in order, instead of in one queue per service.
        dispatches_requests,
        /// A replica that is added to a shard again after its removal gets a new raft id.
        numbers_replicas,
        /// A send can require an existing run, and a kill can run undos.
        has_conditional_commands,
        /// A large message body can be stored in a compact encoding.
        compacts_bodies,
        /// The hash that detects a reused idempotency key ignores the order of the request's properties.
        sorts_request_properties,
        /// JetStream messages are deduplicated by their time as well as their number, because a recreated stream reuses numbers.
        deduplicates_streams_by_time,
    }
    3 => {
        /// A shard counts and lists its instances by status.
        counts_instances,
        /// History records when each step ran, and when each set of limits and each program took effect.
        timestamps_history,
        /// An oversized history step is truncated to fit the history store's size limit.
        bounds_steps,
        /// A migration stops once a later deploy has replaced its target program.
        skips_superseded_migrations,
        /// A worker processes a retried call once.
        deduplicates_calls,
        /// A call fails, instead of waiting forever, if the called worker will never reply.
        reports_missing_replies,
        /// A service's error can specify whether and after what delay the caller retries.
        exposes_retry_hints,
        /// A service can reply through a webhook, or after its request has ended.
        accepts_posted_replies,
        /// After a backoff, pending replies are retried before pending timers.
        retries_replies_before_timers,
        /// A late reply or a short-lived restart no longer resets an instance's count of consecutive failures.
        resets_failures_after_progress,
        /// A queued message starts at most one run.
        starts_one_run_per_message,
        /// A restart restores the state of a killed or cancelled run.
        restarts_killed_runs_with_state,
        /// Abandoned and cancelled branches undo their sagas, and a cancelled run withdraws its calls.
        undoes_abandoned_branches,
        /// Operators can pause, resume and trigger schedules.
        controls_schedules,
        /// Nodes answer queries about the next timer and the deferred messages of an instance.
        exposes_waits,
    }
    4 => {
        /// A run undoes each completed saga step or reports it as unresolved, and recorded undos share equal values.
        tracks_sagas,
        /// A migration checks that no step loses its idempotency key or its deadline.
        guards_migrations,
        /// A call that is no longer awaited is withdrawn at once, and operators can list and resolve pending calls.
        tracks_calls,
        /// A stored failure includes the thrown value.
        stores_failure_values,
        /// The `idle` timeout waits for work in progress, and cancels an unfinished run instead of completing it.
        idle_considers_work,
        /// Rate limits use a sliding window, because a fixed window admits twice the rate around its boundary.
        slides_rate_windows,
        /// Concurrency limiters store which runs hold their slots, for deadlock detection.
        tracks_slot_holders,
        /// The runs that make up for missed scheduled times start in chronological order.
        orders_scheduled_runs,
        /// Each scheduled time either starts a run or is recorded as missed.
        records_missed_times,
        /// `retention` also removes replies and the output of earlier runs.
        prunes_replies,
        /// A message that a killed instance sent to itself starts no new run.
        kill_stops_self_sends,
        /// Backlogs and background work run in bounded batches; workers can be paused, and namespaces have quotas.
        schedules_fairly,
        /// Error messages that are stored in history use the current wording.
        uses_revised_messages,
        /// Programs can use standard JavaScript, and with it async and class workers.
        runs_standard_programs,
        /// Nodes answer queries about the mailbox, parent, timers and requests of an instance, and the deploys of a worker.
        exposes_details,
        /// The system group stores background jobs, and who deployed each program.
        runs_jobs,
        /// A shard indexes its instances by start time and by error, and counts the activity of each worker per minute.
        indexes_instances,
        /// Nodes answer queries about the backlog and open requests of a service, and count dead letters.
        exposes_backlogs,
        /// An operator can erase an instance with its history, replies and dead letters.
        erases_instances,
        /// The system group stores the zone of each member, and placement spreads replicas over zones.
        spreads_over_zones,
        /// A server can post interim callbacks to a call's webhook address before the final one.
        accepts_interim_callbacks,
        /// The id of a delivery to an incoming webhook is remembered for longer than other idempotency keys.
        retains_webhook_ids,
        /// A start can attach to the existing run of its key, even one that has ended.
        attaches_starts,
        /// A service can stream numbered chunks, which the caller receives without loss.
        streams_chunks,
        /// Every leader serves reads by the short lease, so followers can replace a killed leader when that lease ends.
        shortens_leases,
        /// Shards can share a raft group, and a node accepts several proposals in one request.
        groups_shards,
        /// A large instance is stored in segments, and its hash is computed from theirs.
        segments_instances,
    }
    5 => {
        /// History records the semantics version of each turn, so that a replay never has to infer it.
        records_semantics,
        /// Turn seeds and webhook secrets derive from the entry's entropy through a one-way function.
        hides_entropy,
        /// Programs can have an edition other than the first.
        has_program_rules,
        /// The system group stores the project to which each worker belongs.
        tracks_projects,
        /// An idempotency key derives from its cause and its request instead of a counter, so it survives a restore.
        derives_keys_from_causes,
        /// History records the context and the outcome of each call.
        records_calls,
        /// Failed handlers and unresolved side effects are counted and indexed, and no failed message is lost.
        reports_failures,
        /// A run can be suspended by a bug, and resumed.
        suspends_runs,
        /// An attempt whose service process dies counts towards `attempts`, and is followed by a backoff.
        counts_lost_attempts,
        /// The retry of a call whose handler has failed runs the handler again.
        retries_failed_handlers,
        /// A duration can have a fraction, as in `"1.5h"`.
        accepts_fractional_durations,
        /// Options select what `idle` does to a saga, and whether a child's `timeout` waits for its undos.
        has_timeout_options,
        /// The migration of async code is checked against each run's history, and the log holds the verdicts.
        checks_migrations,
        /// A client can send a message with a delay, and cancel it until it is due.
        delays_messages,
        /// A start can deliver its message to a run that already exists.
        starts_or_sends,
        /// A client's message has a record while it waits for its worker's turn, so that the client can look it up.
        records_queued_messages,
        /// Nodes tell each other where their logs end while a group has no quorum.
        reports_log_ends,
        /// After a recovery of the system group, the shard map adopts the real voters of each group.
        adopts_voters,
        /// A replica that moves within a zone replaces the old voter in one membership change.
        swaps_voters,
        /// A restored cluster can start with its outgoing requests and timers paused.
        pauses_restores,
        /// The data of an erased instance can be removed from the reports of jobs.
        redacts_jobs,
        /// A group stores each program once, in chunks that programs share, and unused programs can be removed.
        shares_programs,
        /// Searches in the scheduler and in built-ins are limited, and work outside a turn counts towards fair shares.
        meters_all_work,
        /// The `labels` of an async worker read its state in place, instead of a copy of all of it.
        reads_labels_in_place,
        /// After a long turn, the worker's next job runs in the background even if it arrives a little later.
        remembers_long_turns,
        /// Appending, slicing, anchored searches, `shift` and `unshift` do not pay for the whole of a long value.
        appends_in_place,
        /// Programs can use the web platform, the built-in modules of Node.js and the option `budget`.
        has_platform,
        /// The leader of a group of shards compresses large log entries.
        compresses_entries,
        /// The shards of a group can apply their commands of one entry at the same time.
        applies_in_parallel,
    }
    6 => {
        /// A control escape such as `\cJ` is one character also inside a class of a regular expression.
        reads_controls_in_classes,
        /// A regular expression counts towards memory and state by the constructs of its pattern, not by its length.
        bounds_patterns_closely,
        /// A program that is too large for a log entry with LZ4 can be stored in format 7.
        deflates_programs,
        /// Programs can have edition 3.
        runs_workflows,
        /// `attempt` and `step` wait at least as long as the `retryAfter` of the error before they try again.
        honours_retry_after,
        /// A failed workflow keeps its run from before its last turn, so that an operator can let it continue.
        revives_failed_runs,
        /// An HTTP request that the settings of the node have refused is not in doubt.
        knows_refused_requests,
        /// Steps, requests and undos find their records by index, and are not charged for the completed ones.
        indexes_ledger,
        /// Discarded changes, collections, and the values that the scheduler copies or compares are charged by their size.
        meters_copies,
        /// Searches of deeply nested scopes and of many waits are charged for the cache misses that they cause.
        meters_scope_walks,
        /// `sort` makes the same comparisons as Node.js does.
        sorts_with_timsort,
        /// Every NaN is stored and hashed with the same bits. Before, the state of a tree and the hashes of a step had
        /// the bits that the processor had produced, until the instance was reloaded.
        stores_canonical_nan,
        /// `Date` does not read the hyphen in `FY-2026` as the sign of the year.
        skips_signs_before_dates,
        /// An iteration of a map or set is not charged for the removed entries before its first one.
        skips_leading_gaps,
        /// The error of an indirect call of `Function` names the remedies.
        explains_code_generation,
        /// A shard can record the spans of programs, which messages and snapshots then carry.
        records_spans,
        /// The `retry` of a step also applies to an undo that fails because all its HTTP requests got an error status.
        retries_refused_undos,
        /// A reviver of `JSON.parse` gets the source text of each primitive value.
        passes_json_source,
        /// A turn may take 48 scan steps for each instruction of its limit, instead of 64.
        limits_scans_closely,
        /// A run that has received a stream continues in another turn when the limits of one run low.
        divides_turns,
        /// The end of a stream that reaches a run after its own end is dropped, instead of becoming a dead letter.
        drops_late_stream_ends,
        /// A run that begins a long wait is collected if it was busy during its last collection.
        collects_when_idle,
        /// A long `data:` URL, and a long string that is no URL, are not charged for the whole parser.
        skips_url_parser,
        /// Reading the `length` of a typed array does not count towards the depth of native calls.
        inlines_typed_length,
        /// Reading a string does not make the next append pay for all of it, and an image stores and counts the
        /// characters of equal strings, and of a string and its prefixes, once.
        shares_strings,
        /// The errors for the limits on a state, a message and a value name the largest part.
        names_largest_value,
        /// `console.log` replaces specifiers such as `%s` in its first argument.
        replaces_console_specifiers,
        /// A request to `Http` fits the limit on messages if its strings do as UTF-8.
        measures_requests_in_utf8,
        /// A call that has only one attempt does not store its message for a retry.
        drops_unrepeated_messages,
        /// Copying the bytes of a buffer, and searching a `Uint8Array`, are charged by the block instead of by the byte.
        copies_bytes_in_blocks,
        /// A deploy compiles the templates of Handlebars, instead of leaving that to each run.
        compiles_templates,
        /// Requests to a service take turns between their callers, calls have a `priority`, the requests in flight are
        /// stored, and an operator can limit a service or host.
        shares_services,
        /// A child's writes to its parent's output go directly to the parent's shard, before the child's result.
        orders_shared_output,
        /// A message starts an instance with a generated key only if that key was generated for it.
        never_reruns_children,
        /// A completed run keeps a large input only in its history, and instances of 16 KiB are stored in segments.
        stores_inputs_once,
        /// A node keeps large values in files of their own, which earlier releases cannot read.
        separates_large_values,
        /// A snapshot transfer reuses the chunks that the receiver has from an interrupted one.
        resumes_snapshots,
        /// A shard counts the running instances of each worker by program.
        counts_programs,
        /// An actor that a deploy has not moved yet moves before its next message or timer.
        follows_deploys_on_demand,
        /// Time zones follow release 2026f of the IANA database instead of 2025b, and the log can load a later one.
        replicates_time_zones,
        /// The system group stores the salt of placeholders, and the values of readable secrets.
        records_secrets,
        /// The clients of the AWS SDK read their region, endpoint and credentials from `process.env`.
        configures_aws_clients,
        /// The system group stores the incoming webhooks that projects declare.
        stores_webhooks,
    }
    7 => {
        /// A step can hold its timers while it resends a request, and observe its clock readings and random values.
        resends_requests,
        /// A worker can have the option `formerNames`, and its later names resolve to its first.
        renames_workers,
        /// The schedules of an undeployed actor are held until it is deployed again.
        holds_schedules,
        /// In edition 3, idempotency keys differ between clusters and namespaces, and from those of forgotten work.
        separates_keys,
        /// In edition 1, the `retryAfter` of an error delays an `attempt` by at most its longest backoff.
        bounds_retry_after,
        /// In edition 3, a shard records whether and when a request has left, and a call can be recalled.
        records_releases,
        /// A decision can name the suspension for which it is meant, and a batch can decide for many.
        decides_for_groups,
        /// Only stored dead letters count towards their limit, that of a workflow's start has its input, and the caller
        /// of an erased early message gets an error.
        keeps_unprocessed_work,
        /// A shard indexes what its runs wait for, and records and ends deadlocks.
        indexes_waits,
        /// An invalid label is a problem of its instance, which keeps its other labels.
        keeps_valid_labels,
        /// A duration can have several parts and the names of units, as in `"1h30m"` and `"2 days"`.
        accepts_compound_durations,
        /// A turn logs a warning if a duration looks like a timestamp.
        warns_about_timestamps,
        /// A package can set a timer while the modules load.
        fires_module_timers,
        /// An operator can end a backoff that has no failed request, and a dismissal without an effect is rejected.
        counts_bulk_effects,
        /// The requests of a child take the turns of its parent's key group.
        inherits_tenants,
        /// A request that is repeated, or would exceed its rate after a delay, waits for a new permit.
        renews_permits,
        /// A retried dead letter of an actor's schedule calls its method, and only the actor itself can send a due time.
        retries_due_times,
        /// In edition 3, a method that is cut off is reported, and the error of a method carries its stack, its kind and,
        /// in a dead letter, its progress.
        accounts_for_methods,
        /// An operator's decision does not wait for the jobs of a divided turn, and its own turn can be divided.
        decides_in_divided_turns,
        /// An actor can delete itself. Queued messages outlast the retention of a run, and start the deployed program.
        deletes_actors,
        /// A shard records the counts of an erasure, and of an action on all instances of a worker.
        records_operation_counts,
        /// The call of a method carries the signature for which it was written, and reaches no method that differs.
        guards_calls,
        /// A migration computes new variables, lets `migrate` repair nested objects, and in edition 3 provides the time,
        /// random values and the instance's key.
        initialises_in_migrations,
        /// A rollback sets added fields and variables aside, calls `revert`, and undoes several migrations of an idle run.
        reverses_migrations,
        /// A shard holds the route of an actor from before its deploy, and starts new actors in the deployed program.
        routes_actors,
        /// One command of the system group records a deploy and its release, and the cluster completes an interrupted one.
        numbers_releases,
        /// A planned change of leader withholds new requests, and leases the open ones to the leader that has sent them.
        hands_over_requests,
        /// A leader with a full disk fires the timers of retention apart from the others.
        expires_separately,
        /// A batch can erase instances.
        erases_in_batches,
        /// The spans of undos and of schedules have names, and a try contains its writes.
        names_all_spans,
        /// Each job has the whole limits of a turn, and any turn that has exceeded one continues in another.
        divides_all_turns,
        /// The engine implements default streams, transforms and pipes.
        has_native_streams,
        /// The engine converts the plain URLs and headers of requests.
        has_fetch_fast_path,
        /// A node can ask for the status of a reply without having the instance decoded.
        tracks_owed_replies,
        /// A function with more than 64 registers takes the interpreter's shortcuts.
        has_wide_fast_path,
        /// Getters are sources, nodes watch reactive functions, a message can name its user, and labels have an ordered
        /// index.
        has_live_values,
        /// A node can ask whether an instance can be resumed.
        reports_resumability,
        /// The errors of edition 3 speak of workflows and methods, instead of `act` and handlers.
        uses_workflow_terms,
        /// An op that the fast path leaves to the slow path because of the instruction limit has had no effect.
        declines_without_effect,
    }
}

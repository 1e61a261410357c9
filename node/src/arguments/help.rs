//! The paragraphs that follow the options in the help of commands.

pub(super) const RUN: &str = "\
All messages go to one instance, whose key --key sets. The command prints a note if a cluster would route them to \
different instances. Unlike a node, it prints no `error` for a cancelled run.";

pub(super) const DEPLOY: &str = "\
The scripts are deployed atomically, and actors move to them. A running workflow keeps the program that it started \
with, unless you pass --migrate. The command exits with 1 if an instance that should move cannot.";

pub(super) const UNDEPLOY: &str = "\
Running instances still accept messages that are addressed to NAME/KEY. The worker's schedules and subscriptions \
stop, and clients that send to NAME get E-unknown-worker. Messages from other workers to NAME are queued for a day, \
and are delivered if you deploy the worker again in that time.";

pub(super) const SEND: &str = "\
Without a KEY, the `key` option of an actor selects the instance; a workflow needs its key. Each \
message to a command tree that has no `key` option and is not a daemon starts a new run.

The command fails if the message becomes a dead letter before it returns. Its wait outlasts the timeouts of a proxy, \
and 30 seconds without a node. With --existing, it fails with E-ended if there is no run; if the `key` option has \
already routed the message to another shard, the message also becomes a dead letter.

If a command tree is not waiting for a message, `--wait turn` prints what it has done with it, such as `kept`. \
While it waits for no message at all, as in a sleep or a \
call, the message is queued, and `--wait turn` waits until the worker looks at it.";

pub(super) const CALL: &str = "\
Each argument of a method is JSON, or else plain text, so write '\"7\"' for the string 7. The command prints the result \
of the method, or the value that a command tree passes to `reply` or completes with. It fails with E-no-reply if the \
message is dropped, or if the run fails or is killed. A timeout does not affect the worker.

Examples:
  troupe call Counter/apples add 3
  troupe call Order/7 ship --idempotency-key ship-7";

pub(super) const KILL: &str = "\
The command prints the saga steps that were not undone, the children that keep running, and the children that were \
cancelled because the run was waiting for them.

The next message to an actor or a daemon starts a new run with empty state. To start a new run with the current state, \
use `troupe restart`.";

pub(super) const CANCEL: &str = "\
The undos run, and the run then ends with E-cancelled. Messages in its mailbox become dead letters. If the command has \
waited and any steps were not undone, it reports them and exits with 1.

An actor does not end: its running methods are cancelled, it keeps its fields and its mailbox, \
and --within does not apply. After the end of a daemon, the next message starts a new run with \
empty state.";

pub(super) const PAUSE: &str = "\
Clients get status 429 once the mailbox holds 10,000 messages. After a resume, the instance processes replies, then \
overdue timers, then its mailbox, each in order. A pause survives restarts and elections, ends with the run, and does \
not count towards the `idle` option. Reactive functions cannot be paused.";

pub(super) const RESTART: &str = "\
Use this for an instance that cannot migrate to a fixed script, or whose run failed, was killed or was cancelled. To \
continue a suspended run where it stopped, use `troupe resume`; to run a completed one again, use `troupe start`.

The new run starts at the top of the script, with the input, the mailbox and the state of the previous run. In a command \
tree, that state is each `withState` that is entered before the first wait. Pending waits are abandoned. Messages that \
were already sent are not undone, and can be sent again; --dry-run lists the calls that would be repeated.";

pub(super) const BATCH: &str = "\
A batch selects at most 50,000 instances when it starts, and acts once on each, even if the command or a node stops. \
It prints each failure, and exits with 1 if there is one. An unknown instance is a failure, and an empty filter is an \
error.

An instance counts as skipped if there was nothing to do, for example if the run that `cancel` or `kill` selects has \
already ended. After a failover, the last second of `pause`, `resume`, `dismiss` and `retry` can also count as skipped. \
`retry` fails for a suspended run, which needs `resume`.

`cancel`, `kill` and `restart` first act on the runs that wait for a `limit`, so that these do not start in the freed \
slots. Until the batch reaches a run, it can still get a slot that becomes free by itself; `troupe cancel --all` stops \
a whole worker at once.";

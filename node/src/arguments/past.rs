//! Arguments of the commands that compute past states.

use std::path::PathBuf;

use clap::{Args, ValueHint};

use super::{ClientArguments, InstanceArguments};

pub(super) const REPLAY_HELP: &str = "\
Past states are recomputed from the inputs in the instance's history. No messages are sent and nothing is changed.

Examples:
  troupe replay Account/ann                            each step and its changes
  troupe replay Account/ann --at 10m                   the state ten minutes ago
  troupe replay Account/ann --show 's => s.balance'    each change of one value
  troupe replay Account/ann --with account.js          the same inputs on another script version
  troupe replay Account/ann Account/bob --at 10m       two instances at the same time
  troupe replay --story MESSAGE --at 10m               every instance that a message affected

WHEN is a step (41), a number of steps before the last (-3), a timestamp (2026-03-02T14:03:05Z), a duration ago (10m), \
or a message id.";

pub(super) const DEBUG_HELP: &str = "\
The debugger starts at the most recent failure, or else at the last step. At each step it shows the input, the script \
line, the state changes and the sent messages. Turns are replayed from history, so nothing is changed.

Commands:
  next, back              move by one step, or by one script command after `in`
  at WHEN                 go to a step or time (see `troupe replay --help`)
  first EXPR, last EXPR   go to the first or last step after which EXPR is true
  changed PATH            go to the step that last changed a property of the state
  why                     go to the step, in any instance, that sent this input
  then N                  go to the step that received the Nth message sent here
  print EXPR              evaluate EXPR
  in, out                 enter or leave the current turn

In EXPR, `s` is the state and `w` has states, step, time, input, from and failed.

Example:
  troupe debug Account/ann --do 'first s.balance < 0; why; print s'";

pub(super) const FORK_HELP: &str = "\
The instance continues from a past point in a sandbox. Every instance that it sends to joins the sandbox in its state \
at that point, and messages that were in flight are delivered. The cluster is not affected. The output compares the \
original and the forked messages from their first difference on.

Examples:
  troupe fork Account/ann --at 12 --message '{\"type\":\"CLOSE\"}'    send a different message
  troupe fork Order/7 --at -2 --answer 'Bank={\"paid\":false}'        change a service's reply
  troupe fork Account/ann --at 12 --without 14                      skip one later input";

pub(super) const QUERY_HELP: &str = "\
Examples:
  troupe query Account --where 's.balance < 0'              overdrawn accounts and their states
  troupe query Account --where 's.balance < 0' --at 1d      the same, one day ago
  troupe query Account --select s.owner --top 10 s.balance  owners of the ten highest balances
  troupe query Order --by w.status                          number of orders by status
  troupe query Order --where 'w.steps.includes(\"ship\")'     orders that wait in the step `ship`
  troupe query Calendar --table visits --by s.day --sum s.cents   revenue by day, over all calendars

In EXPR, `s` is the instance with its fields and getters, and s[\"#name\"] is a private field. `w` has states, key, status, \
step, steps (those in which it waits), failures, waiting (the number of pending messages) and started. With --table, `s` is \
a row and `w.row` is its key.";

pub(super) const ROWS_HELP: &str = "\
Examples:
  troupe rows Calendar/north visits                                     the first rows, by key
  troupe rows Calendar/north visits --at 1d                             the same, one day ago
  troupe rows Calendar/north visits --index byDoctor --from kim --to kim   the visits of one doctor";

pub(super) const RECORD_HELP: &str = "\
Writes NAME.test.js and NAME.story.json for `troupe test`. The test replays the external inputs: client messages, \
service replies and time. It fails at the first message or state that differs from the recording, and reports the \
instance and script line responsible.

Examples:
  troupe record Account/ann                              one instance's history
  troupe record Transfer/t9 Account/ann --to overdraft   two instances and their interaction
  troupe record --story MESSAGE                          every instance that a message affected
  troupe record Account/ann --hide email                 replace personal data

After an intended change of behaviour, assert the new outcome in the test instead: \
`expect(run.worker('Account/ann').getState().balance).toBe(80)`.";

/// `troupe replay`
#[derive(Debug, Args)]
pub struct ReplayArguments {
    /// Instances as `NAME/KEY` (`NAME` means `NAME/default`). With one instance, its steps are listed; with several,
    /// the output is the state that each had at the time given by --at [default: now]
    #[arg(required_unless_present = "story", value_name = "INSTANCE")]
    pub instances: Vec<String>,
    /// Id of a message, as printed by `troupe send`. Selects every instance that processed this message or one that it
    /// caused, and prints the state that each had at the time given by --at [default: now]
    #[arg(long, value_name = "MESSAGE")]
    pub story: Option<String>,
    #[command(flatten)]
    pub client: ClientArguments,
    /// Show the whole state as of this step number or time, instead of listing the changes of each step
    #[arg(long, value_name = "WHEN", allow_hyphen_values = true, conflicts_with_all = ["from", "to"])]
    pub at: Option<String>,
    /// List only steps from this step number or time on
    #[arg(long, value_name = "WHEN", allow_hyphen_values = true)]
    pub from: Option<String>,
    /// List only steps up to this step number or time
    #[arg(long, value_name = "WHEN", allow_hyphen_values = true)]
    pub to: Option<String>,
    /// Print the value of this JavaScript function instead of the state, such as 's => s.balance'. Its optional second
    /// parameter has the fields `states`, `step` and `time`
    #[arg(long, value_name = "EXPR")]
    pub show: Option<String>,
    /// Replay the instance's recorded inputs on these script files, and report where they behave differently
    #[arg(long, value_name = "FILE", num_args = 1.., value_hint = ValueHint::FilePath)]
    pub with: Vec<PathBuf>,
    #[command(flatten)]
    pub project: super::ProjectArguments,
    /// Maximum number of steps to show
    #[arg(long, default_value_t = 100, value_name = "N")]
    pub limit: usize,
}

/// `troupe verify`
#[derive(Debug, Args)]
pub struct VerifyArguments {
    /// Workers (`NAME`) or instances (`NAME/KEY`) to verify [default: all workers]
    pub names: Vec<String>,
    /// Verify at most this many instances per named worker, or in total if none is named
    #[arg(long, value_name = "N")]
    pub sample: Option<usize>,
    /// Also fail if anything was left unverified, because old history has been pruned or --sample skipped instances
    #[arg(long)]
    pub complete: bool,
    #[command(flatten)]
    pub client: ClientArguments,
}

/// `troupe record`
#[derive(Debug, Args)]
pub struct RecordArguments {
    /// Instances to record, as `NAME/KEY`; the child instances that they spawned are recorded too
    #[arg(required_unless_present = "story")]
    pub instances: Vec<String>,
    /// Id of a message; record every instance that processed this message or one that it caused
    #[arg(long, value_name = "MESSAGE")]
    pub story: Option<String>,
    /// Write NAME.test.js and NAME.story.json [default: named after the first instance]
    #[arg(long, value_name = "NAME", value_hint = ValueHint::FilePath)]
    pub to: Option<PathBuf>,
    /// Start recording at this step number or time (see `troupe replay --help`) [default: the start of the history, or the last migration]
    #[arg(long, value_name = "WHEN", allow_hyphen_values = true)]
    pub from: Option<String>,
    /// Stop recording at this step number or time
    #[arg(long, value_name = "WHEN", allow_hyphen_values = true)]
    pub until: Option<String>,
    /// Anonymize this property, such as email or customer.name: its recorded values are replaced with similar fake ones
    #[arg(long, value_name = "PATH")]
    pub hide: Vec<String>,
    /// Overwrite existing files
    #[arg(long)]
    pub force: bool,
    #[command(flatten)]
    pub project: super::ProjectArguments,
    #[command(flatten)]
    pub client: ClientArguments,
}

/// `troupe debug`
#[derive(Debug, Args)]
pub struct DebugArguments {
    #[command(flatten)]
    pub instance: InstanceArguments,
    /// Open the debugger at this step number or time (see `troupe replay --help`)
    #[arg(long, value_name = "WHEN", allow_hyphen_values = true)]
    pub at: Option<String>,
    /// Run these semicolon-separated debugger commands instead of prompting
    #[arg(long = "do", value_name = "COMMANDS")]
    pub script: Option<String>,
}

/// `troupe fork`
#[derive(Debug, Args)]
pub struct ForkArguments {
    #[command(flatten)]
    pub instance: InstanceArguments,
    /// Step number or time in the instance's history at which the simulation starts (see `troupe replay --help`)
    #[arg(long, value_name = "WHEN", allow_hyphen_values = true)]
    pub at: String,
    /// Send this JSON message to the simulated instance when the simulation starts
    #[arg(long, value_name = "JSON")]
    pub message: Vec<String>,
    /// In the simulation, answer every call to SERVICE with this JSON reply instead of the recorded one
    #[arg(long, value_name = "SERVICE=JSON")]
    pub answer: Vec<String>,
    /// Amount of time to simulate, such as `30s` or `1h`
    #[arg(long = "for", value_name = "DURATION", default_value = "1m")]
    pub lasts: String,
    /// Also deliver to the simulation the external inputs, such as client messages, that the real instances received
    /// after --at. By default they are left out. The real instances are never affected
    #[arg(long)]
    pub live: bool,
    /// Simulate the later history (as with --live), but leave out the input that the instance received at this step
    #[arg(long, value_name = "STEP")]
    pub without: Vec<u64>,
    /// Simulate the later history (as with --live), but deliver JSON instead of the message received at step STEP
    #[arg(long, value_name = "STEP=JSON")]
    pub replace: Vec<String>,
}

/// `troupe rows`
#[derive(Debug, Args)]
pub struct RowsArguments {
    /// Actor, as NAME/KEY
    pub instance: String,
    /// Field that holds the table
    pub table: String,
    /// Order the rows by this index instead of their keys
    #[arg(long, value_name = "NAME")]
    pub index: Option<String>,
    /// Lowest key or its beginning, as JSON or a plain string
    #[arg(long, value_name = "KEY", allow_negative_numbers = true)]
    pub from: Option<String>,
    /// Highest key or its beginning, as JSON or a plain string
    #[arg(long, value_name = "KEY", allow_negative_numbers = true)]
    pub to: Option<String>,
    /// Begin with the highest key
    #[arg(long)]
    pub reverse: bool,
    /// Maximum number of rows
    #[arg(long, default_value_t = 100, value_name = "N")]
    pub limit: usize,
    /// Print past rows instead of current ones: a timestamp (2026-03-02T14:00:00Z) or a duration ago (1d)
    #[arg(long, value_name = "TIME")]
    pub at: Option<String>,
    #[command(flatten)]
    pub client: ClientArguments,
}

/// `troupe query`
#[derive(Debug, Args)]
pub struct QueryArguments {
    /// Name of the worker
    pub name: String,
    /// Evaluate the rows of this table in each instance, so that `s` is a row
    #[arg(long, value_name = "FIELD")]
    pub table: Option<String>,
    /// Select only instances for which this JavaScript expression is true, such as 's.balance < 0' (`s` is the state)
    #[arg(long = "where", value_name = "EXPR")]
    pub matches: Option<String>,
    /// Print the value of this expression for each instance, instead of its whole state
    #[arg(long, value_name = "EXPR", conflicts_with = "by")]
    pub select: Option<String>,
    /// Group the instances by the value of this expression, and print the size of each group
    #[arg(long, value_name = "EXPR", conflicts_with = "top")]
    pub by: Option<String>,
    /// Sum this numeric expression, in each group or else over all matches
    #[arg(long, value_name = "EXPR", conflicts_with_all = ["select", "top"])]
    pub sum: Option<String>,
    /// Select the N instances with the highest value of this numeric expression
    #[arg(long, num_args = 2, value_names = ["N", "EXPR"])]
    pub top: Vec<String>,
    /// Maximum number of rows
    #[arg(long, default_value_t = 100, value_name = "N")]
    pub limit: usize,
    /// Query past states instead of current ones: a timestamp (2026-03-02T14:00:00Z) or a duration ago (1d)
    #[arg(long, value_name = "TIME")]
    pub at: Option<String>,
    #[command(flatten)]
    pub client: ClientArguments,
}

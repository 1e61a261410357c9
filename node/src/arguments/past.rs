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

In EXPR, `s` is the outermost state and `w` has states, key, status, step, failures, waiting (the number of pending \
messages) and started.";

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
    /// Instances as `NAME/KEY` (`NAME` means `NAME/default`); several are shown at one point in time
    #[arg(required_unless_present = "story", value_name = "INSTANCE")]
    pub instances: Vec<String>,
    /// Show every instance that this message affected, at one point in time
    #[arg(long, value_name = "MESSAGE")]
    pub story: Option<String>,
    #[command(flatten)]
    #[allow(missing_docs)]
    pub client: ClientArguments,
    /// Show the state at this step or time
    #[arg(long, value_name = "WHEN", allow_hyphen_values = true, conflicts_with_all = ["from", "to"])]
    pub at: Option<String>,
    /// Start at this step or time
    #[arg(long, value_name = "WHEN", allow_hyphen_values = true)]
    pub from: Option<String>,
    /// End at this step or time
    #[arg(long, value_name = "WHEN", allow_hyphen_values = true)]
    pub to: Option<String>,
    /// Show the result of this function of the state instead; `(s, w) => …` can also read `w.states`, `w.step` and
    /// `w.time`
    #[arg(long, value_name = "EXPR")]
    pub show: Option<String>,
    /// Replay the same inputs on these scripts and report the first difference
    #[arg(long, value_name = "FILE", num_args = 1.., value_hint = ValueHint::FilePath)]
    pub with: Vec<PathBuf>,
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
    /// Also fail if the start of a history has been pruned, or if `--sample` skips instances
    #[arg(long)]
    pub complete: bool,
    #[command(flatten)]
    #[allow(missing_docs)]
    pub client: ClientArguments,
}

/// `troupe record`
#[derive(Debug, Args)]
pub struct RecordArguments {
    /// Instances to record, as `NAME/KEY`; their children are included
    #[arg(required_unless_present = "story")]
    pub instances: Vec<String>,
    /// Record every instance that this message affected
    #[arg(long, value_name = "MESSAGE")]
    pub story: Option<String>,
    /// Write NAME.test.js and NAME.story.json [default: named after the first instance]
    #[arg(long, value_name = "NAME", value_hint = ValueHint::FilePath)]
    pub to: Option<PathBuf>,
    /// Start at this step or time (see `troupe replay --help`) [default: the start of the history]
    #[arg(long, value_name = "WHEN", allow_hyphen_values = true)]
    pub from: Option<String>,
    /// End at this step or time
    #[arg(long, value_name = "WHEN", allow_hyphen_values = true)]
    pub until: Option<String>,
    /// Replace every value of this property, such as email or customer.name, with a substitute of the same shape
    #[arg(long, value_name = "PATH")]
    pub hide: Vec<String>,
    /// Overwrite existing files
    #[arg(long)]
    pub force: bool,
    #[command(flatten)]
    #[allow(missing_docs)]
    pub client: ClientArguments,
}

/// `troupe debug`
#[derive(Debug, Args)]
pub struct DebugArguments {
    #[command(flatten)]
    #[allow(missing_docs)]
    pub instance: InstanceArguments,
    /// Start at this step or time (see `troupe replay --help`)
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
    #[allow(missing_docs)]
    pub instance: InstanceArguments,
    /// Fork at this step or time (see `troupe replay --help`)
    #[arg(long, value_name = "WHEN", allow_hyphen_values = true)]
    pub at: String,
    /// Send this message to the instance at the fork point
    #[arg(long, value_name = "JSON")]
    pub message: Vec<String>,
    /// Make a service return this reply to every request
    #[arg(long, value_name = "SERVICE=JSON")]
    pub answer: Vec<String>,
    /// How long to run the fork, in virtual time
    #[arg(long = "for", value_name = "DURATION", default_value = "1m")]
    pub lasts: String,
    /// Also replay the external inputs that arrived after the fork point
    #[arg(long)]
    pub live: bool,
    /// Like --live, but skip the input of this step
    #[arg(long, value_name = "STEP")]
    pub without: Vec<u64>,
    /// Like --live, but replace the message of this step
    #[arg(long, value_name = "STEP=JSON")]
    pub replace: Vec<String>,
}

/// `troupe query`
#[derive(Debug, Args)]
pub struct QueryArguments {
    /// Name of the worker
    pub name: String,
    /// Select only instances for which this expression is true
    #[arg(long = "where", value_name = "EXPR")]
    pub matches: Option<String>,
    /// Print this expression instead of the state
    #[arg(long, value_name = "EXPR", conflicts_with = "by")]
    pub select: Option<String>,
    /// Count instances grouped by this expression
    #[arg(long, value_name = "EXPR", conflicts_with = "top")]
    pub by: Option<String>,
    /// Select the N instances with the highest value of this numeric expression
    #[arg(long, num_args = 2, value_names = ["N", "EXPR"])]
    pub top: Vec<String>,
    /// Maximum number of rows
    #[arg(long, default_value_t = 100, value_name = "N")]
    pub limit: usize,
    /// Query the states at this timestamp, or this long ago
    #[arg(long, value_name = "TIME")]
    pub at: Option<String>,
    #[command(flatten)]
    #[allow(missing_docs)]
    pub client: ClientArguments,
}

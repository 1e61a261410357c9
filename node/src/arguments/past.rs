//! Arguments of the commands that compute past states.

use std::path::PathBuf;

use clap::{Args, ValueHint};

use super::{ClientArguments, InstanceArguments};

/// What `troupe replay --help` says below the options.
pub(super) const REPLAY_HELP: &str = "\
A worker is deterministic, and its history keeps every input, so any past state can be computed. Nothing is sent and \
nothing changes.

  troupe replay Account/ann                            each step with what it changed
  troupe replay Account/ann --at 10m                   what it was ten minutes ago
  troupe replay Account/ann --show 's => s.balance'    a value, where it changed
  troupe replay Account/ann --with account.js          the same inputs, given to another version
  troupe replay Account/ann Account/bob --at 10m       both at the same moment
  troupe replay --story MESSAGE --at 10m               all that took part in what a message led to

WHEN is a step (41), steps before the last (-3), a time (2026-03-02T14:03:05Z), how long ago (10m), or the id of a \
message.";

/// What `troupe debug --help` says below the options.
pub(super) const DEBUG_HELP: &str = "\
It begins at the last failure, or at the last step. Each stop shows the input, the line of the script, what changed, and \
what was sent. Nothing is changed: the turns are run again from history.

  next, back              steps; after `in`, commands inside the turn
  at WHEN                 as with `replay`
  first EXPR, last EXPR   where an expression of the state holds: first s.balance < 0
  changed PATH            the step that gave a part of the state its value: changed balance
  why                     the step that sent this input, in whatever worker
  then N                  the step that took the Nth message that was sent here
  print EXPR              a value: s is the state, w has states, step, time, input, from, failed
  in, out                 into the turn, and out of it

  troupe debug Account/ann --do 'first s.balance < 0; why; print s'";

/// What `troupe fork --help` says below the options.
pub(super) const FORK_HELP: &str = "\
The instance goes on from a past moment in a sandbox, and with it every worker that a message reaches, as it was then. \
What was on its way arrives. Nothing leaves the sandbox, and nothing in the cluster changes.

  troupe fork Account/ann --at 12 --message '{\"type\":\"CLOSE\"}'    another message
  troupe fork Order/7 --at -2 --answer 'Bank={\"paid\":false}'        another answer
  troupe fork Account/ann --at 12 --without 14                      all that came later, but for one

It prints what was sent then and now, from where they part.";

/// What `troupe query --help` says below the options.
pub(super) const QUERY_HELP: &str = "\
  troupe query Account --where 's.balance < 0'              those in debt, with their states
  troupe query Account --where 's.balance < 0' --at 1d      the same as of yesterday
  troupe query Account --select s.owner --top 10 s.balance  the ten richest
  troupe query Order --by w.status                          how many there are of each status

In expressions s is the outermost state; w has states, key, status, step, failures, waiting (messages) and started.";

/// What `troupe record --help` says below the options.
pub(super) const RECORD_HELP: &str = "\
It writes NAME.test.js and NAME.story.json, which `troupe test` runs. The test gives the workers again what came from \
outside: messages of clients, answers of services, the time. It fails at the first message or state that is not as \
recorded, and names who sent it, from which line.

  troupe record Account/ann                              what it was given so far
  troupe record Transfer/t9 Account/ann --to overdraft   several instances: what they say to each other is tested
  troupe record --story MESSAGE                          all that took part in what a message led to
  troupe record Account/ann --hide email                 other data in the place of personal data

After a change that is meant to do something else, write what you expect into the test: \
`expect(run.worker('Account/ann').getState().balance).toBe(80)`.";

/// `troupe replay`
#[derive(Debug, Args)]
pub struct ReplayArguments {
    /// `NAME/KEY`, and `NAME` for `NAME/default`; of several the states at one moment
    #[arg(required_unless_present = "story", value_name = "INSTANCE")]
    pub instances: Vec<String>,
    /// All instances that took part in what this message led to, at one moment
    #[arg(long, value_name = "MESSAGE")]
    pub story: Option<String>,
    #[command(flatten)]
    #[allow(missing_docs)]
    pub client: ClientArguments,
    /// Show the state at this moment
    #[arg(long, value_name = "WHEN", allow_hyphen_values = true, conflicts_with_all = ["from", "to"])]
    pub at: Option<String>,
    /// Begin here
    #[arg(long, value_name = "WHEN", allow_hyphen_values = true)]
    pub from: Option<String>,
    /// End here
    #[arg(long, value_name = "WHEN", allow_hyphen_values = true)]
    pub to: Option<String>,
    /// Show the value of this function of the state instead, in the scripts' own language; `(s, w) =>` also gets
    /// `w.states`, `w.step` and `w.time`
    #[arg(long, value_name = "EXPR")]
    pub show: Option<String>,
    /// Give the same inputs to these scripts, and say where they first do something else
    #[arg(long, value_name = "FILE", num_args = 1.., value_hint = ValueHint::FilePath)]
    pub with: Vec<PathBuf>,
    /// How many steps at most
    #[arg(long, default_value_t = 100, value_name = "N")]
    pub limit: usize,
}

/// `troupe verify`
#[derive(Debug, Args)]
pub struct VerifyArguments {
    /// `NAME` for all instances of a worker, `NAME/KEY` for one; all workers without
    pub names: Vec<String>,
    /// Verify at most this many instances of each name, or in total without names; the default is all
    #[arg(long, value_name = "N")]
    pub sample: Option<usize>,
    /// Also fail if the beginning of a history is no longer kept, or if `--sample` leaves instances out
    #[arg(long)]
    pub complete: bool,
    #[command(flatten)]
    #[allow(missing_docs)]
    pub client: ClientArguments,
}

/// `troupe record`
#[derive(Debug, Args)]
pub struct RecordArguments {
    /// `NAME/KEY` of instances; their children are recorded with them
    #[arg(required_unless_present = "story")]
    pub instances: Vec<String>,
    /// All instances that took part in what this message led to
    #[arg(long, value_name = "MESSAGE")]
    pub story: Option<String>,
    /// Write NAME.test.js and NAME.story.json; the name of the first instance without
    #[arg(long, value_name = "NAME", value_hint = ValueHint::FilePath)]
    pub to: Option<PathBuf>,
    /// Begin here, as with `replay`; at the beginning of the history without
    #[arg(long, value_name = "WHEN", allow_hyphen_values = true)]
    pub from: Option<String>,
    /// End here
    #[arg(long, value_name = "WHEN", allow_hyphen_values = true)]
    pub until: Option<String>,
    /// Replace the values of this property by others of the same shape, wherever they stand: email, customer.name
    #[arg(long, value_name = "PATH")]
    pub hide: Vec<String>,
    /// Replace files that are there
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
    /// Begin here, as with `replay`
    #[arg(long, value_name = "WHEN", allow_hyphen_values = true)]
    pub at: Option<String>,
    /// Do this instead of asking: words, with semicolons between
    #[arg(long = "do", value_name = "WORDS")]
    pub script: Option<String>,
}

/// `troupe fork`
#[derive(Debug, Args)]
pub struct ForkArguments {
    #[command(flatten)]
    #[allow(missing_docs)]
    pub instance: InstanceArguments,
    /// Go on from here, as with `replay`
    #[arg(long, value_name = "WHEN", allow_hyphen_values = true)]
    pub at: String,
    /// Give it this message at that moment
    #[arg(long, value_name = "JSON")]
    pub message: Vec<String>,
    /// Let a service answer all questions so
    #[arg(long, value_name = "SERVICE=JSON")]
    pub answer: Vec<String>,
    /// How long it goes on, in virtual time
    #[arg(long = "for", value_name = "TIME", default_value = "1m")]
    pub lasts: String,
    /// Give it also what came later from outside
    #[arg(long)]
    pub live: bool,
    /// The same, but for the input of this later step
    #[arg(long, value_name = "STEP")]
    pub without: Vec<u64>,
    /// The same, with another message in the place of that of a later step
    #[arg(long, value_name = "STEP=JSON")]
    pub replace: Vec<String>,
}

/// `troupe query`
#[derive(Debug, Args)]
pub struct QueryArguments {
    /// The worker
    pub name: String,
    /// Only instances for which this holds
    #[arg(long = "where", value_name = "EXPR")]
    pub matches: Option<String>,
    /// Show this of each, in place of the state
    #[arg(long, value_name = "EXPR", conflicts_with = "by")]
    pub select: Option<String>,
    /// Count them by this value
    #[arg(long, value_name = "EXPR", conflicts_with = "top")]
    pub by: Option<String>,
    /// The N with the highest value of this number
    #[arg(long, num_args = 2, value_names = ["N", "EXPR"])]
    pub top: Vec<String>,
    /// Rows at most
    #[arg(long, default_value_t = 100, value_name = "N")]
    pub limit: usize,
    /// As they were at this time, or so long ago
    #[arg(long, value_name = "TIME")]
    pub at: Option<String>,
    #[command(flatten)]
    #[allow(missing_docs)]
    pub client: ClientArguments,
}

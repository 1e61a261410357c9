//! The version of what scripts mean: the engine, what a shard does around its turns, limits and hashes. Replicas that
//! differ in any of it compute different states from the same log.
//! Before and after it: nothing; the cluster keeps the version that is in force, each shard follows it from one entry of
//! its log on (`cluster`, `Follow`), and nodes say which they support.
//! Guarantees: a change of what a shard computes from a log raises `LATEST`, and what earlier versions did is still done
//! below it; what is older than `OLDEST` is not run any more. Leaves to others: agreeing on one (`cluster::system`).
//!
//! | version | what it changed |
//! | --- | --- |
//! | 1 | |
//! | 2 | steps have keys; sends to a service keep their order; daemons outlive their failures; what waits when a run ends begins the next; an instance can be restarted; a replica that comes back to a shard has a number of its own; bodies may be stored compactly; a request that is repeated may have its properties in another order; a parent that watches hears the value of a failure; children may write into its output; running instances can take another program |
//! | 3 | a shard counts its instances by what they do; history says when a step was taken, so that several shards can be seen at one moment; limits, and the programs of names, are kept with the time since when they hold; the text of a failure is kept up to 1 MiB; a worker hears when its service wants to be asked again; branches that are given up undo what their sagas did; a reply that comes too late ends no row of failures; a worker takes a question that a call repeats once; a message begins one run; a worker that begins anew after failures ends their row by a minute of work; a call hears that its worker gives no reply |
//! | 4 | undos share values, and unresolved steps are recorded; a rolled-back turn undoes its sagas; a parent waits for the undos of a cancelled child; only undone steps get new keys; ended calls are withdrawn at once, and operators resolve open ones; `idle` considers work in progress; rate limits slide; past times run in order; failures keep their value; `retention` removes replies; backlogs wait in lanes; quotas |

/// The newest version that this program runs.
pub const LATEST: u32 = FOURTH;

/// The fourth version.
pub const FOURTH: u32 = 4;

/// The third version, for code that does what came with it.
pub const THIRD: u32 = 3;

/// The second version, for code that does what came with it.
pub const SECOND: u32 = 2;

/// The oldest version that this program runs still.
pub const OLDEST: u32 = 1;

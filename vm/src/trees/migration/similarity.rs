//! Scores the similarity of an old and a new command, for `alignment`.
//!
//! Two different commands never pair if either still occurs unchanged in the other program. This prevents a reordering
//! from being mistaken for an edit.

use std::collections::BTreeMap;

use super::commands::{Command, Kind};

/// The score for two states that have the same name.
const NAMED: u32 = 16;

/// The identity of a command: its kind, its arguments and the hash of its contents.
type Identity<'a> = (Kind, &'a str, u64);

type Counts<T> = BTreeMap<T, (usize, usize)>;

/// The commands of two programs, with counts of their identities and of their arguments.
pub(super) struct Similarity<'a> {
    before: &'a [Command],
    after: &'a [Command],
    counts: Counts<Identity<'a>>,
    argument_counts: Counts<(Kind, &'a str)>,
}

fn count<'a, T: Ord>(
    before: &'a [Command],
    after: &'a [Command],
    property: impl Fn(&'a Command) -> T,
) -> Counts<T> {
    let mut counts = Counts::new();
    for command in before {
        counts.entry(property(command)).or_default().0 += 1;
    }
    for command in after {
        counts.entry(property(command)).or_default().1 += 1;
    }
    counts
}

fn identity(command: &Command) -> Identity<'_> {
    (command.kind, command.arguments.as_str(), command.inside)
}

impl<'a> Similarity<'a> {
    pub(super) fn new(before: &'a [Command], after: &'a [Command]) -> Similarity<'a> {
        Similarity {
            before,
            after,
            counts: count(before, after, identity),
            argument_counts: count(before, after, |command| {
                (command.kind, command.arguments.as_str())
            }),
        }
    }

    /// Scores an old and a new command, or returns 0 if they cannot be paired. Equal arguments, nested commands,
    /// preceding commands and following commands each add one point.
    pub(super) fn of(&self, row: usize, column: usize) -> u32 {
        let (old, new) = (&self.before[row], &self.after[column]);
        if old.kind != new.kind || !self.can_pair(old, new) {
            return 0;
        }
        let is_state = old.kind == Kind::State;
        let name = match (&old.name, &new.name) {
            (Some(old), Some(new)) if old == new && is_state => NAMED,
            (Some(old), Some(new)) if old != new && !is_state => return 0,
            _ => 0,
        };
        let own = old.arguments == new.arguments || is_refined(old, new);
        let inside = old.inside != 0 && old.inside == new.inside;
        let above =
            |commands: &'a [Command], at: usize| at.checked_sub(1).and_then(|at| commands.get(at));
        let first = self.neighbours_match(above(self.before, row), above(self.after, column));
        let last = self.neighbours_match(self.before.get(row + 1), self.after.get(column + 1));
        let equal = [own, inside, first, last].map(u32::from);
        let score = name + equal.iter().sum::<u32>();
        let fits = match old.kind {
            Kind::Call | Kind::Spawn | Kind::Run => old.target == new.target,
            Kind::Await | Kind::Value => score >= 2 && (own || inside) || self.is_unique(old, new),
            Kind::Delay => own || (first && last),
            _ => own || score >= 2,
        };
        if fits { score.max(1) } else { 0 }
    }

    /// Returns whether the two commands have the same arguments, and no other command of their kind has them.
    fn is_unique(&self, old: &Command, new: &Command) -> bool {
        old.arguments == new.arguments
            && self
                .argument_counts
                .get(&(old.kind, old.arguments.as_str()))
                == Some(&(1, 1))
    }

    fn can_pair(&self, old: &Command, new: &Command) -> bool {
        if old.kind == Kind::State {
            // A state counts as renamed only if it is the only one whose name changed and it is otherwise identical. In
            // any other case, one state was removed and another added.
            let is_renamed = old.arguments == new.arguments
                && old.inside == new.inside
                && only_renamed(self.before, self.after) == Some(old.at)
                && only_renamed(self.after, self.before) == Some(new.at);
            return old.name == new.name || is_renamed;
        }
        if identity(old) != identity(new) {
            return !self.is_exchanged(old, new) && !self.have_arguments_moved(old, new);
        }
        // If an identical wait was added or removed, it is unclear which of them a run is at.
        let (before, after) = self.counts.get(&identity(old)).copied().unwrap_or_default();
        !old.kind.waits() || before == after
    }

    /// Returns whether either of two different commands also occurs unchanged in the other program.
    fn is_exchanged(&self, old: &Command, new: &Command) -> bool {
        let count = |command: &Command| self.counts.get(&identity(command)).copied();
        let (_, after) = count(old).unwrap_or_default();
        let (before, _) = count(new).unwrap_or_default();
        after > 0 || before > 0
    }

    /// Returns whether differing arguments suggest a reordering rather than an edit: the old arguments occur as often
    /// in the new program, or the new arguments already occurred as often in the old program.
    fn have_arguments_moved(&self, old: &Command, new: &Command) -> bool {
        let of = |command: &Command| {
            let counts = self
                .argument_counts
                .get(&(command.kind, command.arguments.as_str()));
            counts.copied().unwrap_or_default()
        };
        let ((was, is_left), (were_there, is)) = (of(old), of(new));
        old.arguments != new.arguments && (is_left >= was || were_there >= is)
    }

    /// Returns whether two neighbours match: they are identical, or send a different message to the same target.
    fn neighbours_match(&self, old: Option<&Command>, new: Option<&Command>) -> bool {
        match (old, new) {
            (None, None) => true,
            (Some(old), Some(new)) if old.kind == new.kind => {
                let is_same_target = old.target.is_some() && old.target == new.target;
                old.arguments == new.arguments || is_same_target && !self.is_exchanged(old, new)
            }
            _ => false,
        }
    }
}

/// Returns whether one wait's predicate extends the other's, as with `m.paid` and `m.paid && m.cents > 0`.
fn is_refined(old: &Command, new: &Command) -> bool {
    let [old, new] = [old, new].map(|command| match command.kind {
        Kind::Await => command.arguments.trim_end_matches('|'),
        _ => "",
    });
    let (short, long) = if old.len() < new.len() {
        (old, new)
    } else {
        (new, old)
    };
    let more = long.strip_prefix(short).filter(|_| !short.is_empty());
    more.is_some_and(|more| more.starts_with("&&") || more.starts_with("||"))
}

/// Returns the instruction of the only state whose name does not occur in the other program.
fn only_renamed(commands: &[Command], others: &[Command]) -> Option<u32> {
    let is_there = |command: &Command| others.iter().any(|other| other.name == command.name);
    let mut renamed = commands
        .iter()
        .filter(|command| command.kind == Kind::State && !is_there(command));
    let only = renamed.next()?;
    renamed.next().is_none().then_some(only.at)
}

//! The state of a cluster as its public reads show it.

use std::collections::BTreeMap;

use cluster::query::overview::{self, Problem};
use cluster::query::{self, InstanceView};
use cluster::record::{DeadLetter, ProblemKind};
use cluster::store::StateRead;
use transport::{Address, MessageId, Namespace, ShardId};

use super::scenario::Work;

/// More rows than any scenario has.
const PAGE: usize = 100;

/// The client's record of a start or message that the cluster has accepted.
#[derive(Clone)]
pub(crate) struct Acknowledged {
    pub(super) work: &'static Work,
    pub(super) to: Address,
    pub(super) message: MessageId,
    pub(super) is_call: bool,
    /// Whether an operator has since cancelled or killed its instance. Only a start then needs no report.
    pub(super) is_stopped: bool,
}

#[derive(Default)]
pub(crate) struct Observation {
    pub(super) instances: Vec<InstanceView>,
    pub(super) problems: Vec<Problem>,
    /// The dead letters that are not replies, with their shards and numbers.
    pub(super) letters: Vec<(ShardId, u64, DeadLetter)>,
    /// The messages that wait for a start.
    pub(super) early: Vec<MessageId>,
    pub(super) replies: BTreeMap<MessageId, vm::Data>,
}

impl Observation {
    pub(crate) fn read(reader: &dyn StateRead, shard: ShardId, works: &[Acknowledged]) -> Self {
        let namespace = Namespace::default();
        let mut seen = Self {
            instances: query::instances(reader, &namespace, None, None, PAGE).unwrap(),
            problems: overview::problems(reader, &namespace, None).unwrap().groups,
            ..Self::default()
        };
        for (number, letter) in query::dead_letters(reader, 0, PAGE).unwrap() {
            if !matches!(letter.message.intent, vm::Intent::Reply(_)) {
                seen.letters.push((shard, number, letter));
            }
        }
        for work in works {
            let early = query::early_messages(reader, &work.to, None, PAGE).unwrap();
            seen.early
                .extend(early.iter().map(|(_, message)| message.stamp.id));
            if let Some(reply) = query::reply(reader, work.message).unwrap() {
                seen.replies.insert(work.message, reply.data().unwrap());
            }
        }
        seen
    }

    pub(super) fn add(&mut self, other: Self) {
        self.instances.extend(other.instances);
        self.problems.extend(other.problems);
        self.letters.extend(other.letters);
        self.early.extend(other.early);
        self.replies.extend(other.replies);
    }

    pub(super) fn instance(&self, address: &Address) -> Option<&InstanceView> {
        self.instances.iter().find(|view| view.address == *address)
    }

    /// Returns whether `problems` lists an instance with a message that contains `text`.
    pub(super) fn has_problem(&self, address: &Address, kind: ProblemKind, text: &str) -> bool {
        self.problems
            .iter()
            .filter(|group| group.key.kind == kind && group.key.worker.name() == address.name())
            .flat_map(|group| &group.examples)
            .any(|member| {
                address.key() == Some(member.key.as_str()) && member.message.contains(text)
            })
    }

    /// Returns whether a dead letter carries the work: its own message, or one that it has caused.
    pub(super) fn has_letter(&self, work: &Work) -> bool {
        let quoted = format!("{:?}", work.id());
        let mut bodies = self
            .letters
            .iter()
            .map(|(_, _, letter)| &letter.message.body);
        bodies.any(|body| body.data().unwrap().to_json().contains(&quoted))
    }

    /// Returns the lines of a failure's report.
    pub(super) fn describe(&self) -> Vec<String> {
        let instances = self.instances.iter().map(|view| {
            let error = view
                .error
                .as_ref()
                .map(|error| (&error.code, &error.message));
            format!("{} is {:?}: {error:?}", view.address, view.display_status())
        });
        let problems = self.problems.iter().map(|group| {
            format!(
                "problem {:?} {}: {:?}",
                group.key.kind, group.key.code, group.examples
            )
        });
        let letters = self.letters.iter().map(|(_, _, letter)| {
            format!(
                "dead letter to {}: {}",
                letter.message.to, letter.cause.message
            )
        });
        let replies = self
            .replies
            .values()
            .map(|reply| format!("reply {reply:?}"));
        instances
            .chain(problems)
            .chain(letters)
            .chain(replies)
            .collect()
    }
}

//! The indexes of the table's [`Records`](super::Records), and the nodes that each type of record names.

use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

use super::ledger::{KeySpace, LibraryKey, Link, SentRequest, StepRecord};
use super::records::{By, Cached, Record, Tag};
use super::{LoggedKey, RequestHash, SagaTarget, Undo};
use js::data::value::HeapId;

/// Defines the indexes of a type, each as a constant with a function from a record to its tag.
macro_rules! indexes {
    ($type:ty { $($(#[$doc:meta])* $number:literal $name:ident: $tag_of:expr,)* }) => {
        impl $type {
            $(
                $(#[$doc])*
                pub(crate) const $name: &'static By<$type> = &By { number: $number, tag_of: $tag_of };
            )*
        }
    };
}

impl Tag {
    pub(crate) fn of_pair(first: u64, second: u64) -> Tag {
        Tag::of(xxh3_64_with_seed(&first.to_le_bytes(), second))
    }

    pub(crate) fn of_name(name: &str) -> Tag {
        Tag::of(xxh3_64(name.as_bytes()))
    }
}

indexes!(SentRequest {
    0 BY_KEY: |sent| Some(Tag::of_hash(&sent.key.0)),
    1 BY_SCOPE: |sent| Some(Tag::of_node(sent.scope)),
    2 BY_EXACT: |sent| Some(Tag::of_hash(&sent.fingerprint.exact)),
    /// The requests that have kept their message.
    3 BY_CONTENT: |sent| sent.message.as_ref().map(|_| Tag::of(sent.fingerprint.content)),
    4 AWAITED: |sent| (sent.link == Link::Awaited).then_some(Tag::SET),
    5 AWAITED_BY_EXACT: |sent| (sent.link == Link::Awaited).then(|| Tag::of_hash(&sent.fingerprint.exact)),
    6 DRAINING: |sent| (sent.link == Link::Draining).then_some(Tag::SET),
    7 UNREPORTED: |sent| sent.needs_report().then_some(Tag::SET),
    /// The requests that may no longer be needed.
    8 UNCHECKED: |sent| (sent.link == Link::Closed && !sent.is_held.0).then_some(Tag::SET),
});

impl Record for SentRequest {
    fn rank(&self) -> u64 {
        self.sequence
    }

    fn nodes(&mut self) -> impl Iterator<Item = &mut HeapId> {
        self.scope.iter_mut()
    }

    fn clear_cache(&mut self) {
        self.is_held = Cached::default();
    }
}

indexes!(StepRecord {
    0 BY_SCOPE: |step| Some(Tag::of_node(Some(step.scope))),
    1 BY_UNDO_SCOPE: |step| step.undo_scope.map(|scope| Tag::of_node(Some(scope))),
    2 BY_PATH: |step| Some(Tag::of(step.path)),
    3 BY_STATE: |step| Some(Tag::of_pair(step.path, step.state)),
    /// The steps of a path that have no signature yet.
    4 UNSIGNED: |step| step.signature.0.is_none().then_some(Tag::of(step.path)),
    /// The variants are the inputs that the signatures of a path leave out.
    5 BY_OMISSIONS: |step| step.signature.0.map(|own| Tag { group: step.path, variant: own.omitted }),
    6 BY_SIGNATURE: |step| step.signature.0.map(|own| own.tag(step.path)),
    7 RUNNING: |step| step.is_running.then_some(Tag::SET),
    /// The steps that may no longer be needed.
    8 UNCHECKED: |step| (!step.is_running && step.undo.is_none() && !step.is_held.0).then_some(Tag::SET),
});

impl Record for StepRecord {
    fn nodes(&mut self) -> impl Iterator<Item = &mut HeapId> {
        let others = [
            &mut self.inputs,
            &mut self.result,
            &mut self.undo,
            &mut self.undo_scope,
        ];
        others.into_iter().flatten().chain([&mut self.scope])
    }

    fn clear_cache(&mut self) {
        (self.is_held, self.signature) = Default::default();
    }
}

indexes!(KeySpace {
    0 BY_SCOPE: |space| Some(Tag::of_node(space.scope)),
    1 WITH_UUIDS: |space| (!space.generated.is_empty()).then_some(Tag::SET),
    /// The spaces of work that has run before and failed.
    2 REPEATED: |space| (space.cause.repetitions() > 1).then_some(Tag::SET),
    /// The spaces of handlers, and those whose step may have been dropped.
    3 UNCHECKED: |space| (space.scope.is_some() && !space.has_step.0).then_some(Tag::SET),
});

impl Record for KeySpace {
    fn nodes(&mut self) -> impl Iterator<Item = &mut HeapId> {
        self.scope.iter_mut()
    }

    fn clear_cache(&mut self) {
        self.has_step = Cached::default();
    }
}

indexes!(LibraryKey {
    0 BY_GIVEN: |known| Some(Tag::of(known.given)),
    1 BY_KEY: |known| Some(Tag::of_hash(&known.key.0)),
});

impl Record for LibraryKey {}

indexes!(LoggedKey {
    0 BY_KEY: |logged| Some(Tag::of_hash(&logged.key.0)),
    1 BY_SCOPE: |logged| Some(Tag::of_node(Some(logged.scope))),
    /// The group is the attempt, and the variant its try.
    2 BY_TRY: |logged| Some(Tag { group: logged.last_use.attempt, variant: logged.last_use.number }),
    /// Like `BY_TRY`, with a group for each request.
    3 BY_HASH: |logged| {
        let group = LoggedKey::group(&logged.hash, logged.last_use.attempt);
        Some(Tag { group, variant: logged.last_use.number })
    },
});

impl LoggedKey {
    /// Returns the group of a request in [`LoggedKey::BY_HASH`].
    pub(crate) fn group(hash: &RequestHash, attempt: u64) -> u64 {
        xxh3_64_with_seed(hash, attempt)
    }
}

impl Record for LoggedKey {
    fn nodes(&mut self) -> impl Iterator<Item = &mut HeapId> {
        std::iter::once(&mut self.scope)
    }
}

indexes!(Undo {
    0 BY_FUNCTION: |undo| Some(Tag::of_node(Some(undo.function))),
});

impl Record for Undo {
    fn nodes(&mut self) -> impl Iterator<Item = &mut HeapId> {
        std::iter::once(&mut self.function)
    }
}

indexes!(SagaTarget {
    0 BY_NAME: |target| Some(Tag::of_name(&target.name)),
    1 COUNTING: |target| target.counts_running_undo.then_some(Tag::SET),
});

impl Record for SagaTarget {}

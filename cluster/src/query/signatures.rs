//! Reads the past signatures of methods, and finds the one for which a call was written.

use std::collections::{BTreeSet, VecDeque};

use serde::{Deserialize, Serialize};
use transport::Address;
use vm::Data;
use vm::methods::{History, Interface, Route, Signature, call_in};

use crate::keys::{self, QueryError, decode};
use crate::message::{Message, ProgramId};
use crate::store::StateRead;

/// A signature that a deploy has changed or removed, or whose entries in `formerly` it has.
#[derive(Serialize, Deserialize)]
pub(crate) struct Replaced {
    pub signature: Signature,
    /// The version of that activation.
    pub version: u64,
    /// Its time, in milliseconds of shard time.
    pub at_ms: u64,
    /// Its [`Interface::entries_of`] until then.
    pub entries: Option<Interface>,
}

pub(crate) fn method_key(worker: &Address, method: &str) -> Vec<u8> {
    // A message can name a method of any length.
    let method = blake3::hash(method.as_bytes());
    keys::row(
        keys::SIGNATURES,
        &(worker.namespace(), worker.name(), method.as_bytes()),
    )
}

pub(crate) fn program_key(within: &Address, program: ProgramId) -> Vec<u8> {
    keys::row(keys::FIRST_VERSIONS, &(within.namespace(), program))
}

/// Returns the version of the activation that first deployed a program, or 0 if an earlier release did. `exported`
/// lists the program's workers, and `within` is any address of their namespace.
pub fn first_version(
    reader: &dyn StateRead,
    within: &Address,
    program: ProgramId,
    exported: impl FnOnce() -> Vec<String>,
) -> Result<Option<u64>, QueryError> {
    let key = program_key(within, program);
    if let Some(bytes) = reader.get(&key)? {
        return decode(&key, &bytes).map(Some);
    }
    for name in exported() {
        if let Ok(name) = Address::bare(within.namespace().clone(), name.as_str())
            && super::past_settings::deploys(reader, &name)?
                .iter()
                .any(|(id, _)| *id == program)
        {
            return Ok(Some(0));
        }
    }
    Ok(None)
}

/// The signatures that the methods of a worker have and have had.
#[derive(Clone, Copy)]
pub struct Signatures<'a> {
    /// The state of a shard.
    pub reader: &'a dyn StateRead,
    /// The worker, or one of its instances.
    pub worker: &'a Address,
    /// Its deployed methods.
    pub deployed: Option<&'a Interface>,
}

impl Signatures<'_> {
    pub(crate) fn replaced(&self, method: &str) -> Result<Vec<Replaced>, QueryError> {
        let key = method_key(self.worker, method);
        self.reader
            .get(&key)?
            .map_or(Ok(Vec::new()), |bytes| decode(&key, &bytes))
    }

    fn present(&self, method: &str) -> Option<Signature> {
        self.deployed?.method(method).cloned()
    }

    fn versions(&self, method: &str) -> Result<Vec<Signature>, QueryError> {
        let replaced = self.replaced(method)?.into_iter().map(|it| it.signature);
        Ok(replaced.chain(self.present(method)).collect())
    }

    /// Returns the last signature that a method has had.
    pub fn latest(&self, method: &str) -> Result<Option<Signature>, QueryError> {
        Ok(self.versions(method)?.pop())
    }

    /// Returns the history of a method, and of those that `formerly` links to it in the deployed or in an `other` version.
    pub fn history(&self, method: &str, other: &Interface) -> Result<History, QueryError> {
        let renames = other
            .renames()
            .chain(self.deployed.into_iter().flat_map(|it| it.renames()));
        let linked = renames
            .map(|(old, new)| [old, new])
            .filter(|pair| pair.contains(&method));
        let names = BTreeSet::from_iter(linked.flatten().chain([method]));
        names
            .into_iter()
            .map(|name| Ok((name.to_owned(), self.versions(name)?)))
            .collect()
    }

    /// Returns the distinct entries of `formerly` with which a signature has been deployed, each with the activation
    /// that last replaced them. The latest are first.
    fn entries(&self, written: &Signature) -> Result<Vec<(Interface, u64)>, QueryError> {
        let deployed = self.deployed.filter(|it| it.has(written.text()));
        let present = deployed.and_then(|it| it.entries_of(written.method()));
        let mut all = Vec::from_iter(present.map(|it| (it, u64::MAX)));
        for past in self.replaced(written.method())?.into_iter().rev() {
            if past.signature == *written
                && let Some(entries) = past.entries
                && all.iter().all(|(known, _)| *known != entries)
            {
                all.push((entries, past.version));
            }
        }
        Ok(all)
    }

    /// Returns the history of the methods in `entries`, as it was before an activation replaced them.
    fn history_before(&self, entries: &Interface, version: u64) -> Result<History, QueryError> {
        let mut history = History::new();
        for name in BTreeSet::from_iter(entries.renames().flat_map(<[&str; 2]>::from)) {
            let replaced = self.replaced(name)?.into_iter();
            let earlier = replaced
                .filter(|it| it.version < version)
                .map(|it| it.signature);
            history.insert(
                name.to_owned(),
                earlier.chain(entries.method(name).cloned()).collect(),
            );
        }
        Ok(history)
    }

    /// Finds the method of `own` for a call. If none fits, as after a rollback, it follows the entries of `formerly` with
    /// which the call's signature was deployed back to earlier ones. `is_next` says that `own` is about to be deployed.
    pub fn route(
        &self,
        own: &Interface,
        written: &Signature,
        count: usize,
        is_next: bool,
    ) -> Result<Option<Route>, QueryError> {
        let mut seen = vec![written.clone()];
        let mut pending = VecDeque::from([(written.clone(), None::<Route>)]);
        while let Some((call, back)) = pending.pop_front() {
            let count = back.as_ref().map_or(count, |it| it.passed(count));
            let mut history = self.history(call.method(), own)?;
            if is_next {
                for (method, versions) in &mut history {
                    versions.extend(own.method(method).cloned());
                }
            }
            let declared = self.entries(&call)?;
            if !declared.iter().any(|(it, _)| it.disowns(own, &call))
                && let Some(route) = own.route(&call, count, &history)
            {
                return Ok(Some(route.after(back.as_ref())));
            }
            for (entries, version) in declared {
                let history = self.history_before(&entries, version)?;
                for old in history.values().flatten().rev() {
                    if !seen.contains(old)
                        && let Some(route) = entries.reverse(old, call.method(), count, &history)
                    {
                        seen.push(old.clone());
                        pending.push_back((old.clone(), Some(route.after(back.as_ref()))));
                    }
                }
            }
        }
        Ok(None)
    }

    /// Like [`Signatures::route`], for a message without a signature. One without a `count` has no arguments to fit.
    pub(crate) fn route_unsigned(
        &self,
        own: &Interface,
        method: &str,
        count: Option<usize>,
    ) -> Result<Option<Route>, QueryError> {
        let Some(written) = self.latest(method)? else {
            return Ok(None);
        };
        (count.unwrap_or(0)..=count.unwrap_or(written.count()))
            .find_map(|count| self.route(own, &written, count, false).transpose())
            .transpose()
    }

    /// Returns the signature that a method had after an activation.
    pub fn at_version(&self, method: &str, version: u64) -> Result<Option<Signature>, QueryError> {
        let replaced = self
            .replaced(method)?
            .into_iter()
            .find(|it| it.version > version);
        Ok(replaced
            .map(|it| it.signature)
            .or_else(|| self.present(method)))
    }

    /// Returns the signature that a message carries. One that an earlier release has stored carries none, and gets that
    /// of its time if a deploy has replaced it since.
    pub fn of_message(&self, message: &Message) -> Result<Option<Signature>, QueryError> {
        if let Some(text) = message.body.signature() {
            return Ok(Some(Signature::parse(text)));
        }
        let Some((method, Some(_))) = call_in(&message.body.data().unwrap_or_default()) else {
            return Ok(None);
        };
        let mut replaced = self.replaced(&method)?.into_iter();
        Ok(replaced
            .find(|it| it.at_ms > message.stamp.time.millis())
            .map(|it| it.signature))
    }

    /// Returns the signature for which the schedule behind a due time was set.
    pub fn of_due_time(&self, message: &Data) -> Result<Option<Signature>, QueryError> {
        if let Some(text) = message.property("signature").and_then(Data::as_text) {
            return Ok(Some(Signature::parse(&text.to_string_lossy())));
        }
        match call_in(message) {
            // The time alone suits every version that needs no more.
            Some((method, Some(1))) => Ok(self
                .versions(&method)?
                .into_iter()
                .rfind(|it| it.accepts(1))),
            // Only the runtime of an earlier release records no signature beside arguments.
            Some((method, Some(_))) => self.at_version(&method, 0),
            _ => Ok(None),
        }
    }
}

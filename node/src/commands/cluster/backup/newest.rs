//! Selects the newest backup under a prefix, and reports every backup that may be newer than the selected one.
//!
//! A generated name has the backup's cluster and time. For any other name they are read from the backup's header,
//! because the time of an upload says nothing about the age of a copied backup.

use std::collections::BTreeSet;
use std::path::Path;

use anyhow::{Context, bail};
use api::StoredBackup;
use cluster_raft::backup::incremental::{self, Opened};
use cluster_raft::backup::{Header, format};
use server::object_storage::{BackupName, Bucket, decrypted};

use crate::timestamps;

/// A backup cannot start after its upload, unless the clocks differ. One that was uploaded this long before another
/// started is older, so its header is not read.
const CLOCK_SKEW_MS: u64 = 24 * 60 * 60 * 1_000;
/// The number of newer backups that are named one by one.
const NAMED_MAX: usize = 5;

/// A backup, and its cluster if that is known.
struct Candidate {
    stored: StoredBackup,
    cluster: Option<String>,
}

/// Returns the newest of `all`, which are the backups under the bucket's prefix.
pub(super) fn select(
    bucket: &Bucket,
    all: Vec<StoredBackup>,
    identity: Option<&Path>,
) -> anyhow::Result<StoredBackup> {
    let prefix = bucket.url("");
    let mut candidates = Vec::from_iter(all.into_iter().map(|stored| Candidate {
        cluster: generated(&stored).map(|name| name.cluster),
        stored,
    }));
    let mut clusters = clusters_of(&candidates);
    let named = candidates.iter().filter(|one| one.cluster.is_some());
    let newest_ms = named.map(|one| one.stored.at_ms).max().unwrap_or(0);
    for one in &mut candidates {
        let stored = &mut one.stored;
        if one.cluster.is_some()
            || stored.name.contains('/')
            || stored.at_ms + CLOCK_SKEW_MS < newest_ms
        {
            continue;
        }
        match header(bucket, &stored.name, identity) {
            Ok(head) => (stored.at_ms, one.cluster) = (head.unix_ms, Some(head.name)),
            Err(error) => eprintln!("warning: skipping {}: {error:#}", bucket.url(&stored.name)),
        }
    }
    if clusters.is_empty() {
        clusters = clusters_of(&candidates);
    }
    if clusters.len() > 1 {
        let clusters = Vec::from_iter(clusters).join(", ");
        bail!(
            "E-backup-storage: {prefix} has backups of several clusters ({clusters}); pass the URL of one from `troupe restore --list {quoted_prefix}`",
            quoted_prefix = crate::output::shell_word(&prefix)
        );
    }
    candidates.sort_by_key(|one| one.stored.at_ms);
    let is_eligible = |one: &Candidate| {
        one.cluster
            .as_ref()
            .is_some_and(|name| clusters.contains(name))
    };
    let at = candidates.iter().rposition(is_eligible);
    let mut stored = Vec::from_iter(candidates.into_iter().map(|one| one.stored));
    let newer = stored.split_off(at.map_or(0, |at| at + 1));
    warn_of_newer(bucket, &newer);
    stored
        .pop()
        .with_context(|| format!("E-backup-storage: there is no backup in {prefix}"))
}

/// Reports backups that a restore does not use. They are ordered by time.
pub(super) fn warn_of_newer(bucket: &Bucket, newer: &[StoredBackup]) {
    for backup in newer.iter().rev().take(NAMED_MAX) {
        let (url, time) = (bucket.url(&backup.name), timestamps::iso(backup.at_ms));
        eprintln!("warning: {url} ({time}) may be newer, but is not used; pass its URL to use it");
    }
    if newer.len() > NAMED_MAX {
        eprintln!(
            "warning: {} more backups may be newer",
            newer.len() - NAMED_MAX
        );
    }
}

/// Parses a generated name. Deeper prefixes may belong to other clusters of the same name, so they never count.
fn generated(backup: &StoredBackup) -> Option<BackupName> {
    BackupName::parse(&backup.name).filter(|_| !backup.name.contains('/'))
}

fn clusters_of(candidates: &[Candidate]) -> BTreeSet<String> {
    candidates
        .iter()
        .filter_map(|one| one.cluster.clone())
        .collect()
}

fn header(bucket: &Bucket, name: &str, identity: Option<&Path>) -> anyhow::Result<Header> {
    match incremental::open(decrypted(bucket.download(name)?, identity)?)? {
        Opened::Full(from) => Ok(format::Reader::new(from)?.header()?),
        Opened::Incremental(file) => Ok(file.head().clone()),
    }
}

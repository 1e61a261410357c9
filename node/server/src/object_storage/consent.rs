//! Keeps a bucket from getting its first unencrypted backup by an oversight.

use anyhow::bail;
use futures::{StreamExt, TryStreamExt};
use object_store::path::Path;
use object_store::{ObjectMeta, ObjectStore};

use super::Bucket;

/// The most objects that are examined under one prefix, because the bucket may hold anything else.
const OBJECTS_MAX: usize = 10_000;

impl Bucket {
    /// Allows a backup for which the operator has not decided about encryption only beside earlier unencrypted ones. `option` names
    /// the place for the keys. Returns a warning.
    ///
    /// # Errors
    /// `E-backup-key` if the bucket has none, and `E-backup-storage` if the prefix cannot be listed.
    pub async fn check_undecided(&self, option: &str) -> anyhow::Result<String> {
        let advice = format!(
            "set {option} to a public key from `age-keygen`, or to `none` if everyone who can read the bucket may read all state"
        );
        let location = &self.location;
        let own = self.has_unencrypted(&location.path).await;
        let mut is_usual = own.map_err(|error| self.explain("list", "", &error))?;
        // A script may use a new prefix each day, and may not be allowed to list the wider ones.
        let mut parts = Vec::from_iter(location.path.parts());
        while !is_usual && parts.pop().is_some() {
            let wider = Path::from_iter(parts.iter().cloned());
            is_usual = self.has_unencrypted(&wider).await.unwrap_or(false);
        }
        if !is_usual {
            bail!("E-backup-key: a backup to {location} would not be encrypted; {advice}");
        }
        Ok(format!("backups to {location} are not encrypted; {advice}"))
    }

    async fn has_unencrypted(&self, prefix: &Path) -> object_store::Result<bool> {
        let is_unencrypted =
            |it: ObjectMeta| std::future::ready(it.location.extension() == Some("backup"));
        let objects = self.store.list(Some(prefix)).take(OBJECTS_MAX);
        objects.try_any(is_unencrypted).await
    }
}

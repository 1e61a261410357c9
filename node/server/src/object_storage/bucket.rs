//! Lists and deletes the backups under a prefix, and explains the storage server's errors.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use anyhow::anyhow;
use api::StoredBackup;
use futures::TryStreamExt;
use object_store::aws::{AmazonS3, AmazonS3Builder, Checksum};
use object_store::path::Path;
use object_store::{BackoffConfig, ObjectMeta, ObjectStore, ObjectStoreExt, RetryConfig};

use super::client::Connector;
use super::location::{BackupName, Location, is_backup_name, volume_name};
use super::parts::Parts;

/// How long a request of a transfer is retried. With one request's timeout, it stays below the five minutes for which
/// nodes retain a backup that is not being read.
const PATIENCE: Duration = Duration::from_secs(150);
/// How far the time in a backup's name may be ahead of its upload, before it is attributed to a wrong clock.
const CLOCK_SKEW_MS: u64 = 60_000;

/// The error codes of S3 that a wrong setting causes, with their explanations.
const CAUSES: [(&str, &str); 7] = [
    ("NoSuchBucket", "the bucket does not exist"),
    ("NoSuchKey", "the object does not exist"),
    (
        "InvalidAccessKeyId",
        "the server does not know the access key in AWS_ACCESS_KEY_ID",
    ),
    (
        "SignatureDoesNotMatch",
        "the secret key in AWS_SECRET_ACCESS_KEY is wrong",
    ),
    (
        "AccessDenied",
        "access is denied; check the permissions of the credentials",
    ),
    (
        "AuthorizationHeaderMalformed",
        "the region in AWS_REGION is probably wrong",
    ),
    (
        "RequestTimeTooSkewed",
        "this machine's clock differs from the server's",
    ),
];

/// A prefix in an S3-compatible bucket.
#[derive(Clone, Debug)]
pub struct Bucket {
    /// Gives up quickly, so that a wrong endpoint or an outage is reported at once.
    pub(super) store: AmazonS3,
    /// Outlasts throttling and short outages, because a failure would discard a transfer's progress.
    pub(super) patient: AmazonS3,
    /// Like `patient`, with the checksums that Object Lock requires. Some servers reject them.
    pub(super) with_checksums: AmazonS3,
    /// The size of the largest backup seen, from which an upload chooses the size of its parts.
    pub(super) largest_bytes: Arc<AtomicU64>,
    pub(super) parts: Parts,
    pub(super) location: Location,
}

impl Bucket {
    /// Prepares access with the endpoint, region and credentials in the `AWS_*` variables. Sends no request.
    ///
    /// # Errors
    /// `E-backup-storage` if a variable is invalid.
    pub fn open(location: Location) -> anyhow::Result<Bucket> {
        Bucket::with_patience(location, PATIENCE)
    }

    /// Like [`Bucket::open`], but retries a request of a transfer for no longer than `patience`.
    pub(crate) fn with_patience(location: Location, patience: Duration) -> anyhow::Result<Bucket> {
        let mut builder = AmazonS3Builder::new();
        for (name, value) in std::env::vars_os() {
            let name = name.to_string_lossy().to_ascii_lowercase();
            // Secrets that were read from files often end in a newline.
            let value = value.to_string_lossy().trim().to_owned();
            let (true, Ok(key)) = (name.starts_with("aws_") && !value.is_empty(), name.parse())
            else {
                continue;
            };
            let is_url = || {
                url::Url::parse(&value).is_ok_and(|url| matches!(url.scheme(), "http" | "https"))
            };
            if name.starts_with("aws_endpoint") && !is_url() {
                let name = name.to_ascii_uppercase();
                return Err(anyhow!(
                    "E-backup-storage: {name} is not a URL such as https://s3.example.com"
                ));
            }
            builder = builder.with_config(key, value);
        }
        Bucket::build(builder, location, patience)
    }

    pub(super) fn build(
        builder: AmazonS3Builder,
        location: Location,
        patience: Duration,
    ) -> anyhow::Result<Bucket> {
        // Every server implements the deletion of one object, but not all implement `DeleteObjects`.
        let quick = builder
            .with_disable_bulk_delete(true)
            .with_bucket_name(&location.bucket)
            .with_http_connector(Connector)
            .with_retry(RetryConfig {
                max_retries: 5,
                retry_timeout: PATIENCE,
                backoff: BackoffConfig::default(),
            });
        let patient = quick.clone().with_retry(RetryConfig {
            max_retries: 1_000,
            retry_timeout: patience.min(PATIENCE),
            backoff: BackoffConfig {
                init_backoff: Duration::from_millis(200),
                max_backoff: Duration::from_secs(2),
                base: 3.0,
            },
        });
        let build = |builder: AmazonS3Builder| {
            let built = builder.build();
            built.map_err(|error| anyhow!("E-backup-storage: invalid AWS_* variables: {error}"))
        };
        Ok(Bucket {
            store: build(quick)?,
            with_checksums: build(patient.clone().with_checksum_algorithm(Checksum::SHA256))?,
            patient: build(patient)?,
            largest_bytes: Arc::default(),
            parts: Parts::S3,
            location,
        })
    }

    /// Returns the URL of an object.
    #[must_use]
    pub fn url(&self, name: &str) -> String {
        format!("{}/{name}", self.location)
    }

    pub(super) fn path(&self, name: &str) -> Path {
        self.location.path.clone().join(name)
    }

    /// Lists the backups that have generated names, oldest first. Incomplete uploads are not objects, so they are never
    /// listed.
    ///
    /// # Errors
    /// `E-backup-storage`.
    pub async fn list(&self) -> anyhow::Result<Vec<(BackupName, StoredBackup)>> {
        let listed = self
            .store
            .list_with_delimiter(Some(&self.location.path))
            .await;
        let objects = listed
            .map_err(|error| self.explain("list", "", &error))?
            .objects;
        let backups = objects.iter().filter_map(|object| {
            let name = object
                .location
                .filename()
                .filter(|name| is_backup_name(name))?;
            self.largest_bytes.fetch_max(object.size, Ordering::Relaxed);
            let parsed = BackupName::parse(name)?;
            let stored = StoredBackup {
                name: name.to_owned(),
                at_ms: parsed.at_ms,
                bytes: object.size,
            };
            Some((parsed, stored))
        });
        let mut backups = Vec::from_iter(backups);
        for (_, backup) in &mut backups {
            backup.bytes = self.total_bytes(&backup.name, backup.bytes).await?;
        }
        backups.sort_by_key(|(name, _)| name.at_ms);
        Ok(backups)
    }

    /// Lists all backups under the prefix, oldest first. The names of those in deeper prefixes contain a slash. A backup
    /// that has no plausible time in its name gets the time of its upload.
    ///
    /// # Errors
    /// `E-backup-storage`.
    pub async fn list_all(&self) -> anyhow::Result<Vec<StoredBackup>> {
        let mut objects = self.store.list(Some(&self.location.path));
        let failed = |error| self.explain("list", "", &error);
        let mut backups = Vec::new();
        while let Some(object) = objects.try_next().await.map_err(failed)? {
            backups.extend(self.describe(&object));
        }
        for backup in &mut backups {
            backup.bytes = self.total_bytes(&backup.name, backup.bytes).await?;
        }
        backups.sort_by_key(|backup| backup.at_ms);
        Ok(backups)
    }

    /// Returns the size of a backup whose first volume has `bytes`.
    async fn total_bytes(&self, name: &str, mut bytes: u64) -> anyhow::Result<u64> {
        let mut volumes = 1;
        while bytes == volumes as u64 * self.parts.volume_bytes() {
            volumes += 1;
            match self
                .store
                .head(&self.path(&volume_name(name, volumes)))
                .await
            {
                Ok(object) => bytes += object.size,
                Err(object_store::Error::NotFound { .. }) => break,
                Err(error) => return Err(self.explain("read", name, &error)),
            }
        }
        Ok(bytes)
    }

    fn describe(&self, object: &ObjectMeta) -> Option<StoredBackup> {
        let file = object
            .location
            .filename()
            .filter(|name| is_backup_name(name))?;
        let key: &str = object.location.as_ref();
        let prefix: &str = self.location.path.as_ref();
        let uploaded_ms = u64::try_from(object.last_modified.timestamp_millis()).unwrap_or(0);
        let named_ms = BackupName::parse(file).map(|name| name.at_ms);
        Some(StoredBackup {
            name: key.strip_prefix(prefix)?.trim_start_matches('/').to_owned(),
            at_ms: named_ms
                .filter(|at_ms| *at_ms <= uploaded_ms + CLOCK_SKEW_MS)
                .unwrap_or(uploaded_ms),
            bytes: object.size,
        })
    }

    /// Returns the size of an object, or `None` if it does not exist.
    ///
    /// # Errors
    /// `E-backup-storage`.
    pub async fn size(&self, name: &str) -> anyhow::Result<Option<u64>> {
        match self.store.head(&self.path(name)).await {
            Ok(object) => Ok(Some(object.size)),
            Err(error) => {
                // The response to HEAD has no body that could name the cause, but the response to a listing has.
                self.list().await?;
                match error {
                    object_store::Error::NotFound { .. } => Ok(None),
                    error => Err(self.explain("read", name, &error)),
                }
            }
        }
    }

    /// Deletes a listed backup. Its first volume goes first, so that no incomplete backup is ever listed.
    ///
    /// # Errors
    /// `E-backup-storage`.
    pub async fn delete(&self, backup: &StoredBackup) -> anyhow::Result<()> {
        for number in 1..=backup.bytes.div_ceil(self.parts.volume_bytes()).max(1) {
            let name = volume_name(&backup.name, number as usize);
            let deleted = self.store.delete(&self.path(&name)).await;
            deleted.map_err(|error| self.explain("delete", &name, &error))?;
        }
        Ok(())
    }

    pub(super) fn explain(
        &self,
        action: &str,
        name: &str,
        error: &object_store::Error,
    ) -> anyhow::Error {
        let text = error.to_string();
        let cause = match CAUSES.iter().find(|(code, _)| text.contains(code)) {
            Some((code, cause)) => format!("{cause} ({code})"),
            None if text.contains("/latest/api/token") => {
                "no credentials were found; set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY"
                    .to_owned()
            }
            // The text may include a whole error page.
            None => Vec::from_iter(text.split_whitespace())
                .join(" ")
                .chars()
                .take(500)
                .collect(),
        };
        anyhow!(
            "E-backup-storage: cannot {action} {}: {cause}",
            self.url(name)
        )
    }
}

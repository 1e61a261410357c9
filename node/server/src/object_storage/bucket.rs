//! Lists and deletes the backups under a prefix, and explains the storage server's errors.

use std::time::Duration;

use anyhow::anyhow;
use api::StoredBackup;
use object_store::aws::{AmazonS3, AmazonS3Builder};
use object_store::path::Path;
use object_store::{ObjectStore, ObjectStoreExt, RetryConfig};

use super::client::Connector;
use super::location::{BackupName, Location};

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
    pub(super) store: AmazonS3,
    location: Location,
}

impl Bucket {
    /// Prepares access with the endpoint, region and credentials in the `AWS_*` variables. Sends no request.
    ///
    /// # Errors
    /// `E-backup-storage` if a variable is invalid.
    pub fn open(location: Location) -> anyhow::Result<Bucket> {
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
        let retry = RetryConfig {
            max_retries: 5,
            retry_timeout: Duration::from_secs(150),
            ..RetryConfig::default()
        };
        let builder = builder
            .with_bucket_name(&location.bucket)
            .with_http_connector(Connector)
            .with_retry(retry);
        match builder.build() {
            Ok(store) => Ok(Bucket { store, location }),
            Err(error) => Err(anyhow!(
                "E-backup-storage: invalid AWS_* variables: {error}"
            )),
        }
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
            let name = object.location.filename()?;
            let parsed = BackupName::parse(name)?;
            let stored = StoredBackup {
                name: name.to_owned(),
                at_ms: parsed.at_ms,
                bytes: object.size,
            };
            Some((parsed, stored))
        });
        let mut backups = Vec::from_iter(backups);
        backups.sort_by_key(|(name, _)| name.at_ms);
        Ok(backups)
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

    /// Deletes an object.
    ///
    /// # Errors
    /// `E-backup-storage`.
    pub async fn delete(&self, name: &str) -> anyhow::Result<()> {
        let deleted = self.store.delete(&self.path(name)).await;
        deleted.map_err(|error| self.explain("delete", name, &error))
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

//! `s3://` URLs, and the names that backups have within them.

use std::fmt;
use std::str::FromStr;

use anyhow::{Context, bail};
use chrono::{DateTime, NaiveDateTime};
use object_store::path::Path;

const TIME_FORMAT: &str = "%Y-%m-%dT%H-%M-%S%.3fZ";
const INCREMENTAL: &str = ".incremental";
const TIME_LENGTH: usize = "2000-01-01T00-00-00.000Z".len();

/// A bucket and a prefix within it, or one object.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Location {
    pub(super) bucket: String,
    pub(super) path: Path,
}

impl FromStr for Location {
    type Err = anyhow::Error;

    fn from_str(text: &str) -> anyhow::Result<Location> {
        let rest = text.strip_prefix("s3://").unwrap_or_default();
        let (bucket, path) = rest.split_once('/').unwrap_or((rest, ""));
        let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte);
        // The URL is not quoted, because it may contain credentials.
        if bucket.is_empty() || !bucket.bytes().all(is_plain) || path.contains('?') {
            bail!(
                "expected s3://BUCKET/PREFIX; set the server in AWS_ENDPOINT_URL, and the credentials in AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY"
            );
        }
        Ok(Location {
            bucket: bucket.to_owned(),
            path: Path::parse(path).with_context(|| format!("invalid prefix `{path}`"))?,
        })
    }
}

impl fmt::Display for Location {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(format!("s3://{}/{}", self.bucket, self.path).trim_end_matches('/'))
    }
}

impl Location {
    /// Splits the location into a prefix and, if it ends in `.backup` or `.age`, an object's name.
    #[must_use]
    pub fn split(self) -> (Location, Option<String>) {
        let (prefix, name) = self
            .path
            .as_ref()
            .rsplit_once('/')
            .unwrap_or(("", self.path.as_ref()));
        match Path::parse(prefix) {
            Ok(path) if is_backup_name(name) => {
                let name = name.to_owned();
                (Location { path, ..self }, Some(name))
            }
            _ => (self, None),
        }
    }
}

/// Returns whether the last segment of a URL names a backup, as opposed to a prefix.
pub(super) fn is_backup_name(name: &str) -> bool {
    name.ends_with(".backup") || name.ends_with(".age")
}

/// Returns the name of an object of a backup. Only a backup that exceeds the size limit of an object has more than one.
pub(super) fn volume_name(backup: &str, number: usize) -> String {
    match number {
        1 => backup.to_owned(),
        number => format!("{backup}.{number}"),
    }
}

/// The generated name of a backup: `CLUSTER-TIME[-ID][.incremental].backup[.age]`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BackupName {
    /// The cluster's name.
    pub cluster: String,
    /// When the backup started, in Unix milliseconds.
    pub at_ms: u64,
    /// For a scheduled backup, part of the cluster's id. A cluster expires only the backups that have its own.
    pub owner: Option<String>,
    /// Whether the backup needs an earlier full one.
    pub is_incremental: bool,
    /// Whether the backup is encrypted.
    pub is_encrypted: bool,
}

impl BackupName {
    /// Parses a generated name.
    #[must_use]
    pub fn parse(name: &str) -> Option<BackupName> {
        let plain = name.strip_suffix(".age");
        let stem = plain.unwrap_or(name).strip_suffix(".backup")?;
        let incremental = stem.strip_suffix(INCREMENTAL);
        let stem = incremental.unwrap_or(stem);
        let (stem, owner) = if stem.ends_with('Z') {
            (stem, None)
        } else {
            stem.rsplit_once('-')
                .map(|(stem, owner)| (stem, Some(owner.to_owned())))?
        };
        let (cluster, time) = stem.split_at_checked(stem.len().checked_sub(TIME_LENGTH)?)?;
        let time = NaiveDateTime::parse_from_str(time, TIME_FORMAT).ok()?;
        Some(BackupName {
            cluster: cluster.strip_suffix('-')?.to_owned(),
            at_ms: time.and_utc().timestamp_millis().try_into().ok()?,
            owner,
            is_incremental: incremental.is_some(),
            is_encrypted: plain.is_some(),
        })
    }
}

impl fmt::Display for BackupName {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let time = DateTime::from_timestamp_millis(self.at_ms.cast_signed()).unwrap_or_default();
        write!(out, "{}-{}", self.cluster, time.format(TIME_FORMAT))?;
        if let Some(owner) = &self.owner {
            write!(out, "-{owner}")?;
        }
        if self.is_incremental {
            out.write_str(INCREMENTAL)?;
        }
        out.write_str(if self.is_encrypted {
            ".backup.age"
        } else {
            ".backup"
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn generated_names_are_recognized() {
        for name in [
            "shop-2026-11-26T02-32-14.643Z.backup",
            "my-shop-2026-11-26T02-32-14.000Z-0a1b2c3d.backup.age",
            "shop-2026-11-26T02-32-14.000Z-0a1b2c3d.incremental.backup",
        ] {
            assert_eq!(BackupName::parse(name).unwrap().to_string(), name);
        }
        for name in [
            "before-upgrade.backup",
            "shop-2026-11-26T02-32-14.643Z.backup.part",
            "ééééééééééééZ.backup",
        ] {
            assert_eq!(BackupName::parse(name), None);
        }
    }

    #[test]
    fn urls_name_a_prefix_or_an_object() {
        let split = |url: &str| {
            let (prefix, name) = url.parse::<Location>().unwrap().split();
            format!("{prefix} {name:?}")
        };
        assert_eq!(split("s3://b"), "s3://b None");
        assert_eq!(split("s3://b/x/y/"), "s3://b/x/y None");
        assert_eq!(split("s3://b/x.backup"), "s3://b Some(\"x.backup\")");
        assert_eq!(
            split("s3://b/x/y.backup.age"),
            "s3://b/x Some(\"y.backup.age\")"
        );
        for url in [
            "",
            "/backups",
            "gs://b",
            "s3://",
            "s3://key:secret@b/x",
            "s3://host:9000/b",
            "s3://b/x?region=y",
        ] {
            assert!(
                !url.parse::<Location>()
                    .unwrap_err()
                    .to_string()
                    .contains("secret@")
            );
        }
    }
}

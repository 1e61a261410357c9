//! Sends the parts of one upload.
//!
//! All parts but the last have one size, because some servers require that. The size of a backup is not known in
//! advance, so it is estimated from the backups that the bucket has.

use std::sync::atomic::Ordering;

use object_store::aws::AmazonS3;
use object_store::multipart::{MultipartStore, PartId};
use object_store::path::Path;
use object_store::{MultipartId, PutPayload};

use super::bucket::Bucket;

/// The number of parts that S3 allows.
const PARTS_MAX: usize = 10_000;
/// Enough for 78 GiB.
const SMALL_PART_BYTES: usize = 8 << 20;
/// Enough for 664 GiB.
const LARGE_PART_BYTES: usize = 68 << 20;

/// An upload has run out of parts. The next one through the same [`Bucket`] has larger ones.
#[derive(Debug, thiserror::Error)]
#[error(
    "E-backup-storage: the backup is too large for 10,000 parts of 8 MiB, and needs larger ones"
)]
pub struct PartsTooSmall;

/// Returns the part size that leaves room for twice the largest backup so far.
fn part_bytes(largest_bytes: u64) -> usize {
    if largest_bytes > (PARTS_MAX / 2) as u64 * SMALL_PART_BYTES as u64 {
        LARGE_PART_BYTES
    } else {
        SMALL_PART_BYTES
    }
}

/// An upload in progress. It is invisible until [`Upload::complete`].
pub(super) struct Upload<'a> {
    bucket: &'a Bucket,
    store: &'a AmazonS3,
    name: &'a str,
    path: Path,
    id: MultipartId,
    parts: Vec<PartId>,
    /// The size of every part but the last.
    pub(super) part_bytes: usize,
}

impl<'a> Upload<'a> {
    pub(super) async fn start(bucket: &'a Bucket, name: &'a str) -> anyhow::Result<Upload<'a>> {
        let (store, path) = (&bucket.patient, bucket.path(name));
        let created = store.create_multipart(&path).await;
        Ok(Upload {
            id: created.map_err(|error| bucket.explain("upload", name, &error))?,
            bucket,
            store,
            name,
            path,
            parts: Vec::new(),
            part_bytes: part_bytes(bucket.largest_bytes.load(Ordering::Relaxed)),
        })
    }

    pub(super) async fn send(&mut self, part: PutPayload) -> anyhow::Result<()> {
        if self.parts.len() == PARTS_MAX {
            anyhow::ensure!(
                self.part_bytes < LARGE_PART_BYTES,
                "E-backup-storage: a backup in a bucket cannot exceed 664 GiB; write it to a file instead"
            );
            self.bucket.largest_bytes.store(u64::MAX, Ordering::Relaxed);
            return Err(PartsTooSmall.into());
        }
        let mut sent = self.put(part.clone()).await;
        // This is how a bucket with Object Lock asks for checksums. They must be announced when an upload starts.
        let is_invalid =
            |error: &object_store::Error| error.to_string().contains("400 Bad Request");
        if self.parts.is_empty() && sent.as_ref().is_err_and(is_invalid) {
            self.abort().await;
            self.store = &self.bucket.with_checksums;
            let created = self.store.create_multipart(&self.path).await;
            self.id = created.map_err(|error| self.explain(&error))?;
            sent = self.put(part).await;
        }
        let id = sent.map_err(|error| self.explain(&error))?;
        self.parts.push(id);
        Ok(())
    }

    async fn put(&self, part: PutPayload) -> object_store::Result<PartId> {
        let index = self.parts.len();
        self.store.put_part(&self.path, &self.id, index, part).await
    }

    pub(super) async fn complete(&self) -> anyhow::Result<()> {
        let parts = self.parts.clone();
        let completed = self.store.complete_multipart(&self.path, &self.id, parts);
        completed.await.map_err(|error| self.explain(&error))?;
        Ok(())
    }

    pub(super) async fn abort(&self) {
        let aborted = self.bucket.store.abort_multipart(&self.path, &self.id);
        if let Err(error) = aborted.await {
            tracing::debug!(%error, "cannot abort an upload; its parts remain until a lifecycle rule removes them");
        }
    }

    fn explain(&self, error: &object_store::Error) -> anyhow::Error {
        self.bucket.explain("upload", self.name, error)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_parts_leave_room_for_a_backup_to_double() {
        let capacity_gib = |gib: u64| (part_bytes(gib << 30) as u64 * PARTS_MAX as u64) >> 30;
        assert_eq!([0, 39, 40, 600].map(capacity_gib), [78, 78, 664, 664]);
    }
}

//! Sends the parts of one upload.
//!
//! All parts but the last have one size, because some servers require that. The size of a backup is not known in
//! advance, so it is estimated from the backups that the bucket has. A backup that exceeds the limit of an object
//! continues in further ones, its volumes.

use std::sync::atomic::Ordering;

use object_store::aws::AmazonS3;
use object_store::multipart::{MultipartStore, PartId};
use object_store::path::Path;
use object_store::{MultipartId, PutPayload};

use super::bucket::Bucket;
use super::location::volume_name;

/// An upload has run out of parts. The next one through the same [`Bucket`] has larger ones.
#[derive(Debug, thiserror::Error)]
#[error(
    "E-backup-storage: the backup is too large for 10,000 parts of 8 MiB, and needs larger ones"
)]
pub struct PartsTooSmall;

/// An upload in progress. It is invisible until [`Upload::complete`].
pub(super) struct Upload<'a> {
    bucket: &'a Bucket,
    store: &'a AmazonS3,
    name: &'a str,
    volume: Volume,
    /// The earlier volumes, which have no room for more parts.
    full: Vec<Volume>,
    /// The size of every part but the last.
    pub(super) part_bytes: usize,
}

/// One object of a backup.
struct Volume {
    path: Path,
    id: MultipartId,
    parts: Vec<PartId>,
}

impl Volume {
    async fn start(store: &AmazonS3, path: Path) -> object_store::Result<Volume> {
        let (id, parts) = (store.create_multipart(&path).await?, Vec::new());
        Ok(Volume { path, id, parts })
    }
}

impl<'a> Upload<'a> {
    pub(super) async fn start(bucket: &'a Bucket, name: &'a str) -> anyhow::Result<Upload<'a>> {
        let volume = Volume::start(&bucket.patient, bucket.path(name)).await;
        Ok(Upload {
            volume: volume.map_err(|error| bucket.explain("upload", name, &error))?,
            bucket,
            store: &bucket.patient,
            name,
            full: Vec::new(),
            part_bytes: (bucket.parts).part_bytes(bucket.largest_bytes.load(Ordering::Relaxed)),
        })
    }

    pub(super) async fn send(&mut self, part: PutPayload) -> anyhow::Result<()> {
        if self.volume.parts.len() == self.bucket.parts.count_max {
            if self.part_bytes < self.bucket.parts.large_bytes {
                self.bucket.largest_bytes.store(u64::MAX, Ordering::Relaxed);
                return Err(PartsTooSmall.into());
            }
            let path = self
                .bucket
                .path(&volume_name(self.name, self.full.len() + 2));
            let next = Volume::start(self.store, path).await;
            let next = next.map_err(|error| self.explain(&error))?;
            self.full.push(std::mem::replace(&mut self.volume, next));
        }
        let mut sent = self.put(part.clone()).await;
        // This is how a bucket with Object Lock asks for checksums. They must be announced when an upload starts.
        let is_invalid =
            |error: &object_store::Error| error.to_string().contains("400 Bad Request");
        if self.full.is_empty()
            && self.volume.parts.is_empty()
            && sent.as_ref().is_err_and(is_invalid)
        {
            self.abort().await;
            self.store = &self.bucket.with_checksums;
            let created = Volume::start(self.store, self.volume.path.clone()).await;
            self.volume = created.map_err(|error| self.explain(&error))?;
            sent = self.put(part).await;
        }
        let id = sent.map_err(|error| self.explain(&error))?;
        self.volume.parts.push(id);
        Ok(())
    }

    async fn put(&self, part: PutPayload) -> object_store::Result<PartId> {
        let Volume { path, id, parts } = &self.volume;
        self.store.put_part(path, id, parts.len(), part).await
    }

    /// Completes the first volume last, because it makes the backup visible.
    pub(super) async fn complete(&self) -> anyhow::Result<()> {
        for Volume { path, id, parts } in self.full.iter().chain([&self.volume]).rev() {
            let completed = self.store.complete_multipart(path, id, parts.clone());
            completed.await.map_err(|error| self.explain(&error))?;
        }
        Ok(())
    }

    pub(super) async fn abort(&self) {
        for Volume { path, id, .. } in self.full.iter().chain([&self.volume]) {
            if let Err(error) = self.bucket.store.abort_multipart(path, id).await {
                tracing::debug!(%error, "cannot abort an upload; its parts remain until a lifecycle rule removes them");
            }
        }
    }

    fn explain(&self, error: &object_store::Error) -> anyhow::Error {
        self.bucket.explain("upload", self.name, error)
    }
}

#[cfg(test)]
mod tests {
    use crate::object_storage::parts::Parts;

    #[test]
    fn the_parts_leave_room_for_a_backup_to_double() {
        let capacity_gib = |gib: u64| (Parts::S3.part_bytes(gib << 30) as u64 * 10_000) >> 30;
        assert_eq!([0, 39, 40, 600].map(capacity_gib), [78, 78, 664, 664]);
    }
}

//! Streams backups to and from a bucket, in constant memory.
//!
//! An upload becomes an object only after the whole backup has been verified, so an interrupted or damaged one never
//! looks like a backup.

use std::io::{self, Read, Write};
use std::pin::pin;
use std::sync::mpsc as blocking;

use anyhow::Context;
use bytes::{Buf, Bytes};
use cluster_raft::backup::{Summary, format};
use futures::{Stream, StreamExt, TryStreamExt};
use object_store::{MultipartUpload, ObjectStoreExt};
use tokio::sync::mpsc;

use super::bucket::Bucket;
use super::encryption::Recipients;

/// The size of the first [`SMALL_PARTS`] parts of an upload.
const SMALL_PART_BYTES: usize = 8 << 20;
const SMALL_PARTS: usize = 5_000;
/// The size of later parts. S3 allows 10,000 parts, which gives 664 GiB in total.
const LARGE_PART_BYTES: usize = 128 << 20;

impl Bucket {
    /// Verifies, encrypts and uploads a backup.
    ///
    /// # Errors
    /// If the source fails or is not a complete backup, or the upload fails (`E-backup-storage`).
    pub async fn upload(
        &self,
        name: &str,
        source: impl Stream<Item = io::Result<Bytes>>,
        recipients: Recipients,
    ) -> anyhow::Result<Summary> {
        let failed = |error| self.explain("upload", name, &error);
        let mut upload = self
            .store
            .put_multipart(&self.path(name))
            .await
            .map_err(failed)?;
        let sent = self
            .send_parts(name, &mut *upload, source, recipients)
            .await;
        let done = match sent {
            Ok(summary) => upload.complete().await.map(|_| summary).map_err(failed),
            Err(error) => Err(error),
        };
        if done.is_err()
            && let Err(error) = upload.abort().await
        {
            tracing::debug!(%error, "cannot abort an upload; its parts remain until a lifecycle rule removes them");
        }
        done
    }

    /// Verification and encryption run on a blocking thread, which ends when its channels close.
    async fn send_parts(
        &self,
        name: &str,
        upload: &mut dyn MultipartUpload,
        source: impl Stream<Item = io::Result<Bytes>>,
        recipients: Recipients,
    ) -> anyhow::Result<Summary> {
        let (chunks_in, mut chunks) = mpsc::channel(1);
        let (parts_in, mut parts) = mpsc::channel(1);
        let prepared = tokio::task::spawn_blocking(move || -> anyhow::Result<Summary> {
            let mut to = recipients.encrypt(PartWriter {
                parts: parts_in,
                part: Vec::new(),
                count: 0,
            })?;
            let copied =
                std::iter::from_fn(|| chunks.blocking_recv()).map(|chunk: io::Result<Bytes>| {
                    chunk.and_then(|chunk| to.write_all(&chunk).map(|()| chunk))
                });
            let summary = format::Reader::new(ChunkReader::new(copied))?.finish(|_| {})?;
            to.finish()?.send()?;
            Ok(summary)
        });
        let feed = async move {
            let mut source = pin!(source);
            while let Some(chunk) = source.next().await
                && chunks_in.send(chunk).await.is_ok()
            {}
            Ok(())
        };
        let send = async move {
            while let Some(part) = parts.recv().await {
                upload
                    .put_part(part.into())
                    .await
                    .map_err(|error| self.explain("upload", name, &error))?;
            }
            anyhow::Ok(())
        };
        tokio::try_join!(feed, send)?;
        prepared.await?
    }

    /// Downloads an object on a thread of its own, which ends when the reader is dropped.
    ///
    /// # Errors
    /// If the thread cannot be started. Other errors are returned by the reader.
    pub fn download(&self, name: &str) -> anyhow::Result<impl Read + use<>> {
        let (bucket, name) = (self.clone(), name.to_owned());
        let (sender, chunks) = blocking::sync_channel(4);
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_all()
            .build()?;
        let download = async move {
            let path = bucket.path(&name);
            let object = futures::stream::once(bucket.store.get(&path));
            let mut chunks = pin!(object.map_ok(|object| object.into_stream()).try_flatten());
            let failed = |error| io::Error::other(bucket.explain("download", &name, &error));
            while let Some(chunk) = chunks.next().await
                && sender.send(chunk.map_err(failed)).is_ok()
            {}
        };
        let thread = std::thread::Builder::new().spawn(move || runtime.block_on(download));
        thread.context("cannot start the download")?;
        Ok(ChunkReader::new(chunks.into_iter()))
    }
}

/// Reads from a sequence of chunks.
struct ChunkReader<I> {
    chunks: I,
    current: Bytes,
}

impl<I> ChunkReader<I> {
    fn new(chunks: I) -> ChunkReader<I> {
        ChunkReader {
            chunks,
            current: Bytes::new(),
        }
    }
}

impl<I: Iterator<Item = io::Result<Bytes>>> Read for ChunkReader<I> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while self.current.is_empty() {
            match self.chunks.next() {
                Some(chunk) => self.current = chunk?,
                None => return Ok(0),
            }
        }
        (&mut self.current).reader().read(buffer)
    }
}

/// Splits its input into the parts of an upload.
struct PartWriter {
    parts: mpsc::Sender<Vec<u8>>,
    part: Vec<u8>,
    count: usize,
}

impl PartWriter {
    fn send(&mut self) -> io::Result<()> {
        self.count += 1;
        let sent = self.parts.blocking_send(std::mem::take(&mut self.part));
        sent.map_err(|_| io::Error::other("the upload has stopped"))
    }
}

impl Write for PartWriter {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let size = |count| {
            if count < SMALL_PARTS {
                SMALL_PART_BYTES
            } else {
                LARGE_PART_BYTES
            }
        };
        if self.part.len() == size(self.count) {
            self.send()?;
        }
        let free = size(self.count) - self.part.len();
        self.part.write(&bytes[..bytes.len().min(free)])
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

//! Streams backups to and from a bucket, in constant memory.
//!
//! An upload becomes an object only after the whole backup has been verified, so an interrupted or damaged one never
//! looks like a backup.

use std::io::{self, Read, Write};
use std::pin::pin;
use std::sync::{Arc, LazyLock, mpsc as blocking};

use anyhow::Context;
use bytes::{Buf, Bytes};
use cluster_raft::backup::Summary;
use futures::{Stream, StreamExt};
use object_store::{GetOptions, GetRange, ObjectStore};
use tokio::runtime::{Builder, Runtime};
use tokio::sync::mpsc;

use super::bucket::Bucket;
use super::contents::Contents;
use super::encryption::Recipients;
use super::location::volume_name;
use super::multipart::Upload;

/// Drives the connections of downloads. They are pooled, so they must not depend on the thread of one download, which
/// blocks while its reader pauses.
static CONNECTIONS: LazyLock<io::Result<Runtime>> = LazyLock::new(|| {
    Builder::new_multi_thread()
        .worker_threads(1)
        .enable_all()
        .build()
});

impl Bucket {
    /// Verifies, encrypts and uploads a backup.
    ///
    /// # Errors
    /// If the source fails or is not a complete backup, or the upload fails (`E-backup-storage`).
    pub async fn upload(
        &self,
        name: &str,
        source: impl Stream<Item = io::Result<Bytes>>,
        (contents, recipients): (Arc<Contents>, Recipients),
    ) -> anyhow::Result<Summary> {
        let mut upload = Upload::start(self, name).await?;
        let sent = Bucket::send_parts(&mut upload, source, (contents, recipients)).await;
        let done = match sent {
            Ok(summary) => upload.complete().await.map(|()| summary),
            Err(error) => Err(error),
        };
        if done.is_err() {
            upload.abort().await;
        }
        done
    }

    /// Verification and encryption run on a blocking thread, which ends when its channels close.
    async fn send_parts(
        upload: &mut Upload<'_>,
        source: impl Stream<Item = io::Result<Bytes>>,
        (contents, recipients): (Arc<Contents>, Recipients),
    ) -> anyhow::Result<Summary> {
        let part_bytes = upload.part_bytes;
        let (chunks_in, mut chunks) = mpsc::channel(1);
        let (parts_in, mut parts) = mpsc::channel(1);
        let prepared = tokio::task::spawn_blocking(move || -> anyhow::Result<Summary> {
            let mut to = recipients.encrypt(PartWriter {
                parts: parts_in,
                part: Vec::new(),
                part_bytes,
            })?;
            let from = ChunkReader::new(std::iter::from_fn(|| chunks.blocking_recv()));
            let summary = contents.write(from, &mut to)?;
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
                upload.send(part.into()).await?;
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
        let runtime = CONNECTIONS.as_ref().context("cannot start the download")?;
        let download = async move {
            if let Err(error) = bucket.receive_volumes(&name, &sender).await {
                let error = io::Error::other(bucket.explain("download", &name, &error));
                // The reader may have been dropped.
                let _ = sender.send(Err(error));
            }
        };
        let thread = std::thread::Builder::new().spawn(move || runtime.block_on(download));
        thread.context("cannot start the download")?;
        Ok(ChunkReader::new(chunks.into_iter()))
    }

    async fn receive_volumes(
        &self,
        name: &str,
        to: &blocking::SyncSender<io::Result<Bytes>>,
    ) -> object_store::Result<()> {
        for number in 1.. {
            match self.receive(&volume_name(name, number), to).await {
                Ok(bytes) if bytes == self.parts.volume_bytes() => {}
                // The backup either ends exactly here, or its reader reports that it is truncated.
                Err(object_store::Error::NotFound { .. }) if number > 1 => break,
                received => return received.map(drop),
            }
        }
        Ok(())
    }

    /// Passes an object's bytes on until the receiver is dropped, and returns their number. The library's retries have
    /// a fixed budget for each download, so this starts another for the remainder whenever one has made progress.
    async fn receive(
        &self,
        name: &str,
        to: &blocking::SyncSender<io::Result<Bytes>>,
    ) -> object_store::Result<u64> {
        let (path, mut options, mut offset) = (self.path(name), GetOptions::default(), 0_u64);
        loop {
            let object = self.patient.get_opts(&path, options.clone()).await?;
            let (start, size) = (offset, object.meta.size);
            options.if_match.clone_from(&object.meta.e_tag);
            let mut chunks = object.into_stream();
            loop {
                match chunks.next().await {
                    Some(Ok(chunk)) => {
                        offset += chunk.len() as u64;
                        if to.send(Ok(chunk)).is_err() {
                            return Ok(0);
                        }
                    }
                    Some(Err(_)) if start < offset && offset < size => break,
                    Some(Err(error)) => return Err(error),
                    None => return Ok(offset),
                }
            }
            options.range = Some(GetRange::Offset(offset));
        }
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
    part_bytes: usize,
}

impl PartWriter {
    fn send(&mut self) -> io::Result<()> {
        let sent = self.parts.blocking_send(std::mem::take(&mut self.part));
        sent.map_err(|_| io::Error::other("the upload has stopped"))
    }
}

impl Write for PartWriter {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.part.len() == self.part_bytes {
            self.send()?;
        }
        let free = self.part_bytes - self.part.len();
        self.part.write(&bytes[..bytes.len().min(free)])
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

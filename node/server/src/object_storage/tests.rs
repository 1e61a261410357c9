//! Backups that exceed the size of an object, against a server with the part of the S3 protocol that they need.

use std::collections::BTreeMap;
use std::io::Read;
use std::sync::Arc;
use std::time::Duration;

use axum::extract::{Query, State};
use axum::http::{Method, StatusCode, Uri};
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use cluster_raft::backup::{Header, Record, format};
use futures::StreamExt;
use object_store::aws::AmazonS3Builder;
use parking_lot::Mutex;
use transport::{ClusterId, Incarnation};

use super::parts::Parts;
use super::*;

const NAME: &str = "shop-2026-11-26T02-32-14.643Z.backup";

#[derive(Default)]
struct Objects {
    uploads: BTreeMap<String, Vec<u8>>,
    complete: BTreeMap<String, Vec<u8>>,
}

async fn serve(
    State(objects): State<Arc<Mutex<Objects>>>,
    (method, uri): (Method, Uri),
    Query(query): Query<BTreeMap<String, String>>,
    body: Bytes,
) -> Response {
    let (mut objects, key) = (objects.lock(), uri.path().replace("/bucket/", ""));
    let body = match method.as_str() {
        "POST" if query.contains_key("uploads") => {
            objects.uploads.insert(key, Vec::new());
            "<Result><UploadId>1</UploadId></Result>".into()
        }
        "PUT" => {
            objects.uploads.get_mut(&key).unwrap().extend(body);
            Vec::new()
        }
        "POST" => {
            let upload = objects.uploads.remove(&key).unwrap();
            objects.complete.insert(key, upload);
            "<Result><ETag>1</ETag></Result>".into()
        }
        "DELETE" => {
            objects.complete.remove(&key);
            Vec::new()
        }
        _ if query.contains_key("list-type") => {
            let listed = objects.complete.iter().map(|(key, bytes)| {
                let (size, time) = (bytes.len(), "2026-11-26T02:33:00Z");
                format!("<Contents><Key>{key}</Key><Size>{size}</Size><LastModified>{time}</LastModified></Contents>")
            });
            format!("<Result>{}</Result>", String::from_iter(listed)).into()
        }
        _ => match objects.complete.get(&key) {
            Some(bytes) => bytes.clone(),
            None => return StatusCode::NOT_FOUND.into_response(),
        },
    };
    ([("etag", "1")], body).into_response()
}

fn backup() -> Vec<u8> {
    let mut file = format::preamble(format::VERSION).to_vec();
    file.extend(format::frame(&Record::Header(Header {
        cluster: ClusterId([1; 16]),
        name: "shop".to_owned(),
        shard_count: 1,
        cut: 1,
        unix_ms: 0,
        program: String::new(),
    })));
    for group in 0..2 {
        let (incarnation, unit) = (Incarnation(1), 1);
        let records = [
            Record::Group {
                group,
                incarnation,
                unit,
            },
            Record::Pairs(vec![("key".into(), vec![7; 1_000].into())]),
            Record::GroupEnd {
                pairs: 1,
                entries: 0,
            },
        ];
        file.extend(records.iter().flat_map(format::frame));
    }
    let hash = blake3::hash(&file).into();
    file.extend(format::frame(&Record::End { hash }));
    file
}

#[tokio::test(flavor = "multi_thread")]
async fn a_backup_beyond_the_size_of_an_object_is_stored_in_volumes() {
    let objects = Arc::<Mutex<Objects>>::default();
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let builder = AmazonS3Builder::new()
        .with_endpoint(format!("http://{}", listener.local_addr().unwrap()))
        .with_skip_signature(true);
    let router = axum::Router::new()
        .fallback(serve)
        .with_state(Arc::clone(&objects));
    tokio::spawn(axum::serve(listener, router).into_future());
    let file = backup();
    // The second backup ends exactly at the end of a volume.
    for (count_max, large_bytes, volumes) in [(4, 250, 3), (1, file.len(), 1)] {
        let location = "s3://bucket".parse().unwrap();
        let mut bucket = Bucket::build(builder.clone(), location, Duration::from_secs(5)).unwrap();
        bucket.parts = Parts {
            count_max,
            small_bytes: 100,
            large_bytes,
        };
        let upload = || {
            let source = futures::stream::iter([Ok(Bytes::from(file.clone()))]);
            bucket.upload(
                NAME,
                source,
                (Arc::new(Contents::Full), Recipients::parse(&[]).unwrap()),
            )
        };
        assert!(upload().await.unwrap_err().is::<PartsTooSmall>());
        upload().await.unwrap();
        assert_eq!(objects.lock().complete.len(), volumes);

        let mut read = Vec::new();
        tokio::task::block_in_place(|| bucket.download(NAME).unwrap().read_to_end(&mut read))
            .unwrap();
        assert_eq!(read, file);
        let [(_, listed)] = &bucket.list().await.unwrap()[..] else {
            panic!("the volumes are listed as one backup");
        };
        assert_eq!(listed.bytes, file.len() as u64);
        bucket.delete(listed).await.unwrap();
        assert!(objects.lock().complete.is_empty());
    }
}

/// A restore reads the start of an incremental backup, and then its base. The first response may be complete by then, so
/// that the second download reuses its connection.
#[tokio::test(flavor = "multi_thread")]
async fn a_download_that_is_not_read_does_not_block_another() {
    /// Returns as many bytes as the object's name says, each in a chunk of its own.
    async fn trickle(uri: Uri) -> Response {
        let size: usize = uri.path().replace("/bucket/", "").parse().unwrap();
        let chunks = futures::stream::iter(0..size).then(|_| async {
            // Chunks that arrive together would be read as one.
            tokio::time::sleep(Duration::from_millis(20)).await;
            std::io::Result::Ok("x")
        });
        let length = [("content-length", size.to_string())];
        (length, axum::body::Body::from_stream(chunks)).into_response()
    }
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let builder = AmazonS3Builder::new()
        .with_endpoint(format!("http://{}", listener.local_addr().unwrap()))
        .with_skip_signature(true);
    tokio::spawn(axum::serve(listener, axum::Router::new().fallback(trickle)).into_future());
    // Without patience, a request that hangs fails instead of being repeated.
    let bucket = Bucket::build(builder, "s3://bucket".parse().unwrap(), Duration::ZERO).unwrap();
    let read = |download| std::io::read_to_string(download).unwrap().len();
    tokio::task::block_in_place(|| {
        let unread = Vec::from_iter((1..=8).map(|size| bucket.download(&size.to_string())));
        assert_eq!(read(bucket.download("20").unwrap()), 20);
        let later = Vec::from_iter((1..=8).map(|_| bucket.download("2")));
        for download in later {
            assert_eq!(read(download.unwrap()), 2);
        }
        for (download, size) in unread.into_iter().zip(1..) {
            assert_eq!(read(download.unwrap()), size);
        }
    });
}

//! Tests which responses are returned in parts, and the idle timeout.

use std::io::Write;

use futures::{StreamExt, TryStreamExt};

use super::*;

const STREAMING: ReadOptions = ReadOptions {
    is_at_most_once: false,
    is_standard: false,
    idle: None,
    may_stream: true,
};

#[tokio::test]
async fn only_event_streams_and_large_bodies_arrive_in_parts() {
    let mut compressed = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
    compressed.write_all(&[b'x'; 5000]).unwrap();
    let compressed = compressed.finish().unwrap();
    let events = [("content-type", "text/event-stream; charset=utf-8")];
    let router = Router::new()
        .route("/events", get(move || async move { (events, "xx") }))
        .route(
            "/error",
            get(move || async move { (StatusCode::BAD_REQUEST, events, "xx") }),
        )
        .route("/small", get(|| async { "x".repeat(1000) }))
        .route("/large", get(|| async { "x".repeat(1001) }))
        .route(
            "/packed",
            get(|| async { ([("content-encoding", "gzip")], compressed) }),
        );
    let (server, client) = (serve(router).await, client(&["*"]));
    for (path, is_streamed, length) in [
        ("events", true, 2),
        ("error", false, 2),
        ("small", false, 1000),
        ("large", true, 1001),
        ("packed", true, 5000),
    ] {
        let (response, rest) = client
            .open(request(format!("http://{server}/{path}")), STREAMING)
            .await
            .unwrap();
        assert_eq!(rest.is_some(), is_streamed, "{path}");
        let body = match rest {
            Some(rest) => rest.try_collect::<Vec<_>>().await.unwrap().concat(),
            None => response.body.to_vec(),
        };
        assert_eq!(body, vec![b'x'; length], "{path}");
    }
}

#[tokio::test]
async fn a_part_arrives_before_the_end_and_a_stalled_whole_body_times_out() {
    let stalled = |media_type: &'static str| {
        get(move || async move {
            let parts = futures::stream::iter([Ok::<_, std::io::Error>("first")])
                .chain(futures::stream::pending());
            (
                [("content-type", media_type)],
                axum::body::Body::from_stream(parts),
            )
        })
    };
    let router = Router::new()
        .route("/events", stalled("application/x-ndjson"))
        .route("/json", stalled("application/json"));
    let (server, client) = (serve(router).await, client(&["*"]));
    let (_, rest) = client
        .open(request(format!("http://{server}/events")), STREAMING)
        .await
        .unwrap();
    assert_eq!(rest.unwrap().next().await, Some(Ok(Bytes::from("first"))));
    let idle = Duration::from_millis(100);
    let options = ReadOptions {
        idle: Some(idle),
        ..STREAMING
    };
    let stalled = client
        .open(request(format!("http://{server}/json")), options)
        .await;
    assert_eq!(stalled.err(), Some(HttpError::Deadline(idle)));
}

#[tokio::test]
async fn a_redirect_need_not_be_percent_encoded() {
    let location = hyper::header::HeaderValue::from_bytes("/café.pdf".as_bytes()).unwrap();
    let router = Router::new().route(
        "/moved",
        get(|| async { (StatusCode::FOUND, [("location", location)]) }),
    );
    let server = serve(router).await;
    let response = client(&["*"])
        .send(request(format!("http://{server}/moved")))
        .await
        .unwrap();
    assert_eq!(response.url, format!("http://{server}/caf%C3%A9.pdf"));
}

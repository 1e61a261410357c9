//! Tests of connection reuse, proxies and compressed responses.

use std::io::Write;

use flate2::Compression;
use flate2::write::{DeflateEncoder, GzEncoder, ZlibEncoder};
use parking_lot::Mutex;
use tokio::net::TcpStream;

use super::*;

const OK: &[u8] = b"HTTP/1.1 200 OK\r\ncontent-length: 2\r\n\r\nok";

/// The heads of the requests that a server received, each with the number of its connection.
type Received = Arc<Mutex<Vec<(usize, String)>>>;

async fn read_head(stream: &mut TcpStream) -> Option<String> {
    let mut head = Vec::new();
    while !head.ends_with(b"\r\n\r\n") {
        head.push(stream.read_u8().await.ok()?);
    }
    String::from_utf8(head).ok()
}

/// Starts a server that answers `per_connection` requests on each connection, and closes it after reading the next.
/// It tunnels `CONNECT` requests to `tunnel`.
async fn raw_server(per_connection: usize, tunnel: Option<SocketAddr>) -> (SocketAddr, Received) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let (address, received) = (listener.local_addr().unwrap(), Received::default());
    let heads = Arc::clone(&received);
    tokio::spawn(async move {
        for number in 0..=usize::MAX {
            let (mut stream, heads) = (listener.accept().await.unwrap().0, Arc::clone(&heads));
            tokio::spawn(async move {
                for answered in 0.. {
                    let head = read_head(&mut stream).await?;
                    heads.lock().push((number, head.clone()));
                    if answered == per_connection {
                        break;
                    }
                    if head.starts_with("CONNECT") {
                        let mut server = TcpStream::connect(tunnel?).await.ok()?;
                        stream.write_all(b"HTTP/1.1 200 OK\r\n\r\n").await.ok()?;
                        tokio::io::copy_bidirectional(&mut stream, &mut server)
                            .await
                            .ok()?;
                    }
                    stream.write_all(OK).await.ok()?;
                }
                Some(())
            });
        }
    });
    (address, received)
}

fn connections(received: &Received) -> Vec<usize> {
    received.lock().iter().map(|one| one.0).collect()
}

#[tokio::test]
async fn only_idempotent_requests_are_repeated_after_a_stale_connection() {
    for (method, expected) in [("GET", &[0, 0, 1][..]), ("POST", &[0, 0])] {
        let (server, received) = raw_server(1, None).await;
        let client = client(&["*"]);
        let request = HttpRequest {
            method: method.to_owned(),
            ..request(format!("http://{server}/"))
        };
        client.send(request.clone()).await.unwrap();
        // The connection returns to the pool in a task of its own.
        tokio::task::yield_now().await;
        match client.send(request).await {
            Ok(response) => assert_eq!((method, text(&response)), ("GET", "ok")),
            Err(error) => assert!(method == "POST" && error.is_outcome_unknown(), "{error}"),
        }
        assert_eq!(connections(&received), expected, "{method}");
    }
}

#[tokio::test]
async fn a_request_that_is_sent_at_most_once_is_not_repeated_whatever_its_method() {
    let (server, received) = raw_server(1, None).await;
    let client = client(&["*"]);
    let request = HttpRequest {
        method: "PUT".to_owned(),
        ..request(format!("http://{server}/"))
    };
    client.send(request.clone()).await.unwrap();
    tokio::task::yield_now().await;
    let options = ReadOptions {
        is_at_most_once: true,
        ..ReadOptions::default()
    };
    let error = client.open(request, options).await.err().unwrap();
    assert!(error.is_outcome_unknown(), "{error}");
    assert_eq!(connections(&received), [0, 0]);
}

fn client_behind(proxy: SocketAddr, egress: Arc<EgressPolicy>, tls: &Tls) -> OutgoingClient {
    let url = format!("http://me:p%40ss@{proxy}");
    let proxies = Proxies::read(|name| (name == "all_proxy").then(|| url.clone()));
    OutgoingClient::with(egress, String::new(), tls, &proxies)
}

#[tokio::test]
async fn a_proxy_forwards_http_and_tunnels_https() {
    let key = generate_simple_self_signed(["shop.invalid".to_owned()]).unwrap();
    let (proxy, received) = raw_server(9, Some(secure_server(&key).await)).await;
    let mut roots = RootCertStore::empty();
    roots.add(key.cert.der().clone()).unwrap();
    let client = client_behind(proxy, settings(&["*"]), &Tls::with_roots(roots));
    for (url, body, line) in [
        (
            "http://shop.invalid/a?b",
            "ok",
            "GET http://shop.invalid/a?b ",
        ),
        (
            "https://shop.invalid/",
            "secure",
            "CONNECT shop.invalid:443 ",
        ),
    ] {
        let response = client.send(request(url.to_owned())).await.unwrap();
        assert_eq!(text(&response), body);
        let (_, head) = received.lock().pop().unwrap();
        assert!(head.starts_with(line), "{head}");
        assert!(head.contains("Basic bWU6cEBzcw=="), "{head}");
    }
}

#[tokio::test]
async fn addresses_are_checked_behind_a_proxy_and_its_failure_is_definite() {
    let (proxy, received) = raw_server(0, None).await;
    let directory = tempfile::tempdir().unwrap();
    let egress = client_with_rules(&directory, "[namespace.default]\nhttp = [\"*\"]\n").egress;
    let client = client_behind(proxy, egress, &Tls::with_system_roots());
    let private = client.send(request("http://10.1.2.3/".to_owned())).await;
    assert_eq!(private.unwrap_err().code(), "E-http-not-allowed");
    assert!(connections(&received).is_empty());
    let refused = client.send(request("https://192.0.2.1/".to_owned())).await;
    let error = refused.unwrap_err();
    assert!(error.is_retryable() && !error.is_outcome_unknown());
    let message = error.to_string();
    assert!(message.contains(&format!("proxy {proxy}")) && !message.contains("p%40ss"));
}

#[tokio::test]
async fn compressed_responses_are_decoded_within_the_size_limit() {
    let respond = |uri: Uri, headers: HeaderMap| async move {
        assert_eq!(headers["accept-encoding"], "gzip, deflate");
        let plain = "x".repeat(uri.query().unwrap().parse().unwrap());
        let (mut body, level) = (Vec::new(), Compression::fast());
        let (coding, mut encoder): (_, Box<dyn Write>) = match uri.path() {
            "/gzip" => ("GZIP", Box::new(GzEncoder::new(&mut body, level))),
            "/zlib" => ("deflate", Box::new(ZlibEncoder::new(&mut body, level))),
            "/raw" => ("deflate", Box::new(DeflateEncoder::new(&mut body, level))),
            _ => ("gzip", Box::new(&mut body)),
        };
        encoder.write_all(plain.as_bytes()).unwrap();
        drop(encoder);
        ([("content-encoding", coding)], body)
    };
    let (server, client) = (serve(Router::new().fallback(respond)).await, client(&["*"]));
    for path in ["gzip", "zlib", "raw", "mislabelled"] {
        let get = |size: usize| client.send(request(format!("http://{server}/{path}?{size}")));
        let response = get(1000).await.unwrap();
        assert_eq!(text(&response), "x".repeat(1000), "{path}");
        let is_labelled = response
            .headers
            .iter()
            .any(|one| one.0 == "content-encoding");
        assert_eq!(is_labelled, path == "mislabelled");
        assert_eq!(get(1001).await.unwrap_err().code(), "E-http-too-large");
    }
}

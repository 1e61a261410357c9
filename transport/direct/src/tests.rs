//! Runs the conformance suite over direct connections, and tests routing, outages of the underlying bus, restarts,
//! unauthenticated peers, unresponsive peers and TLS.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use bytes::Bytes;
use futures::future::{BoxFuture, FutureExt};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use transport::conformance::Harness;
use transport::{
    Bus, BusError, ClusterName, Headers, NodeId, Subject, Subjects, SubscribeOptions, Subscription,
};
use transport_memory::MemoryNetwork;

use crate::{Direct, DirectBus, DirectOptions, LaneKind, TlsFiles};

const TIMEOUT: Duration = Duration::from_secs(10);

fn subjects() -> Subjects {
    Subjects::new(&ClusterName::new("test").unwrap())
}

fn options() -> DirectOptions {
    DirectOptions {
        listen: "127.0.0.1:0".to_owned(),
        advertise: None,
        tls: None,
    }
}

struct Loopback {
    network: MemoryNetwork,
    nodes: AtomicU64,
}

impl Harness for Loopback {
    fn bus(&self) -> BoxFuture<'_, Arc<dyn Bus>> {
        async move {
            let number = self.nodes.fetch_add(1, Ordering::Relaxed);
            let underlying: Arc<dyn Bus> = Arc::new(self.network.bus(NodeId(number)));
            let options = options();
            let direct = Direct::start(&options, subjects(), Arc::clone(&underlying));
            let direct = direct.await.unwrap();
            let bus = direct.bus(LaneKind::Traffic, underlying);
            // Leak `direct`, because dropping it would stop its tasks before the test ends.
            std::mem::forget(direct);
            Arc::new(bus) as Arc<dyn Bus>
        }
        .boxed()
    }

    fn sleep(&self, time: Duration) -> BoxFuture<'static, ()> {
        Box::pin(tokio::time::sleep(time))
    }
}

transport::bus_conformance!(Loopback {
    network: MemoryNetwork::default(),
    nodes: AtomicU64::new(1),
});

/// A node that echoes the requests to its id.
struct TestNode {
    id: NodeId,
    direct: Direct,
    bus: Arc<DirectBus>,
    _serving: tokio::task::JoinHandle<()>,
}

fn shard_subject(node: NodeId) -> Subject {
    subjects().node(node, "shard")
}

async fn serve(bus: Arc<DirectBus>, mut requests: Subscription) {
    while let Some(request) = requests.receive().await {
        let payload = request.payload.clone();
        let _ = bus.respond(&request, Headers::new(), payload).await;
    }
}

impl TestNode {
    async fn start(network: &MemoryNetwork, number: u64, options: &DirectOptions) -> TestNode {
        let id = NodeId(number);
        let underlying: Arc<dyn Bus> = Arc::new(network.bus(id));
        let direct = Direct::start(options, subjects(), Arc::clone(&underlying));
        let direct = direct.await.unwrap();
        let bus = Arc::new(direct.bus(LaneKind::Traffic, underlying));
        let requests = bus.subscribe(shard_subject(id).pattern(), SubscribeOptions::default());
        let requests = requests.await.unwrap();
        let serving = tokio::spawn(serve(Arc::clone(&bus), requests));
        TestNode {
            id,
            direct,
            bus,
            _serving: serving,
        }
    }

    async fn request(&self, node: NodeId, request_text: &str) -> Result<String, BusError> {
        let payload = Bytes::copy_from_slice(request_text.as_bytes());
        let response = self
            .bus
            .request(shard_subject(node), Headers::new(), payload, TIMEOUT);
        let answer = response.await?;
        Ok(String::from_utf8(answer.payload.to_vec()).unwrap())
    }

    fn knows(&self, other: &TestNode) -> bool {
        let connected = self.direct.connected(LaneKind::Traffic);
        connected.contains(&other.id)
    }
}

async fn until(description: &str, condition: impl Fn() -> bool) {
    let started = Instant::now();
    while !condition() {
        assert!(started.elapsed() < TIMEOUT, "{description}");
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
}

async fn pair(network: &MemoryNetwork) -> (TestNode, TestNode) {
    let first = TestNode::start(network, 1, &options()).await;
    let second = TestNode::start(network, 2, &options()).await;
    until("both know each other", || {
        first.knows(&second) && second.knows(&first)
    })
    .await;
    (first, second)
}

#[tokio::test]
async fn nodes_reach_each_other_while_the_underlying_bus_is_down() {
    let network = MemoryNetwork::default();
    let (first, second) = pair(&network).await;
    network.cut(first.id);
    network.cut(second.id);
    assert_eq!(first.request(second.id, "a").await, Ok("a".to_owned()));
    assert_eq!(second.request(first.id, "b").await, Ok("b".to_owned()));
    let other = first.bus.request(
        Subject::new("elsewhere").unwrap(),
        Headers::new(),
        Bytes::new(),
        TIMEOUT,
    );
    assert_eq!(other.await.unwrap_err(), BusError::Disconnected);
}

#[tokio::test]
async fn hellos_pass_while_the_underlying_bus_is_down() {
    let network = MemoryNetwork::default();
    let (first, second) = pair(&network).await;
    let hello = subjects().hello();
    let hellos = second
        .bus
        .subscribe(hello.pattern(), SubscribeOptions::default());
    let mut hellos = hellos.await.unwrap();
    network.cut(first.id);
    let published = first
        .bus
        .publish(hello, Headers::new(), Bytes::from_static(b"here"));
    published.await.unwrap();
    assert_eq!(hellos.receive().await.unwrap().payload, "here");
}

#[tokio::test]
async fn a_node_without_a_listener_is_reached_through_the_underlying_bus() {
    let network = MemoryNetwork::default();
    let first = TestNode::start(&network, 1, &options()).await;
    let underlying: Arc<dyn Bus> = Arc::new(network.bus(NodeId(2)));
    let requests = underlying.subscribe(
        shard_subject(NodeId(2)).pattern(),
        SubscribeOptions::default(),
    );
    let mut requests = requests.await.unwrap();
    tokio::spawn(async move {
        let request = requests.receive().await.unwrap();
        let payload = request.payload.clone();
        underlying.respond(&request, Headers::new(), payload).await
    });
    assert_eq!(first.request(NodeId(2), "a").await, Ok("a".to_owned()));
}

#[tokio::test]
async fn concurrent_requests_get_their_own_replies() {
    let network = MemoryNetwork::default();
    let (first, second) = pair(&network).await;
    let response = (0..500).map(|number| {
        let text = number.to_string();
        let (first, second) = (&first, second.id);
        async move { first.request(second, &text).await.unwrap() }
    });
    let answers = futures::future::join_all(response).await;
    let expected: Vec<String> = (0..500).map(|number| number.to_string()).collect();
    assert_eq!(answers, expected);
}

#[tokio::test]
async fn errors_match_those_of_the_underlying_bus() {
    let network = MemoryNetwork::default();
    let (first, second) = pair(&network).await;
    let strange = subjects().node(second.id, "other");
    let response = first
        .bus
        .request(strange, Headers::new(), Bytes::new(), TIMEOUT);
    assert!(matches!(
        response.await.unwrap_err(),
        BusError::NoResponders { .. }
    ));
    let large = Bytes::from(vec![0; first.bus.max_payload() + 1]);
    let response = first
        .bus
        .request(shard_subject(second.id), Headers::new(), large, TIMEOUT);
    assert!(matches!(
        response.await.unwrap_err(),
        BusError::TooLarge { .. }
    ));
}

#[tokio::test]
async fn a_restarted_node_is_reconnected() {
    let network = MemoryNetwork::default();
    let (first, second) = pair(&network).await;
    drop(second);
    until("the disconnect is noticed", || {
        first.direct.connected(LaneKind::Traffic).is_empty()
    })
    .await;
    let second = TestNode::start(&network, 2, &options()).await;
    until("it is found again", || first.knows(&second)).await;
    network.cut(first.id);
    assert_eq!(first.request(second.id, "a").await, Ok("a".to_owned()));
}

#[tokio::test]
async fn a_peer_without_the_token_is_rejected() {
    let network = MemoryNetwork::default();
    let node = TestNode::start(&network, 1, &options()).await;
    for greeting in [
        [b"troupe\0\x01".as_slice(), &[0; 16], &[3]].concat(),
        b"GET / HTTP/1.1\r\nHost: troupe\r\n\r\n".to_vec(),
    ] {
        let mut stream = TcpStream::connect(node.direct.address()).await.unwrap();
        stream.write_all(&greeting).await.unwrap();
        let mut answer = Vec::new();
        // The server closes without a response, possibly before reading all of the input.
        let _ = stream.read_to_end(&mut answer).await;
        assert_eq!(answer, b"");
    }
}

#[tokio::test]
async fn an_unresponsive_connection_falls_back_to_the_underlying_bus() {
    let network = MemoryNetwork::default();
    let first = TestNode::start(&network, 1, &options()).await;
    let second = TestNode::start(&network, 2, &options()).await;
    // A fake peer that completes the handshake and then ignores everything.
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap().to_string();
    tokio::spawn(async move {
        let mut held = Vec::new();
        loop {
            let (mut stream, _) = listener.accept().await.unwrap();
            let mut greeting = [0; 25];
            stream.read_exact(&mut greeting).await.unwrap();
            stream.write_u8(0x2a).await.unwrap();
            held.push(stream);
        }
    });
    until("the first knows the second", || first.knows(&second)).await;
    let endpoint = crate::address_book::Endpoint {
        address,
        token: [0; 16],
    };
    let bus = &first.bus;
    bus.shared_for_tests().book.insert(second.id, &endpoint);
    let open = bus.lane_for_tests().connection(second.id).unwrap();
    open.close();
    until("it is connected to the fake peer", || {
        let now = bus.lane_for_tests().connection(second.id);
        now.is_some_and(|now| !Arc::ptr_eq(&now, &open))
    })
    .await;
    let response = bus.request(
        shard_subject(second.id),
        Headers::new(),
        Bytes::new(),
        Duration::from_millis(1500),
    );
    assert!(matches!(
        response.await.unwrap_err(),
        BusError::Deadline { .. }
    ));
    // The next request uses the underlying bus until the connection is reopened.
    assert_eq!(first.request(second.id, "a").await, Ok("a".to_owned()));
}

/// A certificate authority that writes its certificates to files.
struct Authority {
    directory: tempfile::TempDir,
    issuer: rcgen::Issuer<'static, rcgen::KeyPair>,
}

impl Authority {
    fn new() -> Authority {
        let directory = tempfile::tempdir().unwrap();
        let mut parameters = rcgen::CertificateParams::new(Vec::new()).unwrap();
        parameters.is_ca = rcgen::IsCa::Ca(rcgen::BasicConstraints::Unconstrained);
        let key = rcgen::KeyPair::generate().unwrap();
        let certificate = parameters.self_signed(&key).unwrap();
        std::fs::write(directory.path().join("authority.pem"), certificate.pem()).unwrap();
        Authority {
            directory,
            issuer: rcgen::Issuer::new(parameters, key),
        }
    }

    fn files(&self, name: &str) -> TlsFiles {
        let parameters = rcgen::CertificateParams::new(vec!["127.0.0.1".to_owned()]).unwrap();
        let key = rcgen::KeyPair::generate().unwrap();
        let certificate = parameters.signed_by(&key, &self.issuer).unwrap();
        let path = |end: &str| self.directory.path().join(format!("{name}-{end}.pem"));
        std::fs::write(path("certificate"), certificate.pem()).unwrap();
        std::fs::write(path("key"), key.serialize_pem()).unwrap();
        TlsFiles {
            certificate: path("certificate"),
            key: path("key"),
            authority: self.directory.path().join("authority.pem"),
        }
    }
}

#[tokio::test]
async fn only_certificates_of_the_same_authority_are_accepted() {
    let authority = Authority::new();
    let network = MemoryNetwork::default();
    let safe = |name: &str, authority: &Authority| DirectOptions {
        tls: Some(authority.files(name)),
        ..options()
    };
    let first = TestNode::start(&network, 1, &safe("first", &authority)).await;
    let second = TestNode::start(&network, 2, &safe("second", &authority)).await;
    until("both know each other", || {
        first.knows(&second) && second.knows(&first)
    })
    .await;
    let other = TestNode::start(&network, 3, &safe("other", &Authority::new())).await;
    let plain = TestNode::start(&network, 4, &options()).await;
    for stranger in [&other, &plain] {
        // A node without a trusted certificate is reachable only through the underlying bus.
        assert_eq!(first.request(stranger.id, "a").await, Ok("a".to_owned()));
        assert_eq!(stranger.request(first.id, "a").await, Ok("a".to_owned()));
        assert!(!first.knows(stranger) && !stranger.knows(&first));
    }
    network.cut(first.id);
    assert_eq!(first.request(second.id, "a").await, Ok("a".to_owned()));
}

#[tokio::test]
async fn replaced_certificates_and_authorities_apply_without_a_restart() {
    let (old, new) = (Authority::new(), Authority::new());
    let network = MemoryNetwork::default();
    let with = |files: &TlsFiles| DirectOptions {
        tls: Some(files.clone()),
        ..options()
    };
    let (mounted, renewed) = (tempfile::tempdir().unwrap(), new.files("renewed"));
    let files = TlsFiles {
        certificate: mounted.path().join("tls.crt"),
        key: mounted.path().join("tls.key"),
        authority: mounted.path().join("ca.crt"),
    };
    let mount = |from: &TlsFiles| {
        std::fs::copy(&from.certificate, &files.certificate).unwrap();
        std::fs::copy(&from.key, &files.key).unwrap();
        let authority = std::fs::read_to_string(&from.authority).unwrap();
        std::fs::write(&files.authority, format!("\u{feff}{authority}")).unwrap();
    };
    mount(&old.files("first"));
    let first = TestNode::start(&network, 1, &with(&files)).await;
    let second = TestNode::start(&network, 2, &with(&old.files("second"))).await;
    until("the old authority connects", || first.knows(&second)).await;
    mount(&renewed);
    until("the removed authority disconnects", || {
        !first.knows(&second)
    })
    .await;
    let third = TestNode::start(&network, 3, &with(&new.files("third"))).await;
    until("the new certificate is used in both directions", || {
        first.knows(&third) && third.knows(&first)
    })
    .await;
}

#[tokio::test]
async fn certificates_that_cannot_be_used_are_named() {
    let network = MemoryNetwork::default();
    let underlying: Arc<dyn Bus> = Arc::new(network.bus(NodeId(1)));
    let authority = Authority::new();
    let mut files = authority.files("node");
    files.key = authority.directory.path().join("missing.pem");
    let options = DirectOptions {
        tls: Some(files),
        ..options()
    };
    let error = match Direct::start(&options, subjects(), underlying).await {
        Ok(_) => panic!("the start succeeded"),
        Err(error) => error.to_string(),
    };
    assert!(error.contains("missing.pem"), "{error}");
}

//! Tests TLS, client certificates, NKeys and permissions against a real server.

use std::path::PathBuf;

use crate::support::{rejection_reason, request, subject};
use tempfile::TempDir;
use tests::services::NatsServer;
use tests::wait::TIMEOUT;
use transport::{Bus, BusError, Headers, Pattern, SubscribeOptions};
use transport_nats::{NatsAuth, NatsBus, NatsOptions};

/// Starts a server with the given configuration, stored in `directory`.
fn server(directory: &TempDir, config: &str) -> NatsServer {
    let path = directory.path().join("server.conf");
    std::fs::write(&path, config).unwrap();
    NatsServer::start_with(&["--config", path.to_str().unwrap()])
}

/// Writes a self-signed loopback certificate and its key.
fn certificate(directory: &TempDir, name: &str) -> (PathBuf, PathBuf) {
    let made = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).unwrap();
    let (certificate, key) = (
        directory.path().join(format!("{name}.pem")),
        directory.path().join(format!("{name}.key")),
    );
    std::fs::write(&certificate, made.cert.pem()).unwrap();
    std::fs::write(&key, made.signing_key.serialize_pem()).unwrap();
    (certificate, key)
}

async fn connects(options: &NatsOptions) {
    let bus = NatsBus::connect(options).await.unwrap();
    bus.wait_connected(TIMEOUT).await.unwrap();
    let response = request(&bus, "nobody", TIMEOUT).await;
    assert!(
        matches!(response, Err(BusError::NoResponders { .. })),
        "{response:?}"
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_right_nkey_connects_and_another_does_not() {
    let (key, other) = (nkeys::KeyPair::new_user(), nkeys::KeyPair::new_user());
    let directory = tempfile::tempdir().unwrap();
    let config = format!(
        "authorization {{ users: [ {{ nkey: {} }} ] }}",
        key.public_key()
    );
    let server = server(&directory, &config);
    let mut options = NatsOptions::new(server.url());
    // With a trailing newline, as in a file.
    options.auth = NatsAuth::NKey {
        seed: format!("{}\n", key.seed().unwrap()),
    };
    connects(&options).await;
    options.auth = NatsAuth::NKey {
        seed: other.seed().unwrap(),
    };
    rejection_reason(&options).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn tls_trusts_the_named_authority_and_no_unknown_one() {
    let directory = tempfile::tempdir().unwrap();
    let (certificate_file, key_file) = certificate(&directory, "server");
    let config = format!("tls {{ cert_file: {certificate_file:?}, key_file: {key_file:?} }}");
    let server = server(&directory, &config);
    let mut options = NatsOptions::new(server.url());
    rejection_reason(&options).await;
    options.tls_authority_file = Some(certificate_file);
    options.tls_required = true;
    connects(&options).await;
    options.tls_authority_file = Some(certificate(&directory, "other").0);
    rejection_reason(&options).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_client_certificate_is_sent_if_the_server_requires_one() {
    let directory = tempfile::tempdir().unwrap();
    let (server_file, server_key) = certificate(&directory, "server");
    let (client_file, client_key) = certificate(&directory, "client");
    let config = format!(
        "tls {{ cert_file: {server_file:?}, key_file: {server_key:?}, \
         ca_file: {client_file:?}, verify: true }}"
    );
    let server = server(&directory, &config);
    let mut options = NatsOptions::new(server.url());
    options.tls_authority_file = Some(server_file);
    rejection_reason(&options).await;
    options.tls_client_files = Some((client_file, client_key));
    connects(&options).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_rejected_subscription_is_reported_and_works_once_it_is_allowed() {
    let config = |denied: &str| {
        format!(
            "authorization {{ users: [ {{ user: a, password: b, permissions: {{ subscribe: {{ deny: [{denied:?}] }} }} }} ] }}"
        )
    };
    let directory = tempfile::tempdir().unwrap();
    let mut server = server(&directory, &config("orders.>"));
    let url = server.url().replace("://", "://a:b@");
    let bus = NatsBus::connect(&NatsOptions::new(url)).await.unwrap();
    let pattern = Pattern::new("orders.new").unwrap();
    let options = SubscribeOptions::default().queue_group("workers");
    let mut orders = bus.subscribe(pattern, options).await.unwrap();
    let poll = std::time::Duration::from_millis(20);
    let scenario = async {
        while bus.rejected_patterns() != ["orders.new"] {
            tokio::time::sleep(poll).await;
        }
        std::fs::write(directory.path().join("server.conf"), config("other")).unwrap();
        server.reload();
        while tokio::time::timeout(poll, orders.receive()).await.is_err() {
            let published = bus.publish(subject("orders.new"), Headers::new(), "1".into());
            published.await.unwrap();
        }
    };
    tokio::time::timeout(TIMEOUT, scenario).await.unwrap();
}

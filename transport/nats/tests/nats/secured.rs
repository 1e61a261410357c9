//! Tests TLS, client certificates, NKeys and permissions against a real server.

use std::path::PathBuf;

use crate::support::{ask, refusal, subject};
use tempfile::TempDir;
use tests::services::NatsServer;
use tests::wait::PATIENCE;
use transport::{Bus, BusError, Headers, Pattern, SubscribeOptions};
use transport_nats::{NatsAuth, NatsBus, NatsOptions};

/// Starts a server with the given configuration, stored in `directory`.
fn server(folder: &TempDir, config: &str) -> Option<NatsServer> {
    let path = folder.path().join("server.conf");
    std::fs::write(&path, config).unwrap();
    NatsServer::start_with(&["--config", path.to_str().unwrap()])
}

/// Writes a self-signed loopback certificate and its key.
fn certificate(folder: &TempDir, name: &str) -> (PathBuf, PathBuf) {
    let made = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).unwrap();
    let (certificate, key) = (
        folder.path().join(format!("{name}.pem")),
        folder.path().join(format!("{name}.key")),
    );
    std::fs::write(&certificate, made.cert.pem()).unwrap();
    std::fs::write(&key, made.signing_key.serialize_pem()).unwrap();
    (certificate, key)
}

async fn connects(options: &NatsOptions) {
    let bus = NatsBus::connect(options).await.unwrap();
    bus.wait_connected(PATIENCE).await.unwrap();
    let asked = ask(&bus, "nobody", PATIENCE).await;
    assert!(
        matches!(asked, Err(BusError::NoResponders { .. })),
        "{asked:?}"
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_right_nkey_connects_and_another_does_not() {
    let (key, other) = (nkeys::KeyPair::new_user(), nkeys::KeyPair::new_user());
    let folder = tempfile::tempdir().unwrap();
    let config = format!(
        "authorization {{ users: [ {{ nkey: {} }} ] }}",
        key.public_key()
    );
    let Some(server) = server(&folder, &config) else {
        return;
    };
    let mut options = NatsOptions::new(server.url());
    // With a trailing newline, as in a file.
    options.auth = NatsAuth::NKey {
        seed: format!("{}\n", key.seed().unwrap()),
    };
    connects(&options).await;
    options.auth = NatsAuth::NKey {
        seed: other.seed().unwrap(),
    };
    refusal(&options).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn tls_trusts_the_named_authority_alone() {
    let folder = tempfile::tempdir().unwrap();
    let (certificate_file, key_file) = certificate(&folder, "server");
    let config = format!("tls {{ cert_file: {certificate_file:?}, key_file: {key_file:?} }}");
    let Some(server) = server(&folder, &config) else {
        return;
    };
    let mut options = NatsOptions::new(server.url());
    refusal(&options).await;
    options.tls_authority_file = Some(certificate_file);
    options.tls_required = true;
    connects(&options).await;
    options.tls_authority_file = Some(certificate(&folder, "other").0);
    refusal(&options).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_client_certificate_is_shown_where_the_server_asks() {
    let folder = tempfile::tempdir().unwrap();
    let (server_file, server_key) = certificate(&folder, "server");
    let (client_file, client_key) = certificate(&folder, "client");
    let config = format!(
        "tls {{ cert_file: {server_file:?}, key_file: {server_key:?}, \
         ca_file: {client_file:?}, verify: true }}"
    );
    let Some(server) = server(&folder, &config) else {
        return;
    };
    let mut options = NatsOptions::new(server.url());
    options.tls_authority_file = Some(server_file);
    refusal(&options).await;
    options.tls_client_files = Some((client_file, client_key));
    connects(&options).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_refused_subscription_is_reported_and_works_once_it_is_allowed() {
    let config = |denied: &str| {
        format!(
            "authorization {{ users: [ {{ user: a, password: b, permissions: {{ subscribe: {{ deny: [{denied:?}] }} }} }} ] }}"
        )
    };
    let folder = tempfile::tempdir().unwrap();
    let Some(mut server) = server(&folder, &config("orders.>")) else {
        return;
    };
    let url = server.url().replace("://", "://a:b@");
    let bus = NatsBus::connect(&NatsOptions::new(url)).await.unwrap();
    let pattern = Pattern::new("orders.new").unwrap();
    let options = SubscribeOptions::default().queue_group("workers");
    let mut orders = bus.subscribe(pattern, options).await.unwrap();
    let poll = std::time::Duration::from_millis(20);
    let scenario = async {
        while bus.refused_patterns() != ["orders.new"] {
            tokio::time::sleep(poll).await;
        }
        std::fs::write(folder.path().join("server.conf"), config("other")).unwrap();
        server.reload();
        while tokio::time::timeout(poll, orders.receive()).await.is_err() {
            let published = bus.publish(subject("orders.new"), Headers::new(), "1".into());
            published.await.unwrap();
        }
    };
    tokio::time::timeout(PATIENCE, scenario).await.unwrap();
}

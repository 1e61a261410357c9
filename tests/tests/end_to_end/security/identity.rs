//! Tests tokens from an identity provider, and the description of providers for the console.

use std::sync::{Arc, OnceLock};
use std::time::{SystemTime, UNIX_EPOCH};

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD as BASE64;
use ring::signature::{Ed25519KeyPair, KeyPair};
use serde_json::{Value, json};
use tests::cluster::{Cluster, Options};
use tests::services::HttpServer;
use tests::wait::{self, TIMEOUT};

fn key() -> Ed25519KeyPair {
    Ed25519KeyPair::from_seed_unchecked(&[7; 32]).unwrap()
}

fn start_provider() -> HttpServer {
    let host = Arc::new(OnceLock::<String>::new());
    let own = Arc::clone(&host);
    let server = HttpServer::start(move |request| {
        let url = format!("http://{}", own.get()?);
        let x = BASE64.encode(key().public_key());
        let body = match request.path.as_str() {
            "/keys" => json!({ "keys": [{ "kid": "1", "kty": "OKP", "crv": "Ed25519", "x": x }] }),
            "/.well-known/openid-configuration" => json!({
                "jwks_uri": format!("{url}/keys"),
                "authorization_endpoint": format!("{url}/authorize"),
                "token_endpoint": "https://tokens.example:8443/token",
            }),
            _ => json!("maintenance"),
        };
        let body = body.to_string();
        let length = body.len();
        Some(format!(
            "HTTP/1.1 200 OK\r\nconnection: close\r\ncontent-length: {length}\r\n\r\n{body}"
        ))
    });
    host.set(server.host()).unwrap();
    server
}

fn sign(issuer: &str, claims: &Value) -> String {
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap();
    let mut all = json!({ "iss": issuer, "sub": "eva", "aud": "app", "exp": now.as_secs() + 600 });
    let claims = claims.as_object().unwrap().clone();
    all.as_object_mut().unwrap().extend(claims);
    let header = BASE64.encode(r#"{"alg":"EdDSA","kid":"1"}"#);
    let signed = format!("{header}.{}", BASE64.encode(all.to_string()));
    format!("{signed}.{}", BASE64.encode(key().sign(signed.as_bytes())))
}

fn start_node(issuer: &str) -> (Cluster, tempfile::TempDir) {
    let directory = tempfile::tempdir().unwrap();
    let rules = format!(
        r#"
[issuer.sso]
url = "{issuer}"
audience = "app"
console = {{ client_id = "console", token = "id" }}

[issuer.broken]
url = "{issuer}/broken"
console = {{ client_id = "other", label = "Broken" }}

[who.operators]
jwt = {{ issuer = "sso", realm_access.roles = "ops" }}
may = ["operate shop", "status"]

[who.viewers]
jwt = {{ issuer = "sso", realm_access.roles = "view" }}
may = ["read *", "status"]

[who.pods]
jwt = {{ issuer = "sso", aud = "pods", "kubernetes.io".namespace = "shop" }}
may = ["send shop"]
"#
    );
    std::fs::write(directory.path().join("access.toml"), rules).unwrap();
    let cluster = Cluster::single(&Options {
        settings: format!("secrets = {:?}\n", directory.path()),
        ..Options::default()
    });
    (cluster, directory)
}

#[test]
fn a_token_gets_the_permissions_of_all_its_entries_or_a_logged_reason() {
    let provider = start_provider();
    let issuer = format!("http://{}", provider.host());
    let (cluster, _directory) = start_node(&issuer);
    let get = |path: &str, token: &str| {
        let bearer = format!("Bearer {token}");
        let headers = [("Authorization", bearer.as_str())];
        cluster.any().http().call_with("GET", path, &headers, "")
    };
    let roles = json!({ "roles": ["ops", "view"] });
    let both = sign(&issuer, &json!({ "realm_access": roles }));
    assert_eq!(
        get("/v1/whoami", &both).expect(200).body,
        json!({ "name": "operators+viewers", "subject": "eva", "may": ["operate shop", "status", "read *"] })
    );
    get("/v1/ns/bank/programs", &both).expect(200);
    let of_console = sign(&issuer, &json!({ "realm_access": roles, "aud": "console" }));
    get("/v1/whoami", &of_console).expect(200);
    // The audience of one entry does not open the others.
    let pod =
        json!({ "aud": ["pods"], "kubernetes.io": { "namespace": "shop" }, "realm_access": roles });
    assert_eq!(get("/v1/whoami", &sign(&issuer, &pod)).body["name"], "pods");

    let forged = format!("{}AAAA", &both[..both.len() - 4]);
    for (token, reason) in [
        (
            sign(&issuer, &json!({ "aud": "account" })),
            "audience app or console, but `aud` is \"account\"",
        ),
        (
            sign(&issuer, &json!({})),
            "[who.viewers] requires the claim `realm_access`",
        ),
        (
            sign(&issuer, &json!({ "exp": 86_400 })),
            "expired at 1970-01-02",
        ),
        (
            sign("https://other.example", &json!({})),
            "no [issuer] has the url \"https://other.example\"",
        ),
        (forged, "signature does not match"),
        (
            "troupe_unknown".to_owned(),
            "neither a token in access.toml",
        ),
    ] {
        get("/v1/whoami", &token).expect_problem(401, "E-unknown-client");
        let log = wait::until(reason, TIMEOUT, || {
            Some(cluster.nodes[0].output()).filter(|log| log.contains(reason))
        });
        assert!(!log.contains(&token), "a token is in the log");
    }
}

#[test]
fn the_console_learns_where_to_sign_in() {
    let provider = start_provider();
    let issuer = format!("http://{}", provider.host());
    let (cluster, _directory) = start_node(&issuer);
    let node = cluster.any().http();
    let providers = node.get("/v1/sign-in").expect(200).body["providers"].take();
    assert_eq!(providers[0]["label"], "Broken");
    assert!(
        providers[0]["error"]
            .as_str()
            .unwrap()
            .contains("not a discovery document")
    );
    assert_eq!(providers[0].get("token_endpoint"), None);
    assert_eq!(
        providers[1],
        json!({
            "name": "sso", "label": "sso", "issuer": issuer, "client_id": "console", "scope": "openid profile",
            "token": "id", "audience": "app", "authorization_endpoint": format!("{issuer}/authorize"),
            "token_endpoint": "https://tokens.example:8443/token",
        })
    );
    let requests = provider.requests().len();
    let page = node.get("/console/callback").expect(200);
    let policy = page
        .headers
        .iter()
        .find(|(name, _)| name == "content-security-policy");
    assert!(
        policy
            .unwrap()
            .1
            .contains("connect-src 'self' https://tokens.example:8443;")
    );
    let is_working = |path: &str| !path.starts_with("/broken");
    assert!(
        !provider.requests()[requests..]
            .iter()
            .any(|request| is_working(&request.path))
    );
}

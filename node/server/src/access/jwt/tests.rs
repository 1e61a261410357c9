//! Tests of token validation and key caching, with locally generated keys.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use axum::routing::get;
use axum::{Json, Router};
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD as BASE64;
use parking_lot::Mutex;
use ring::rand::SystemRandom;
use ring::signature::{ECDSA_P256_SHA256_FIXED_SIGNING, EcdsaKeyPair, Ed25519KeyPair, KeyPair};
use serde_json::{Value, json};

use super::*;

const URL: &str = "https://issuer.example";

enum Signer {
    Edwards(Ed25519KeyPair),
    Curve(EcdsaKeyPair),
}

impl Signer {
    fn edwards() -> Signer {
        let key = Ed25519KeyPair::generate_pkcs8(&SystemRandom::new()).unwrap();
        Signer::Edwards(Ed25519KeyPair::from_pkcs8(key.as_ref()).unwrap())
    }

    fn curve() -> Signer {
        let random = SystemRandom::new();
        let kind = &ECDSA_P256_SHA256_FIXED_SIGNING;
        let key = EcdsaKeyPair::generate_pkcs8(kind, &random).unwrap();
        Signer::Curve(EcdsaKeyPair::from_pkcs8(kind, key.as_ref(), &random).unwrap())
    }

    fn published(&self, id: &str) -> Value {
        match self {
            Signer::Edwards(key) => {
                let x = BASE64.encode(key.public_key().as_ref());
                json!({ "kid": id, "kty": "OKP", "crv": "Ed25519", "x": x })
            }
            Signer::Curve(key) => {
                let (x, y) = key.public_key().as_ref()[1..].split_at(32);
                let (x, y) = (BASE64.encode(x), BASE64.encode(y));
                json!({ "kid": id, "kty": "EC", "crv": "P-256", "x": x, "y": y })
            }
        }
    }

    fn token(&self, id: &str, claims: &Value) -> String {
        let algorithm = match self {
            Signer::Edwards(_) => "EdDSA",
            Signer::Curve(_) => "ES256",
        };
        let header = json!({ "alg": algorithm, "typ": "JWT", "kid": id });
        let text = |value: &Value| BASE64.encode(value.to_string());
        let signed = format!("{}.{}", text(&header), text(claims));
        let signature = match self {
            Signer::Edwards(key) => key.sign(signed.as_bytes()).as_ref().to_vec(),
            Signer::Curve(key) => {
                let made = key.sign(&SystemRandom::new(), signed.as_bytes());
                made.unwrap().as_ref().to_vec()
            }
        };
        format!("{signed}.{}", BASE64.encode(signature))
    }
}

fn claims(sub: &str, audience: &str, left: i64) -> Value {
    let now = i64::try_from(jsonwebtoken::get_current_timestamp()).unwrap();
    json!({ "iss": URL, "aud": [audience], "sub": sub, "exp": now + left, "groups": ["a", "b"] })
}

#[tokio::test]
async fn a_token_needs_a_valid_signature_and_expiry() {
    let directory = tempfile::tempdir().unwrap();
    let (one, two, stranger) = (Signer::edwards(), Signer::curve(), Signer::edwards());
    let keys = json!({ "keys": [one.published("1"), two.published("2")] });
    std::fs::write(directory.path().join("jwks.json"), keys.to_string()).unwrap();
    let issuers = [Issuer {
        url: URL.to_owned(),
        keys: Some("jwks.json".to_owned()),
        ..Issuer::default()
    }];
    let checker = Checker::default();
    let check = async |token: String| checker.claims(directory.path(), &issuers, &token).await;
    let good = claims("ci", "troupe", 600);
    for token in [one.token("1", &good), two.token("2", &good)] {
        assert_eq!(check(token).await.unwrap()["sub"], "ci");
    }
    let mut endless = good.clone();
    endless.as_object_mut().unwrap().remove("exp");
    for (wrong, why) in [
        (stranger.token("1", &good), "another key"),
        (one.token("2", &good), "a key of another kind"),
        (one.token("3", &good), "an unknown key"),
        (one.token("1", &claims("ci", "troupe", -600)), "ended"),
        (one.token("1", &endless), "no expiry"),
        ("a.b.c".to_owned(), "not a token"),
    ] {
        assert!(check(wrong).await.is_err(), "{why}");
    }
    let unsigned = json!({ "alg": "none", "kid": "1" }).to_string();
    let unsigned = format!(
        "{}.{}.",
        BASE64.encode(unsigned),
        BASE64.encode(good.to_string())
    );
    assert!(check(unsigned).await.is_err(), "not signed");
}

#[tokio::test(flavor = "multi_thread")]
async fn unknown_key_ids_cause_no_extra_fetches() {
    let signer = Signer::edwards();
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    let fetches = Arc::new(AtomicUsize::new(0));
    let (counted, keys) = (Arc::clone(&fetches), signer.published("1"));
    let found = json!({ "issuer": url, "jwks_uri": format!("{url}/keys") });
    let router = Router::new()
        .route(
            "/.well-known/openid-configuration",
            get(move || async { Json(found) }),
        )
        .route(
            "/keys",
            get(move || async move {
                counted.fetch_add(1, Ordering::Relaxed);
                Json(json!({ "keys": [keys] }))
            }),
        );
    tokio::spawn(async move { axum::serve(listener, router).await });
    let issuers = [Issuer {
        url: url.clone(),
        ..Issuer::default()
    }];
    issuers[0].check().unwrap();
    let mut claims = claims("ci", "troupe", 600);
    claims["iss"] = json!(url);
    let checker = Checker::default();
    let check = async |token: String| checker.claims(Path::new("/"), &issuers, &token).await;
    assert!(check(signer.token("1", &claims)).await.is_ok());
    for unknown in ["2", "3", "4"] {
        assert!(check(signer.token(unknown, &claims)).await.is_err());
    }
    assert!(check(signer.token("1", &claims)).await.is_ok());
    assert_eq!(fetches.load(Ordering::Relaxed), 1);
    let elsewhere = Issuer {
        url: "http://issuer.example".to_owned(),
        ..Issuer::default()
    };
    assert!(
        elsewhere.check().is_err(),
        "its keys could be tampered with"
    );
}

#[tokio::test]
async fn a_withdrawn_key_expires_from_the_cache_and_an_outage_keeps_the_last_keys() {
    let (first, second) = (
        Signer::edwards().published("1"),
        Signer::curve().published("2"),
    );
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    let published = Arc::new(Mutex::new(json!({ "keys": [first, second] })));
    let served = Arc::clone(&published);
    let found = json!({ "jwks_uri": format!("{url}/keys") });
    let keys = move || async move {
        let keys = served.lock().clone();
        ([("cache-control", "public, max-age=10")], Json(keys))
    };
    let router = Router::new()
        .route(
            "/.well-known/openid-configuration",
            get(move || async { Json(found) }),
        )
        .route("/keys", get(keys));
    tokio::spawn(async move { axum::serve(listener, router).await });
    let (issuer, keys) = (
        Issuer {
            url,
            ..Issuer::default()
        },
        keys::Keys::default(),
    );
    let start = Instant::now();
    let has = async |id: &str, after_seconds: u64| {
        let now = start + Duration::from_secs(after_seconds);
        keys.find(Path::new("/"), &issuer, id, now).await.is_ok()
    };
    assert!(has("1", 0).await);
    *published.lock() = json!({ "keys": [{ "kid": "3", "kty": 7 }, second] });
    assert!(has("1", 9).await, "it is still cached");
    assert!(!has("1", 10).await, "the first use after expiry is refused");
    assert!(has("2", 10).await);
    *published.lock() = json!("maintenance");
    assert!(has("2", 100).await && has("2", 200).await);
    assert!(!has("1", 200).await);
}

#[test]
fn keys_are_cached_as_the_issuer_allows_within_bounds() {
    for (header, seconds) in [
        ("", 60),
        ("Max-Age=20, must-revalidate", 20),
        ("max-age=86400", 60),
        ("max-age=600, no-cache", 5),
    ] {
        assert_eq!(
            keys::lifetime([header].into_iter()).as_secs(),
            seconds,
            "{header}"
        );
    }
}

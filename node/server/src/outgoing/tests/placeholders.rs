//! Tests where a placeholder is replaced with its secret.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use parking_lot::Mutex;

use super::*;

/// A server that records what it receives, and redirects `/away` to another origin.
struct Vendor {
    address: SocketAddr,
    received: Arc<Mutex<String>>,
    client: OutgoingClient,
    _directory: tempfile::TempDir,
}

impl Vendor {
    async fn with_rule(rule: &str) -> Vendor {
        let (received, other) = (Arc::new(Mutex::new(String::new())), server().await);
        let record = Arc::clone(&received);
        let router = Router::new()
            .route(
                "/away",
                any(move || async move { Redirect::temporary(&format!("http://{other}/echo")) }),
            )
            .fallback(
                move |uri: Uri, headers: HeaderMap, body: String| async move {
                    let text = format!("{uri} {headers:?} {body}");
                    record.lock().clone_from(&text);
                    text
                },
            );
        let (address, directory) = (serve(router).await, tempfile::tempdir().unwrap());
        let rules = format!(
            "[namespace.default]\nhttp = [\"{address}\", \"{other}\"]\nsecrets.bank = {{ hosts = \"{address}\"{rule} }}\n"
        );
        Vendor {
            address,
            received,
            client: client_with_rules(&directory, &rules),
            _directory: directory,
        }
    }

    /// Sends a request in which `$` stands for the placeholder. Returns what the server received, or the error's code.
    async fn send(
        &self,
        path: &str,
        header: (&str, &str),
        body: &str,
    ) -> Result<String, &'static str> {
        let fill = |text: &str| text.replace('$', &vm::placeholder::new("bank", "s3"));
        let request = HttpRequest {
            method: "POST".to_owned(),
            headers: vec![(header.0.to_owned(), fill(header.1))],
            body: fill(body).into(),
            ..request(format!("http://{}{}", self.address, fill(path)))
        };
        let response = self
            .client
            .send(request)
            .await
            .map_err(|error| error.code())?;
        assert!(!format!("{response:?}").contains("s3cret-text"));
        Ok(self.received.lock().clone())
    }
}

const JSON: (&str, &str) = ("content-type", "application/json");
const FORM: (&str, &str) = ("content-type", "application/x-www-form-urlencoded");
const MULTIPART: (&str, &str) = ("content-type", "multipart/form-data; boundary=b");

fn part(parameters: &str) -> String {
    format!("--b\r\nContent-Disposition: form-data; {parameters}\r\n\r\n$\r\n--b--\r\n")
}

#[tokio::test]
async fn by_default_only_authentication_headers_get_a_secret() {
    let vendor = Vendor::with_rule("").await;
    for header in [
        ("authorization", "Bearer $"),
        ("x-api-key", "$"),
        ("apikey", "$"),
    ] {
        let received = vendor.send("/", header, "").await.unwrap();
        assert!(
            received.contains(&format!("\"{}\"", header.1.replace('$', "s3cret-text"))),
            "{received}"
        );
    }
    let basic = BASE64.encode(format!("user:{}", vm::placeholder::new("bank", "")));
    let received = vendor
        .send("/", ("authorization", &format!("Basic {basic}")), "")
        .await
        .unwrap();
    assert!(received.contains(&BASE64.encode("user:s3cret-text")));
    for (path, header, body) in [
        ("/", ("x-note", "$"), ""),
        ("/bot$/send", JSON, ""),
        ("/?api_key=$", JSON, ""),
        ("/", FORM, "client_secret=$"),
        ("/", JSON, r#"{"token":"$"}"#),
        ("/", JSON, r#"{"auth":{"api_key":"$"}}"#),
        ("/", MULTIPART, &part(r#"name="api_key""#)),
    ] {
        assert_eq!(
            vendor.send(path, header, body).await,
            Err("E-secret-place"),
            "{path} {body}"
        );
    }
}

#[tokio::test]
async fn a_rule_names_further_places_but_never_free_text() {
    let vendor =
        Vendor::with_rule(r#", headers = ["X-Note"], fields = ["pin", "card.pin"], path = true"#)
            .await;
    for (path, header, body, is_replaced) in [
        ("/", ("x-note", "$"), "", true),
        ("/bot$/send", JSON, "", true),
        ("/?a=1&pin=$", JSON, "", true),
        ("/", FORM, "a=1&pin=$", true),
        ("/", JSON, r#"{"pin":"$"}"#, true),
        ("/", JSON, r#"{"card":{"pin":"$"}}"#, true),
        ("/", JSON, r#"{"messages":[{"token":"$"}]}"#, false),
        ("/", MULTIPART, &part(r#"name="pin""#), true),
        ("/", MULTIPART, &part(r#"name="pin"; filename="a""#), false),
        (
            "/?q=$",
            JSON,
            r#"{"prompt":"$","pin":"is $","inner":{"pin":"$"}}"#,
            false,
        ),
        ("/", ("content-type", "text/plain"), "pin=$", false),
    ] {
        let received = vendor.send(path, header, body).await.unwrap();
        assert_eq!(received.contains("s3cret-text"), is_replaced, "{received}");
    }
    assert_eq!(
        vendor.send("/away", FORM, "pin=$").await,
        Err("E-secret-host")
    );
}

#[tokio::test]
async fn the_node_signs_only_if_the_rule_says_so() {
    let hmac = || request("secret:bank/SHA-256/YWJj".to_owned());
    let signed = (
        "authorization",
        "AWS4-HMAC-SHA256 Credential=ID/20200101/eu-west-1/s3/aws4_request, Signature=old",
    );
    let vendor = Vendor::with_rule("").await;
    assert_eq!(
        vendor.client.send(hmac()).await.unwrap_err().code(),
        "E-secret-place"
    );
    assert!(
        vendor
            .send("/", signed, "")
            .await
            .unwrap()
            .contains("Signature=old")
    );

    let vendor = Vendor::with_rule(", hmac = true, aws = true").await;
    // From `printf abc | openssl dgst -sha256 -hmac s3cret-text`.
    assert_eq!(
        text(&vendor.client.send(hmac()).await.unwrap()),
        "30a911757abca06a3c1521d8bb580aac6dc70b200effb0481ddd3b0c3229f23c"
    );
    let received = vendor.send("/", signed, "").await.unwrap();
    assert!(
        received.contains("/eu-west-1/s3/aws4_request, SignedHeaders=host;"),
        "{received}"
    );
    assert!(!received.contains("20200101") && !received.contains("Signature=old"));
}

#[tokio::test]
async fn substitution_changes_no_other_byte() {
    let vendor = Vendor::with_rule(r#", fields = ["pin"]"#).await;
    let json = r#"{ "id": 12345678901234567890123, "pin" : "$", "price": 1.10, "a": "\u00e9\/" }"#;
    for (path, header, body) in [
        ("/?b=%7e+%20&flag&pin=$&a", JSON, json),
        ("/", FORM, "b=%ff%20&flag&pin=$&&a=*"),
    ] {
        let received = vendor.send(path, header, body).await.unwrap();
        let fill = |text: &str| text.replace('$', "s3cret-text");
        assert!(
            received.starts_with(&fill(path)) && received.ends_with(&fill(body)),
            "{received}"
        );
    }
}

#[tokio::test]
async fn a_link_that_repeats_the_query_can_be_followed() {
    let vendor = Vendor::with_rule(r#", fields = ["pin"]"#).await;
    let placeholder = vm::placeholder::with_tags(&vm::placeholder::new("bank", ""), &[1; 16]);
    let first = request(format!(
        "http://{}/?pin={placeholder}&page=2",
        vendor.address
    ));
    let echoed = vendor.client.send(first).await.unwrap();
    // A new program accepts no other placeholder than its own.
    assert!(text(&echoed).contains(&placeholder));
    let link = text(&echoed).split(' ').next().unwrap();
    let received = vendor.send(link, JSON, "").await.unwrap();
    assert!(
        received.starts_with("/?pin=s3cret-text&page=2"),
        "{received}"
    );
}

#[tokio::test]
async fn only_a_request_with_the_access_key_id_of_a_secret_is_signed_again() {
    let vendor = Vendor::with_rule(r#", aws = "OURS""#).await;
    for (id, is_kept) in [("OURS", false), ("THEIRS", true)] {
        let signed = format!(
            "AWS4-HMAC-SHA256 Credential={id}/20200101/eu-west-1/s3/aws4_request, Signature=old"
        );
        let received = vendor
            .send("/", ("authorization", &signed), "")
            .await
            .unwrap();
        assert_eq!(received.contains("Signature=old"), is_kept);
    }
}

#[tokio::test]
async fn a_rule_for_aws_allows_an_hmac_only_of_an_access_key_id() {
    let vendor = Vendor::with_rule(r#", aws = "OURS""#).await;
    for (data, is_allowed) in [("OURS", true), ("GET\n/file", false)] {
        let data = base64::engine::general_purpose::URL_SAFE_NO_PAD.encode(data);
        let sent = vendor
            .client
            .send(request(format!("secret:bank/SHA-256/{data}")))
            .await;
        assert_eq!(sent.is_ok(), is_allowed);
    }
}

//! Tests of the conversions between messages and HTTP requests and responses.

use transport::{HybridTime, Stamp};

use super::*;
use crate::ports::http::BAD_REQUEST;

fn stamp() -> Stamp {
    Stamp::root(MessageId([7; 16]), HybridTime::new(1, 0), None)
}

fn request_from(json: &str) -> Result<HttpRequest, ServiceFault> {
    let body = Data::from_json(json, &vm::Limits::default()).unwrap();
    request(
        (
            &stamp().trace.child(stamp().id, HopKind::Effect),
            StepKey([7; 16]),
        ),
        &body,
        &DriverLimits::default(),
    )
}

fn dispatch() -> Dispatch {
    Dispatch {
        service: transport::Address::bare(Namespace::default(), "Http").unwrap(),
        stamp: stamp(),
        from: None,
        body: cluster::message::Body::default(),
        call: None,
        key: StepKey([7; 16]),
        attempt: 1,
        may_repeat: false,
        repeats_attempt: false,
        attempts: Some(1),
        until_ms: 0,
        deadline_ms: None,
        token: Some([10; 32]),
        clearance: Clearance::Shared,
        released_ms: None,
        permit: None,
    }
}

fn header<'h>(request: &'h HttpRequest, name: &str) -> Option<&'h str> {
    let mut headers = request.headers.iter();
    headers
        .find(|(known, _)| known == name)
        .map(|(_, value)| value.as_str())
}

fn decoded_body(media_type: &str, body: &[u8]) -> (&'static str, String) {
    let response = HttpResponse {
        status_text: None,
        follows_write: false,
        status: 200,
        url: "http://a/".to_owned(),
        headers: vec![("content-type".to_owned(), media_type.to_owned())],
        body: Bytes::copy_from_slice(body),
    };
    let (field, value) = body_of(&response).remove(0);
    (field, value.to_json())
}

#[test]
fn a_request_is_made_of_a_message() {
    let request = request_from(r#"{ "type": "any", "url": "http://a/b" }"#).unwrap();
    assert_eq!(
        (request.method.as_str(), request.url.as_str()),
        ("GET", "http://a/b")
    );
    assert!(request.body.is_empty());
    assert_eq!(request.deadline, Duration::from_secs(10));
    assert_eq!(
        header(&request, "idempotency-key"),
        Some("07".repeat(16).as_str())
    );
    let trace = header(&request, "traceparent").unwrap();
    assert!(trace.contains(&"07".repeat(16)), "{trace}");
    assert_eq!(header(&request, "content-type"), None);
}

#[test]
fn a_request_body_is_a_string_json_or_bytes() {
    let with = |fields: &str| {
        request_from(&format!(
            r#"{{ "method": "post", "url": "http://a", {fields} }}"#
        ))
    };
    let request = with(r#""body": { "a": [1] }, "timeout": 50, "tag": 1"#).unwrap();
    assert_eq!(
        (&request.body[..], request.method.as_str()),
        (&br#"{"a":[1]}"#[..], "POST")
    );
    assert_eq!(header(&request, "content-type"), Some("application/json"));
    assert_eq!(request.deadline, Duration::from_millis(50));
    let request =
        with(r#""body": "x=1", "headers": { "Content-Type": "text/csv", "n": 1 }"#).unwrap();
    assert_eq!(&request.body[..], b"x=1");
    assert_eq!(
        (header(&request, "content-type"), header(&request, "n")),
        (Some("text/csv"), Some("1"))
    );
    let request = with(r#""base64": "/wA=""#).unwrap();
    assert_eq!(&request.body[..], &[255, 0]);
    let request = with(r#""headers": { "idempotency-key": "own" }"#).unwrap();
    assert_eq!(header(&request, "idempotency-key"), Some("own"));
}

#[test]
fn invalid_requests_are_rejected_with_the_field_name() {
    let refused = [
        (r#""text""#, "object"),
        ("{}", "url"),
        (r#"{ "url": 5 }"#, "url"),
        (r#"{ "url": "http://a", "ulr": 1 }"#, "ulr"),
        (r#"{ "url": "http://a", "body": "x" }"#, "method"),
        (
            r#"{ "url": "http://a", "method": "POST", "body": "x", "base64": "" }"#,
            "base64",
        ),
        (
            r#"{ "url": "http://a", "method": "POST", "base64": "%" }"#,
            "base64",
        ),
        (r#"{ "url": "http://a", "timeout": 0 }"#, "timeout"),
        (r#"{ "url": "http://a", "redirect": "error" }"#, "redirect"),
        (r#"{ "url": "http://a", "timeout": 1e9 }"#, "timeout"),
        (
            r#"{ "url": "http://a", "headers": { "Host": "b" } }"#,
            "host",
        ),
        (
            r#"{ "url": "http://a", "headers": { "traceparent": "b" } }"#,
            "traceparent",
        ),
        (
            r#"{ "url": "http://a", "headers": { "a": {} } }"#,
            "headers",
        ),
    ];
    for (json, named) in refused {
        let fault = request_from(json).unwrap_err();
        assert_eq!(fault.code, BAD_REQUEST, "{json}");
        assert!(fault.message.contains(named), "{json}: {}", fault.message);
    }
}

#[test]
fn a_body_is_a_value_a_text_or_base64() {
    let json = "application/json; charset=utf-8";
    assert_eq!(
        decoded_body(json, br#"{ "$a": 1 }"#),
        ("body", r#"{"$a":1}"#.to_owned())
    );
    assert_eq!(
        decoded_body("application/problem+json", b"[1]"),
        ("body", "[1]".to_owned())
    );
    assert_eq!(
        decoded_body("Application/JSON;charset=UTF-8", b"\xef\xbb\xbf[1]"),
        ("body", "[1]".to_owned())
    );
    assert_eq!(
        decoded_body(json, b"{ no"),
        ("body", r#""{ no""#.to_owned())
    );
    assert_eq!(
        decoded_body("text/plain", b"[1]"),
        ("body", r#""[1]""#.to_owned())
    );
    assert_eq!(
        decoded_body("image/png", &[255, 0]),
        ("base64", r#""/wA=""#.to_owned())
    );
}

#[test]
fn a_raw_body_keeps_its_bytes() {
    let raw = |media_type: &str, body: &[u8]| {
        let response = HttpResponse {
            status_text: None,
            follows_write: false,
            status: 200,
            url: "http://a/".to_owned(),
            headers: vec![("content-type".to_owned(), media_type.to_owned())],
            body: Bytes::copy_from_slice(body),
        };
        response_fields(&response, BodyFormat::Raw).split_off(4)
    };
    let json = "\u{feff}[ 9007199254740993 ]";
    assert_eq!(
        raw("application/json", json.as_bytes()),
        [("body", Data::text(json))]
    );
    assert_eq!(
        raw("text/plain; charset=latin1", b"J\xf6rg"),
        [("base64", Data::text("SvZyZw=="))]
    );
}

#[test]
fn raw_does_not_change_the_request() {
    let with = |fields: &str| request_from(&format!(r#"{{ "url": "http://a"{fields} }}"#)).unwrap();
    assert_eq!(with(r#", "raw": true"#), with(""));
    assert_eq!(with("").redirects_max, Some(5));
    assert_eq!(with(r#", "redirect": "manual""#).redirects_max, None);
}

#[test]
fn the_webhook_url_is_inserted_at_the_given_path() {
    let located = |message: &str, call: Option<vm::CallId>| {
        let message = Data::from_json(message, &vm::Limits::default()).unwrap();
        let call = Dispatch { call, ..dispatch() };
        let located = webhook::with_callback_url(
            ("https://a.example", transport::ShardId(3)),
            &call,
            &message,
        );
        located.map(|located| located.map(|located| located.to_json()))
    };
    let call = Some(vm::CallId::of_client([1; 16]));
    assert_eq!(located(r#"{"url":"u"}"#, None).unwrap(), None);
    let address = format!(
        "https://a.example/v1/answers/3.{}.{}",
        "07".repeat(16),
        "0a".repeat(32)
    );
    for (message, expected) in [
        (
            r#"{"webhook":"notify"}"#,
            format!(r#"{{"body":{{"notify":"{address}"}}}}"#),
        ),
        (
            r#"{"body":{"a":{"b":1}},"webhook":"a.c"}"#,
            format!(r#"{{"body":{{"a":{{"b":1,"c":"{address}"}}}}}}"#),
        ),
    ] {
        assert_eq!(located(message, call).unwrap(), Some(expected));
    }
    for refused in [r#"{"webhook":1}"#, r#"{"webhook":"a","body":"text"}"#] {
        assert!(located(refused, call).is_err(), "{refused}");
    }
    assert!(
        located(r#"{"webhook":"a"}"#, None).is_err(),
        "a webhook requires a call"
    );
}

#[test]
fn a_body_keeps_long_ids_and_is_read_in_its_charset() {
    let id = decoded_body("application/json", b"[9007199254740993]");
    assert_eq!(id, ("body", r#"["9007199254740993"]"#.to_owned()));
    for media_type in ["text/plain", "application/json"] {
        let (field, text) = decoded_body(&format!("{media_type}; charset=latin1"), b"\"J\xf6rg\"");
        assert!(field == "body" && text.contains("Jörg"), "{text}");
    }
}

#[test]
fn an_attempt_has_its_share_of_the_time_of_its_call() {
    let time_ms = |attempt, attempts, now_ms| {
        let call = Dispatch {
            attempt,
            attempts: Some(attempts),
            deadline_ms: Some(600_000),
            ..dispatch()
        };
        time_of_attempt_ms(&call, now_ms) / 10_000 * 10_000
    };
    assert_eq!(time_ms(1, 1, 0), 600_000);
    assert_eq!(time_ms(1, 2, 0), 300_000);
    assert_eq!(time_ms(2, 2, 300_000), 300_000);
    // Neither of these calls has a `timeout`; the second has `otherwise`.
    for deadline_ms in [None, Some(86_400_000)] {
        let call = Dispatch {
            deadline_ms,
            ..dispatch()
        };
        assert_eq!(time_of_attempt_ms(&call, 0), 0);
    }
}

#[test]
fn an_object_is_encoded_as_the_form_that_the_content_type_names() {
    let with = |content_type: &str, body: &str| {
        request_from(&format!(
            r#"{{ "method": "POST", "url": "http://a", "headers": {{ "Content-Type": "{content_type}" }}, "body": {body} }}"#
        ))
    };
    let encoded = "application/x-www-form-urlencoded; charset=utf-8";
    let nested = r#"{ "to": "a b&ü", "items": [{ "n": 1.5 }], "on": true, "unset": null }"#;
    assert_eq!(
        with(encoded, nested).unwrap().body,
        "to=a+b%26%C3%BC&items%5B0%5D%5Bn%5D=1.5&on=true&unset="
    );
    assert_eq!(with(encoded, r#""a=1&a=2""#).unwrap().body, "a=1&a=2");
    assert_eq!(with(encoded, "[1]").unwrap_err().code, BAD_REQUEST);
    let multipart = with("multipart/form-data", r#"{ "a": 1 }"#).unwrap();
    let (_, boundary) = header(&multipart, "content-type")
        .unwrap()
        .split_once('=')
        .unwrap();
    assert_eq!(
        multipart.body,
        format!(
            "--{boundary}\r\nContent-Disposition: form-data; name=\"a\"\r\n\r\n1\r\n--{boundary}--\r\n"
        )
    );
}

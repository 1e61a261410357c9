//! A blocking JSON client for one node. Only connection failures are errors; every HTTP status is a response.
//!
//! Like the SDKs, it gives messages and starts an idempotency key, repeats a request while the cluster is unavailable, and
//! follows the redirect of an unsecured node. The methods that start with `try_` only do the last.

use std::io::{BufRead, BufReader};
use std::time::Duration;

use serde_json::Value;

use super::retry;
use crate::wait::{TIMEOUT, try_until};

/// The default request timeout. It is longer than the node's deadlines, so tests see the node's own timeout error.
pub const CALL_DEADLINE: Duration = Duration::from_secs(70);

/// A client of one node.
#[derive(Clone, Debug)]
pub struct HttpClient {
    agent: ureq::Agent,
    url: String,
}

/// An HTTP response.
#[derive(Clone, Debug)]
pub struct Response {
    /// The HTTP status.
    pub status: u16,
    /// The media type, without parameters.
    pub media_type: String,
    /// All headers as name and value, with names in lower case.
    pub headers: Vec<(String, String)>,
    /// The raw body.
    pub text: String,
    /// The body as JSON, or null if it is not JSON.
    pub body: Value,
}

/// A server-sent event.
#[derive(Clone, Debug, PartialEq)]
pub struct Event {
    /// The id to pass as `Last-Event-ID` to resume after this event.
    pub id: String,
    /// The data as JSON.
    pub data: Value,
}

impl HttpClient {
    /// Creates a client of the node at `url`.
    #[must_use]
    pub fn new(url: &str) -> Self {
        Self::with_deadline(url, CALL_DEADLINE)
    }

    /// Creates a client whose requests time out after `deadline`.
    #[must_use]
    pub fn with_deadline(url: &str, deadline: Duration) -> Self {
        let config = ureq::Agent::config_builder()
            .http_status_as_error(false)
            .max_redirects(0)
            .timeout_connect(Some(Duration::from_secs(2).min(deadline)))
            .timeout_global(Some(deadline))
            .build();
        Self {
            agent: config.into(),
            url: url.to_owned(),
        }
    }

    /// Sends a `GET`. Panics if there is no response.
    pub fn get(&self, path: &str) -> Response {
        self.call_with("GET", path, &[], "")
    }

    /// Sends a `GET`.
    ///
    /// # Errors
    /// If there is no response.
    pub fn try_get(&self, path: &str) -> Result<Response, ureq::Error> {
        self.attempt("GET", path, &[], "")
    }

    /// Sends a `POST` with a JSON body. Panics if there is no response.
    pub fn post(&self, path: &str, body: &Value) -> Response {
        self.post_with(path, &[], &body.to_string())
    }

    /// Sends a `POST` with headers and a raw body. Panics if there is no response.
    pub fn post_with(&self, path: &str, headers: &[(&str, &str)], body: &str) -> Response {
        self.call_with("POST", path, headers, body)
    }

    /// Sends a `POST` with headers and a raw body.
    ///
    /// # Errors
    /// If there is no response.
    pub fn try_post(
        &self,
        path: &str,
        headers: &[(&str, &str)],
        body: &str,
    ) -> Result<Response, ureq::Error> {
        self.attempt("POST", path, headers, body)
    }

    /// Sends a request with any method. Only `POST` includes `body`. Panics if there is no response.
    pub fn call_with(
        &self,
        method: &str,
        path: &str,
        headers: &[(&str, &str)],
        body: &str,
    ) -> Response {
        let method = method.to_ascii_uppercase();
        let accepts_key = retry::accepts_key(&method, path);
        let key = retry::new_key();
        let mut headers = headers.to_vec();
        if accepts_key && !has_header(&headers, "Idempotency-Key") {
            headers.push(("Idempotency-Key", &key));
        }
        let is_idempotent = accepts_key || method == "GET";
        let mut last = None;
        try_until(TIMEOUT, || {
            let response = self
                .attempt(&method, path, &headers, body)
                .unwrap_or_else(|error| panic!("{method} {}{path}: {error}", self.url));
            let code = response.body["code"].as_str().unwrap_or_default();
            let is_final = response.status != 503 || !retry::is_retryable(code, is_idempotent);
            last = Some(response);
            is_final.then_some(())
        });
        last.expect("there is at least one attempt")
    }

    fn attempt(
        &self,
        method: &str,
        path: &str,
        headers: &[(&str, &str)],
        body: &str,
    ) -> Result<Response, ureq::Error> {
        let response = self.send(method, &format!("{}{path}", self.url), headers, body)?;
        let url = match response.headers.iter().find(|(name, _)| name == "location") {
            Some((_, path)) if path.starts_with('/') => format!("{}{path}", self.url),
            Some((_, url)) => url.clone(),
            None => return Ok(response),
        };
        if response.status == 307 {
            return self.send(method, &url, headers, body);
        }
        Ok(response)
    }

    fn send(
        &self,
        method: &str,
        url: &str,
        headers: &[(&str, &str)],
        body: &str,
    ) -> Result<Response, ureq::Error> {
        let mut request = ureq::http::Request::builder().method(method).uri(url);
        for (name, value) in headers {
            request = request.header(*name, *value);
        }
        if method != "POST" {
            return read(self.agent.run(request.body(())?)?);
        }
        if !has_header(headers, "Content-Type") {
            request = request.header("Content-Type", "application/json");
        }
        read(self.agent.run(request.body(body)?)?)
    }

    /// Sends a `DELETE`. Panics if there is no response.
    pub fn delete(&self, path: &str) -> Response {
        self.call_with("DELETE", path, &[], "")
    }

    /// Reads `count` events of a stream, starting after `last_event_id`. Panics if the client's deadline expires first.
    pub fn follow(&self, path: &str, last_event_id: Option<&str>, count: usize) -> Vec<Event> {
        let mut request = self.agent.get(format!("{}{path}", self.url));
        request = request.header("Accept", "text/event-stream");
        if let Some(id) = last_event_id {
            request = request.header("Last-Event-ID", id);
        }
        let mut response = request.config().max_redirects(1).build().call().unwrap();
        assert_eq!(response.status(), 200, "{path} as a stream");
        let lines = BufReader::new(response.body_mut().as_reader()).lines();
        let (mut events, mut id, mut data) = (Vec::new(), String::new(), String::new());
        for line in lines {
            let line = line.unwrap_or_else(|error| panic!("{path}: {error}, after {events:?}"));
            if let Some(value) = line.strip_prefix("id:") {
                value.trim().clone_into(&mut id);
            } else if let Some(value) = line.strip_prefix("data:") {
                data.push_str(value.trim());
            } else if line.is_empty() && !data.is_empty() {
                events.push(Event {
                    id: id.clone(),
                    data: serde_json::from_str(&data).unwrap(),
                });
                data.clear();
            }
            if events.len() == count {
                break;
            }
        }
        assert_eq!(events.len(), count, "{path} ended early: {events:?}");
        events
    }
}

impl Response {
    /// Asserts the status, showing the body on failure.
    pub fn expect(self, status: u16) -> Self {
        assert_eq!(
            self.status, status,
            "unexpected status; body: {}",
            self.text
        );
        self
    }

    /// Asserts that this is an RFC 9457 problem with the given status and code, and with a title and a detail.
    pub fn expect_problem(self, status: u16, code: &str) -> Self {
        let response = self.expect(status);
        assert_eq!(
            response.media_type, "application/problem+json",
            "{}",
            response.text
        );
        assert_eq!(response.body["code"], code, "{}", response.text);
        assert_eq!(response.body["status"], status, "{}", response.text);
        for field in ["type", "title", "detail"] {
            assert!(
                response.body[field]
                    .as_str()
                    .is_some_and(|text| !text.is_empty()),
                "{}",
                response.text
            );
        }
        response
    }

    /// Returns a string field of the body. Panics if there is none.
    pub fn text_of(&self, field: &str) -> String {
        let text = self.body[field].as_str();
        text.unwrap_or_else(|| panic!("no string `{field}` in {}", self.text))
            .to_owned()
    }
}

fn has_header(headers: &[(&str, &str)], wanted: &str) -> bool {
    headers
        .iter()
        .any(|(name, _)| name.eq_ignore_ascii_case(wanted))
}

fn read(mut response: ureq::http::Response<ureq::Body>) -> Result<Response, ureq::Error> {
    let headers: Vec<(String, String)> = response
        .headers()
        .iter()
        .map(|(name, value)| {
            (
                name.as_str().to_owned(),
                value.to_str().unwrap_or("").to_owned(),
            )
        })
        .collect();
    let media_type = headers.iter().find(|(name, _)| name == "content-type");
    let media_type = media_type
        .and_then(|(_, value)| value.split(';').next())
        .unwrap_or("");
    let media_type = media_type.trim().to_owned();
    let text = response
        .body_mut()
        .with_config()
        .limit(64 << 20)
        .read_to_string()?;
    let body = serde_json::from_str(&text).unwrap_or(Value::Null);
    Ok(Response {
        status: response.status().as_u16(),
        media_type,
        headers,
        text,
        body,
    })
}

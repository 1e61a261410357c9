//! Redacts secrets that a response echoes, so that they never enter state, history or logs.

use bytes::Bytes;
use cluster_raft::ports::http::{HttpError, HttpResponse};

const REDACTED: &str = "[secret]";

/// The secrets of one request, in each form in which they were sent.
#[derive(Default)]
pub(super) struct Redactor {
    secrets: Vec<String>,
    /// The end of the body so far, if it may be the start of a secret.
    held: Vec<u8>,
}

impl Redactor {
    pub(super) fn add(&mut self, secret: &str) {
        if !secret.is_empty() {
            self.secrets.push(secret.to_owned());
        }
    }

    fn text(&self, text: &mut String) {
        for secret in &self.secrets {
            *text = text.replace(secret, REDACTED);
        }
    }

    pub(super) fn response(&self, mut response: HttpResponse) -> HttpResponse {
        self.text(&mut response.url);
        for (_, value) in &mut response.headers {
            self.text(value);
        }
        response.body = self.body(response.body);
        response
    }

    /// Redacts the errors that can quote a URL.
    pub(super) fn error(&self, mut error: HttpError) -> HttpError {
        if let HttpError::Request(text)
        | HttpError::Redirect(text)
        | HttpError::Unreachable(text)
        | HttpError::Connection(text) = &mut error
        {
            self.text(text);
        }
        error
    }

    fn body(&self, body: Bytes) -> Bytes {
        (self.secrets.iter()).fold(body, |body, secret| replace(&body, secret.as_bytes()))
    }

    /// Redacts the next part of a body. It keeps back an end that the following part could complete to a secret.
    pub(super) fn part(&mut self, part: Bytes) -> Bytes {
        let joined = if self.held.is_empty() {
            part
        } else {
            [&std::mem::take(&mut self.held), &part[..]].concat().into()
        };
        let mut redacted = self.body(joined);
        let overlap = |secret: &String| {
            (1..secret.len()).rfind(|length| redacted.ends_with(&secret.as_bytes()[..*length]))
        };
        let held = self.secrets.iter().filter_map(overlap).max().unwrap_or(0);
        self.held = redacted.split_off(redacted.len() - held).into();
        redacted
    }

    /// Returns what `part` has kept back, at the end of the body.
    pub(super) fn rest(&mut self) -> Bytes {
        std::mem::take(&mut self.held).into()
    }
}

fn replace(body: &Bytes, secret: &[u8]) -> Bytes {
    let mut found = memchr::memmem::find_iter(body, secret).peekable();
    if found.peek().is_none() {
        return body.clone();
    }
    let mut kept = Vec::with_capacity(body.len());
    let mut from = 0;
    for at in found {
        kept.extend_from_slice(&body[from..at]);
        kept.extend_from_slice(REDACTED.as_bytes());
        from = at + secret.len();
    }
    kept.extend_from_slice(&body[from..]);
    Bytes::from(kept)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_secret_is_redacted_wherever_the_body_is_split() {
        let body = "a sk-sk-1 b sk-sk-sk-1sk-sk-1 sk-s";
        for size in 1..=body.len() {
            let mut redactor = Redactor::default();
            redactor.add("sk-sk-1");
            let parts = body.as_bytes().chunks(size);
            let mut all: Vec<u8> = parts
                .flat_map(|part| redactor.part(Bytes::copy_from_slice(part)))
                .collect();
            all.extend(redactor.rest());
            assert_eq!(all, b"a [secret] b sk-[secret][secret] sk-s", "{size}");
        }
    }
}

//! Puts the values of secrets into a request, in place of their placeholders.
//!
//! Only authentication headers and the places that a secret's rule names are replaced. A placeholder in other text is
//! sent as it is, because a customer or a model may have supplied that text.

use std::collections::BTreeMap;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use cluster_raft::ports::http::{HttpError, HttpRequest};
use hyper::header::{HeaderName, HeaderValue};
use serde_json::value::RawValue;
use url::{Url, form_urlencoded};
use vm::placeholder::{self, MARKER};

use super::credential_names::names_credential;
use super::policy::{EgressPolicy, Secret};
use super::redirect::{self, Hop};
use crate::redaction::Redactor;

/// Each level parses its text again.
const JSON_DEPTH_MAX: usize = 5;

fn has_marker(bytes: &[u8]) -> bool {
    memchr::memmem::find(bytes, MARKER.as_bytes()).is_some()
}

/// The secrets of one request.
pub(super) struct Substitution<'r> {
    pub(super) egress: &'r EgressPolicy,
    pub(super) request: &'r HttpRequest,
    pub(super) redactor: &'r mut Redactor,
}

impl Substitution<'_> {
    pub(super) fn apply(&mut self, url: &mut Url, hop: &mut Hop) -> Result<(), HttpError> {
        for (name, value) in &mut hop.headers {
            self.header(url, name.as_str(), value)?;
        }
        for header in &self.request.secrets {
            let secret = self.secret(url, &header.secret)?;
            let value = sensitive(&format!("{}{}", header.prefix, secret.text));
            let value =
                value.ok_or_else(|| secret.refused(url, "its value is not valid in a header"))?;
            let name: HeaderName = redirect::header_name(&header.name)?;
            hop.headers.push((name, value));
        }
        if has_marker(&hop.body) {
            self.body(url, hop)?;
        }
        if has_marker(url.as_str().as_bytes()) {
            self.url(url)?;
        }
        Ok(())
    }

    fn secret(&mut self, url: &Url, name: &str) -> Result<Secret, HttpError> {
        let secret = self.egress.secret(&self.request.namespace, name)?;
        secret.check_host(url)?;
        self.redactor.add(&secret.text, None);
        Ok(secret)
    }

    /// Returns whether a placeholder in the URL or the body stands for its secret.
    fn is_own(&self, placeholder: &str) -> bool {
        let listed = self.request.placeholders.as_ref();
        listed.is_none_or(|all| all.iter().any(|own| own.contains(placeholder)))
    }

    /// Replaces each placeholder in a text, if `check` accepts its secret. Returns `None` if there is none. The
    /// runtime has already checked the placeholders in headers.
    fn replace(
        &mut self,
        url: &Url,
        (text, is_header): (&str, bool),
        check: impl Fn(&Secret) -> Result<(), HttpError>,
    ) -> Result<Option<String>, HttpError> {
        let (mut replaced, mut rest) = (String::new(), text);
        while let Some((range, name)) = placeholder::find(rest) {
            if is_header || self.is_own(&rest[range.clone()]) {
                let secret = self.secret(url, name)?;
                check(&secret)?;
                replaced.extend([&rest[..range.start], &secret.text]);
            } else {
                replaced.push_str(&rest[..range.end]);
            }
            rest = &rest[range.end..];
        }
        Ok((rest.len() < text.len()).then(|| replaced + rest))
    }

    fn header(&mut self, url: &Url, name: &str, value: &mut HeaderValue) -> Result<(), HttpError> {
        let text = String::from_utf8_lossy(value.as_bytes());
        let basic = text
            .split_once(' ')
            .filter(|(scheme, _)| scheme.eq_ignore_ascii_case("basic"));
        let basic =
            basic.and_then(|(_, encoded)| String::from_utf8(BASE64.decode(encoded).ok()?).ok());
        let check = |secret: &Secret| {
            secret.check_use(
                |rule| names_credential(name) || rule.headers.iter().any(|known| known == name),
                &format!("in the header `{name}`"),
                &format!("headers = [\"{name}\"]"),
            )
        };
        let text = basic.as_deref().unwrap_or(&text);
        let Some(mut replaced) = self.replace(url, (text, true), check)? else {
            return Ok(());
        };
        if basic.is_some() {
            let encoded = BASE64.encode(replaced);
            self.redactor.add(&encoded, None);
            replaced = format!("Basic {encoded}");
        }
        let invalid = || {
            HttpError::Request(format!(
                "the value of a secret is not valid in the header `{name}`"
            ))
        };
        *value = sensitive(&replaced).ok_or_else(invalid)?;
        Ok(())
    }

    /// Returns the secret that replaces the value of a field, if that is exactly a placeholder.
    fn field(&mut self, url: &Url, name: &str, value: &str) -> Result<Option<Secret>, HttpError> {
        let Some((_, secret)) = placeholder::find(value)
            .filter(|(range, _)| range.len() == value.len() && self.is_own(value))
        else {
            return Ok(None);
        };
        let is_named =
            |rule: &crate::access::SecretRule| rule.fields.iter().any(|known| known == name);
        let rule = self
            .egress
            .secret(&self.request.namespace, secret)
            .ok()
            .and_then(|it| it.rule);
        if !names_credential(name) && !rule.as_ref().is_some_and(is_named) {
            return Ok(None);
        }
        let secret = self.secret(url, secret)?;
        secret.check_use(
            is_named,
            &format!("in the field `{name}`"),
            &format!("fields = [\"{name}\"]"),
        )?;
        Ok(Some(secret))
    }

    /// Returns the replacements in a form or a query.
    fn form(&mut self, url: &Url, form: &[u8]) -> Result<Vec<Edit>, HttpError> {
        let mut edits = Vec::new();
        for pair in form.split(|byte| *byte == b'&') {
            // An escaped marker does not count, because the runtime could not have seen it.
            if let Some(old) = pair.splitn(2, |byte| *byte == b'=').nth(1)
                && has_marker(old)
                && let Some((name, value)) = form_urlencoded::parse(pair).next()
                && let Some(secret) = self.field(url, &name, &value)?
            {
                let new = form_urlencoded::byte_serialize(secret.text.as_bytes()).collect();
                edits.push(Edit::of(form, old, new, secret));
            }
        }
        Ok(edits)
    }

    /// Returns the replacements in the fields of a multipart form. Files stay as they are.
    fn multipart(
        &mut self,
        url: &Url,
        body: &[u8],
        boundary: &str,
    ) -> Result<Vec<Edit>, HttpError> {
        let delimiter = format!("\r\n--{boundary}");
        let (mut edits, mut start) = (Vec::new(), 0);
        for end in memchr::memmem::find_iter(body, &delimiter) {
            let part = std::str::from_utf8(&body[start..end]).unwrap_or_default();
            if let Some((head, value)) = part.split_once("\r\n\r\n")
                && !head.contains("filename=")
                && let Some(name) = head
                    .split(" name=\"")
                    .nth(1)
                    .and_then(|it| it.split('"').next())
                && let Some(secret) = self.field(url, name, value)?
            {
                edits.push(Edit::of(
                    body,
                    value.as_bytes(),
                    secret.text.clone(),
                    secret,
                ));
            }
            start = end + delimiter.len();
        }
        Ok(edits)
    }

    /// Returns the replacements among the properties of `object`, which is the JSON `body` or is nested in it at
    /// `path`. Arrays hold data rather than credentials, so they are not searched.
    fn json(
        &mut self,
        url: &Url,
        body: &[u8],
        (object, path): (&[u8], &[&str]),
    ) -> Result<Vec<Edit>, HttpError> {
        let mut edits = Vec::new();
        for (name, old) in
            serde_json::from_slice::<BTreeMap<String, &RawValue>>(object).unwrap_or_default()
        {
            let (old, path) = (old.get().as_bytes(), [path, &[&name]].concat());
            if !has_marker(old) {
                continue;
            }
            if let Ok(value) = serde_json::from_slice::<String>(old) {
                if let Some(secret) = self.field(url, &path.join("."), &value)? {
                    let new = serde_json::Value::from(secret.text.as_str()).to_string();
                    edits.push(Edit::of(body, old, new, secret));
                }
            } else if path.len() < JSON_DEPTH_MAX {
                edits.extend(self.json(url, body, (old, &path))?);
            }
        }
        Ok(edits)
    }

    fn url(&mut self, url: &mut Url) -> Result<(), HttpError> {
        let check = |secret: &Secret| {
            secret.check_use(|rule| rule.path, "in the path of a URL", "path = true")
        };
        if let Some(path) = self.replace(url, (url.path(), false), check)? {
            url.set_path(&path);
        }
        let query = url.query().unwrap_or_default().as_bytes().to_vec();
        let edits = self.form(url, &query)?;
        for Edit { secret, range, .. } in &edits {
            // The link to a next page repeats the query, and works again with the program's placeholder.
            let placeholder = String::from_utf8_lossy(&query[range.clone()]).into_owned();
            self.redactor.add(&secret.text, Some(placeholder));
        }
        if !edits.is_empty() {
            url.set_query(Some(&String::from_utf8_lossy(&Edit::apply(edits, query))));
        }
        Ok(())
    }

    fn body(&mut self, url: &Url, hop: &mut Hop) -> Result<(), HttpError> {
        let content_type = hop.headers.iter().find(|(name, _)| name == "content-type");
        let content_type = content_type
            .and_then(|(_, value)| value.to_str().ok())
            .unwrap_or_default();
        let edits = if content_type.starts_with("application/x-www-form-urlencoded") {
            self.form(url, &hop.body)?
        } else if let Ok(boundary) = multer::parse_boundary(content_type) {
            self.multipart(url, &hop.body, &boundary)?
        } else {
            self.json(url, &hop.body, (&hop.body, &[]))?
        };
        if let Some(first) = edits.first() {
            hop.secret_in_body = Some(first.secret.name.clone());
            hop.body = Edit::apply(edits, hop.body.to_vec()).into();
        }
        Ok(())
    }
}

/// The replacement of one value. All other bytes stay, because numbers may not survive parsing.
struct Edit {
    range: std::ops::Range<usize>,
    new: String,
    secret: Secret,
}

impl Edit {
    /// `old` must be a part of `whole`.
    fn of(whole: &[u8], old: &[u8], new: String, secret: Secret) -> Edit {
        let start = old.as_ptr().addr() - whole.as_ptr().addr();
        let range = start..start + old.len();
        Edit { range, new, secret }
    }

    fn apply(mut edits: Vec<Edit>, mut bytes: Vec<u8>) -> Vec<u8> {
        edits.sort_by_key(|edit| edit.range.start);
        for edit in edits.into_iter().rev() {
            bytes.splice(edit.range, edit.new.into_bytes());
        }
        bytes
    }
}

fn sensitive(text: &str) -> Option<HeaderValue> {
    let mut value = HeaderValue::from_str(text).ok()?;
    value.set_sensitive(true);
    Some(value)
}

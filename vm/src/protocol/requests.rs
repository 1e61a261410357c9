//! The hashes from which the idempotency keys of service requests derive. Keys are stored, so they never change.

use super::StepKey;
use js::data::{Address, Data};

/// The fields that identify an `Http` request. Headers and `tag` are excluded because they may contain a timestamp.
pub(crate) const HTTP_FIELDS: [&str; 4] = ["method", "url", "body", "base64"];

/// Returns the parts of a request that its idempotency key depends on, as bytes.
pub(crate) fn request_of(service: &str, message: &Data) -> Vec<u8> {
    let message = &message.to_plain();
    if service != "Http" {
        return message.encode();
    }
    let mut bytes = Vec::new();
    for name in HTTP_FIELDS {
        if let Some(value) = message.property(name) {
            bytes.extend_from_slice(name.as_bytes());
            bytes = value.encode_after(bytes);
        }
    }
    bytes
}

/// Returns the idempotency key for an explicit `key` option. It is the same in all runs of an instance, and unique to
/// that instance.
pub(crate) fn explicit_key(worker: &Address, key: &str) -> StepKey {
    let worker = worker.to_string();
    StepKey(step_hash(b"own", &[worker.as_bytes(), key.as_bytes()]))
}

/// Returns the key that a step has named. Services remember these keys, so this function must never change.
pub(crate) fn recorded_key(salt: Option<super::KeySalt>, name: &str) -> StepKey {
    StepKey(match salt {
        Some(salt) => step_hash(b"recorded", &[name.as_bytes(), &salt.0]),
        None => step_hash(b"recorded", &[name.as_bytes()]),
    })
}

pub(crate) fn step_hash(domain: &[u8], parts: &[&[u8]]) -> [u8; 16] {
    let mut hasher = blake3::Hasher::new_derive_key("troupe steps 1");
    for part in [domain].iter().chain(parts) {
        hasher.update(&(part.len() as u64).to_le_bytes());
        hasher.update(part);
    }
    let mut short = [0; 16];
    short.copy_from_slice(&hasher.finalize().as_bytes()[..16]);
    short
}

/// Returns whether a message is an HTTP request that has no effect to undo.
pub(crate) fn is_read(target: &str, message: &Data) -> bool {
    let method = message.property("method").and_then(Data::as_text);
    target == "Http" && method.is_some_and(|method| *method == *"GET" || *method == *"HEAD")
}

/// Names the receiver of a message. For `Http`, that is the host of its URL.
pub(crate) fn target_of(to: &Address, message: &Data) -> String {
    let url = message.property("url").filter(|_| to.name == "Http");
    let url = url.and_then(Data::as_text).map(ToString::to_string);
    let authority = url
        .as_ref()
        .and_then(|url| url.split(['/', '?', '#']).nth(2));
    match authority.and_then(|authority| authority.rsplit('@').next()) {
        Some(host) => format!("Http ({host})"),
        None => to.to_string(),
    }
}

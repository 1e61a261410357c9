//! Parses the fields of a request to a built-in service. Unknown fields are rejected by name, so that typos are
//! noticed.

use vm::Data;

use super::ServiceFault;
use crate::ports::http::SecretHeader;

/// The plain headers, and the headers whose values are secrets of the node.
type Headers = (Vec<(String, String)>, Vec<SecretHeader>);

pub(super) struct Fields<'d> {
    service: &'static str,
    body: &'d Data,
}

impl<'d> Fields<'d> {
    /// Checks that `body` is an object with only `known` fields, `type` and `tag`.
    pub(super) fn read(
        service: &'static str,
        body: &'d Data,
        known: &[&str],
    ) -> Result<Self, ServiceFault> {
        let Data::Object(object) = body else {
            return Err(ServiceFault::request(format!(
                "a message to {service} must be an object with the fields {}",
                known.join(", ")
            )));
        };
        for key in object.properties().keys() {
            let key = key.to_string_lossy();
            if !known.contains(&key.as_str()) && key != "type" && key != "tag" {
                return Err(ServiceFault::request(format!(
                    "{service} has no field `{key}`; the valid fields are {}",
                    known.join(", ")
                )));
            }
        }
        Ok(Self { service, body })
    }

    pub(super) fn get(&self, name: &str) -> Option<&'d Data> {
        let value = self.body.property(name)?;
        (!value.is_nullish()).then_some(value)
    }

    pub(super) fn text(&self, name: &str) -> Result<Option<String>, ServiceFault> {
        match self.get(name) {
            None => Ok(None),
            Some(Data::Text(text)) => Ok(Some(text.to_string_lossy())),
            Some(_) => Err(self.invalid(name, "a string")),
        }
    }

    pub(super) fn required(&self, name: &str) -> Result<String, ServiceFault> {
        let missing =
            || ServiceFault::request(format!("a message to {} requires `{name}`", self.service));
        self.text(name)?.ok_or_else(missing)
    }

    pub(super) fn number(&self, name: &str) -> Result<Option<f64>, ServiceFault> {
        match self.get(name) {
            None => Ok(None),
            Some(Data::Number(number)) => Ok(Some(*number)),
            Some(_) => Err(self.invalid(name, "a number")),
        }
    }

    /// Returns the headers with their original names. Numbers and booleans become strings, and `{ secret, prefix? }`
    /// values are returned separately.
    pub(super) fn headers(&self) -> Result<Headers, ServiceFault> {
        let object = match self.get("headers") {
            None => return Ok(Default::default()),
            Some(Data::Object(object)) => object,
            Some(_) => return Err(self.invalid("headers", "an object")),
        };
        let mut headers = Vec::new();
        let mut secrets = Vec::new();
        for (name, value) in object.properties().iter() {
            let value = match value {
                Data::Text(text) => text.to_string_lossy(),
                Data::Number(_) | Data::Boolean(_) => value.to_json(),
                value => {
                    let secret = secret(&name.to_string_lossy(), value);
                    secrets.push(secret.ok_or_else(|| {
                        self.invalid("headers", "an object of strings, or of `{ secret: NAME }`")
                    })?);
                    continue;
                }
            };
            headers.push((name.to_string_lossy(), value));
        }
        Ok((headers, secrets))
    }

    /// Returns the error for a field of the wrong type.
    pub(super) fn invalid(&self, name: &str, expected: &str) -> ServiceFault {
        ServiceFault::request(format!(
            "`{name}` of a message to {} must be {expected}",
            self.service
        ))
    }
}

/// Parses a value such as `{ secret: "stripe", prefix: "Bearer " }`.
fn secret(name: &str, value: &Data) -> Option<SecretHeader> {
    let Data::Object(object) = value else {
        return None;
    };
    let text = |field: &str| match value.property(field) {
        Some(Data::Text(text)) => Some(text.to_string_lossy()),
        _ => None,
    };
    let (secret, prefix) = (text("secret")?, text("prefix"));
    let known = 1 + usize::from(prefix.is_some());
    (object.properties().len() == known).then(|| SecretHeader {
        name: name.to_ascii_lowercase(),
        prefix: prefix.unwrap_or_default(),
        secret,
    })
}

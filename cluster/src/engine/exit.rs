//! Builds the values that report the end of a run to its parent or callers.
//!
//! A watching parent receives the message `{ type: "exit", child, status, result?, error? }`. A parent that called the
//! child receives a reply.

use transport::Address;
use vm::Data;
use vm::data::{ErrorKind, PropertyTable};
use vm::text::Text;

use super::Thrown;
use crate::codes;
use crate::limits::{BODY_BYTES_MAX, FAILURE_TEXT_BYTES_MAX};
use crate::message::Body;
use crate::record::{Failure, InstanceStatus};
use crate::wording::Wording;

/// The maximum JSON size of a stored failure value. It fits into a history step beside the input and the error message.
const VALUE_BYTES_MAX: usize = FAILURE_TEXT_BYTES_MAX / 2;

/// Builds the `exit` message for a watching parent.
pub(crate) fn notice(
    child: &Address,
    status: InstanceStatus,
    result: Option<&Body>,
    error: Option<Data>,
) -> Body {
    let mut properties: PropertyTable<Data> = PropertyTable::default();
    let mut put = |key: &str, value: Data| {
        properties.insert(Text::from(key), value);
    };
    put("type", Data::text("exit"));
    let address = vm::Address {
        name: child.name().to_owned(),
        key: child.key().map(str::to_owned),
    };
    put("child", Data::Address(std::sync::Arc::new(address)));
    put("status", Data::text(status.as_str()));
    if let Some(result) = result.and_then(|result| result.data().ok()) {
        put("result", result);
    }
    if let Some(error) = error {
        put("error", error);
    }
    let without_result = properties.clone();
    let data = Data::object(properties).unwrap_or_else(|_| {
        // A result at the maximum nesting depth cannot be wrapped in an object.
        let mut flat = without_result;
        flat.remove(&Text::from("result"));
        Data::object(flat).expect("an object of strings is flat")
    });
    Body::from_data(data)
}

/// Builds the reply for a child that completed. As in any call, a missing value becomes `null`.
pub(crate) fn reply(result: Option<&Body>) -> Body {
    let is_value = |result: &&Body| !matches!(result.data(), Ok(Data::Undefined));
    let null = || Body::from_data(Data::Null);
    result.filter(is_value).cloned().unwrap_or_else(null)
}

/// Builds the reply for a child that did not complete: an error value, which a result can never be.
pub(crate) fn failure_reply(child: &Address, error: Option<&Thrown>) -> Body {
    let ended = || Failure::new(codes::KILLED, format!("{child} was killed")).into();
    let thrown = error.cloned().unwrap_or_else(ended);
    let mut properties: PropertyTable<Data> = PropertyTable::default();
    for (name, text) in [
        ("code", &thrown.failure.code),
        ("message", &thrown.failure.message),
    ] {
        properties.insert(name.into(), Data::text(text.as_str()));
    }
    error_with(properties, thrown.value)
}

/// Builds an error value that includes the failure's value, if that can be sent.
fn error_with(mut properties: PropertyTable<Data>, value: Option<Data>) -> Body {
    if let Some(value) = value.filter(is_sendable) {
        properties.insert("value".into(), value);
    }
    let error = Data::error(ErrorKind::Error, properties);
    Body::from_data(error.expect("a sendable value fits into an error"))
}

/// Builds the error for a call that its worker will never answer. It is retryable, because the worker may be fixed,
/// unless the worker has rejected the request itself.
pub(crate) fn no_reply(by: &Address, thrown: &Thrown, wording: &dyn Wording) -> Body {
    let Failure { code, message, .. } = &thrown.failure;
    let mut properties: PropertyTable<Data> = PropertyTable::default();
    properties.insert("code".into(), Data::text(vm::NO_REPLY));
    properties.insert(
        "message".into(),
        Data::text(wording.no_reply(by, code, message)),
    );
    let is_refusal = code == codes::UNACCEPTED;
    properties.insert("passing".into(), Data::Boolean(!is_refusal));
    // A value tells the caller that the request has had no effect.
    let refusal = is_refusal.then(|| error(thrown, false));
    error_with(properties, refusal.or_else(|| thrown.value.clone()))
}

/// Returns the error that a watching parent receives: the value passed to `fail` if it can be sent, otherwise `{ code,
/// message }`.
pub(crate) fn error(thrown: &Thrown, with_value: bool) -> Data {
    let value = thrown.value.clone().filter(|_| with_value);
    value.filter(is_sendable).unwrap_or_else(|| {
        let fields = [
            ("code", Data::text(thrown.failure.code.as_str())),
            ("message", Data::text(thrown.failure.message.as_str())),
        ];
        Data::object_from(fields).expect("an object of strings is flat")
    })
}

/// Adds the thrown value to the stored failure, so that clients can read it.
pub(super) fn store_value(thrown: &mut Thrown) {
    let is_value =
        |value: &&Data| !matches!(value, Data::Undefined | Data::Error(_)) && !value.is_omitted();
    let Some(value) = thrown.value.as_ref().filter(is_value) else {
        return;
    };
    let fits = value.shape().byte_count as usize <= 4 * VALUE_BYTES_MAX;
    let json = fits.then(|| value.to_json());
    match json.filter(|json| json.len() <= VALUE_BYTES_MAX) {
        Some(json) => thrown.failure.value = Some(json.into()),
        None => {
            let kib = VALUE_BYTES_MAX / 1024;
            thrown.failure.message +=
                &format!(" (the error value exceeds {kib} KiB and was not stored)");
        }
    }
}

fn is_sendable(value: &Data) -> bool {
    let shape = value.shape();
    let is_nothing = matches!(value, Data::Undefined | Data::Error(_));
    let fits = shape.byte_count as usize <= BODY_BYTES_MAX / 2;
    let is_portable = !shape.has_function && !shape.has_symbolic;
    // The value is wrapped in an object, which adds one level of nesting.
    let can_nest = Data::object_from([("error", value.clone())]).is_ok();
    !is_nothing && fits && is_portable && can_nest
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::record::Failure;

    fn error_json(value: Option<Data>, with_value: bool) -> String {
        let failure = Failure::new("E0305", "no luck");
        error(&Thrown { failure, value }, with_value).to_json()
    }

    #[test]
    fn a_value_that_is_too_large_to_store_is_mentioned() {
        let mut thrown = Thrown::from(Failure::new("E0305", "no luck"));
        thrown.value = Some(Data::text("x".repeat(VALUE_BYTES_MAX)));
        store_value(&mut thrown);
        assert_eq!(thrown.failure.value, None);
        assert!(thrown.failure.message.contains("exceeds 512 KiB"));
    }

    #[test]
    fn a_watcher_receives_the_value_of_a_failure() {
        let shown = r#"{"code":"E0305","message":"no luck"}"#;
        let deep = (1..vm::data::DEPTH_MAX).fold(Data::Null, |inner, _| {
            Data::array(vec![inner]).unwrap_or_default()
        });
        let deepest = Data::array(vec![deep]).unwrap();
        assert_eq!(
            error_json(Some(Data::text("no luck")), true),
            r#""no luck""#
        );
        assert_eq!(error_json(Some(Data::text("no luck")), false), shown);
        for value in [None, Some(Data::Undefined), Some(deepest)] {
            assert_eq!(error_json(value, true), shown);
        }
    }
}

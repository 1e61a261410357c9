//! Implements `webhook: "notify.url"`, which inserts a callback URL at that path in the request body.
//!
//! The server posts the reply to that URL later. The immediate response counts as progress.

use cluster::dispatch::Dispatch;
use transport::{ShardId, hex};
use vm::Data;
use vm::data::PropertyTable;

use super::ServiceFault;

/// Returns whether a message specifies a webhook.
pub(super) fn is_wanted(message: &Data) -> bool {
    let webhook = message.property("webhook");
    webhook.is_some_and(|webhook| !webhook.is_nullish())
}

/// Returns the message with the callback URL inserted, or `None` if it specifies no webhook.
pub(super) fn with_callback_url(
    (public_url, shard): (&str, ShardId),
    call: &Dispatch,
    message: &Data,
) -> Result<Option<Data>, ServiceFault> {
    check_interim(message)?;
    let path = match message.property("webhook") {
        None | Some(Data::Null | Data::Undefined) => return Ok(None),
        Some(Data::Text(path)) => path.to_string_lossy(),
        Some(_) => {
            let reason =
                "`webhook` must name a property of `body`, such as \"notify\" or \"links.notify\"";
            return Err(ServiceFault::request(reason));
        }
    };
    let (Some(token), Some(_)) = (call.token, call.call) else {
        let reason = "`webhook` waits for a reply, so it requires `call`, and all nodes must run a release that \
                    supports it";
        return Err(ServiceFault::request(reason));
    };
    let step = hex(&call.key.0);
    let url = format!("{public_url}/v1/answers/{}.{step}.{}", shard.0, hex(&token));
    let names: Vec<&str> = path.split('.').collect();
    let body = insert_at_path(message.property("body"), &names, &url)?;
    let with_callback_url = replaced(message, "body", Some(body));
    Ok(Some(replaced(&with_callback_url, "webhook", None)))
}

/// Validates `interim`, by which the gateway recognises the callbacks that do not end the call.
fn check_interim(message: &Data) -> Result<(), ServiceFault> {
    let is_scalar = |value: &Data| {
        matches!(
            value,
            Data::Text(_) | Data::Number(_) | Data::Boolean(_) | Data::Null
        )
    };
    let is_valid = |(_, listed): (_, &Data)| {
        listed
            .as_array()
            .unwrap_or(std::slice::from_ref(listed))
            .iter()
            .all(is_scalar)
    };
    match message.property("interim") {
        None | Some(Data::Null | Data::Undefined) => Ok(()),
        Some(_) if !is_wanted(message) => {
            Err(ServiceFault::request("`interim` requires `webhook`"))
        }
        Some(Data::Object(paths))
            if !paths.properties().is_empty() && paths.properties().iter().all(is_valid) =>
        {
            Ok(())
        }
        Some(_) => Err(ServiceFault::request(
            "`interim` must map paths in the callback's body to values, such as { status: [\"queued\", \"running\"] }",
        )),
    }
}

/// Returns `value` with `text` inserted at the path `names`.
fn insert_at_path(value: Option<&Data>, names: &[&str], text: &str) -> Result<Data, ServiceFault> {
    let Some((name, inner)) = names.split_first() else {
        return Ok(Data::text(text));
    };
    let value = value.filter(|value| !value.is_nullish());
    match value {
        None | Some(Data::Object(_)) => {
            let part = value.and_then(|value| value.property(name));
            let part = insert_at_path(part, inner, text)?;
            Ok(replaced(value.unwrap_or(&Data::Null), name, Some(part)))
        }
        Some(_) => Err(ServiceFault::request(
            "`webhook` requires `body` to be an object, because the callback URL is added as a property",
        )),
    }
}

/// Returns a copy of `object` with a property set or removed.
fn replaced(object: &Data, name: &str, value: Option<Data>) -> Data {
    let mut properties = match object {
        Data::Object(object) => object.properties().clone(),
        _ => PropertyTable::default(),
    };
    match value {
        Some(value) => {
            properties.insert(name.into(), value);
        }
        None => {
            properties.remove(&name.into());
        }
    }
    Data::object(properties).unwrap_or_default()
}

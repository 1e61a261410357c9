//! Implements `webhook: "notify.url"`, which inserts a callback URL at that path in the request body.
//!
//! The server posts the reply to that URL later. The immediate response counts as progress.

use cluster::dispatch::Dispatch;
use transport::{ShardId, hex};
use vm::Data;
use vm::data::PropertyTable;

use super::Fault;

/// Returns whether a message specifies a webhook.
pub(super) fn is_wanted(message: &Data) -> bool {
    let webhook = message.property("webhook");
    webhook.is_some_and(|webhook| !webhook.is_nullish())
}

/// Returns the message with the callback URL inserted, or `None` if it specifies no webhook.
pub(super) fn placed(
    (public_url, shard): (&str, ShardId),
    call: &Dispatch,
    message: &Data,
) -> Result<Option<Data>, Fault> {
    let path = match message.property("webhook") {
        None | Some(Data::Null | Data::Undefined) => return Ok(None),
        Some(Data::Text(path)) => path.to_string_lossy(),
        Some(_) => {
            let what =
                "`webhook` must name a property of `body`, such as \"notify\" or \"links.notify\"";
            return Err(Fault::request(what));
        }
    };
    let (Some(token), Some(_)) = (call.token, call.call) else {
        let what = "`webhook` waits for a reply, so it requires `call`, and all nodes must run a release that \
                    supports it";
        return Err(Fault::request(what));
    };
    let step = hex(&call.key.0);
    let url = format!("{public_url}/v1/answers/{}.{step}.{}", shard.0, hex(&token));
    let names: Vec<&str> = path.split('.').collect();
    let body = with(message.property("body"), &names, &url)?;
    let placed = replaced(message, "body", Some(body));
    Ok(Some(replaced(&placed, "webhook", None)))
}

/// Returns `value` with `text` inserted at the path `names`.
fn with(value: Option<&Data>, names: &[&str], text: &str) -> Result<Data, Fault> {
    let Some((name, inner)) = names.split_first() else {
        return Ok(Data::text(text));
    };
    let value = value.filter(|value| !value.is_nullish());
    match value {
        None | Some(Data::Object(_)) => {
            let part = value.and_then(|value| value.property(name));
            let part = with(part, inner, text)?;
            Ok(replaced(value.unwrap_or(&Data::Null), name, Some(part)))
        }
        Some(_) => Err(Fault::request(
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

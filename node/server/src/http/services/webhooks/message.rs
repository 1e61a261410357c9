//! Converts an authenticated delivery to the message that the worker receives, and finds its id and instance key.

use axum::http::HeaderMap;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use percent_encoding::percent_decode;
use vm::Data;

use super::signature::standard_headers;
use crate::access::webhooks::{IdSource, KeySource, Scheme, Webhook};
use crate::gateway::{GatewayError, property_at};
use crate::http::Context;
use crate::http::request::Body;

/// The prefix of the headers that hold the attributes of a CloudEvent in binary mode.
const CLOUD_EVENT: &str = "ce-";

/// A delivery, as it is sent to its worker.
pub struct WebhookMessage {
    /// The message.
    pub body: Data,
    /// The id by which redeliveries are recognised.
    pub id: Option<String>,
    /// The instance's key, unless the worker computes it.
    pub key: Option<String>,
}

/// Returns the message for a delivery, or `None` if the rule's `events` exclude it.
///
/// # Errors
/// If the delivery lacks a part that the rule needs.
pub fn webhook_message(
    (name, rule): (&str, &Webhook),
    headers: &HeaderMap,
    bytes: &[u8],
    parsed: Option<Data>,
) -> Result<Option<WebhookMessage>, GatewayError> {
    let field = |path: &str| scalar(property_at(parsed.as_ref()?, path)?);
    let missing = |setting: &str, part: String| {
        GatewayError::BadBody(format!(
            "the delivery has no {part}, which the webhook `{name}` needs for its `{setting}`"
        ))
    };
    let required = |setting: &str, path: &str| {
        field(path).ok_or_else(|| missing(setting, format!("string or number at `{path}`")))
    };
    let (event, action, source) = match rule.scheme {
        Scheme::Github => (
            header(headers, "x-github-event"),
            field("action"),
            "header `x-github-event`",
        ),
        _ => (field("type"), None, "`type`"),
    };
    if rule.events.is_some() {
        let event = event
            .as_ref()
            .ok_or_else(|| missing("events", source.to_owned()))?;
        if !rule.selects(event) && !action.is_some_and(|it| rule.selects(&format!("{event}.{it}")))
        {
            return Ok(None);
        }
    }
    let hash = || blake3::hash(bytes).to_string();
    let id = match (&rule.id, rule.scheme) {
        (Some(IdSource::Body), _) => Some(hash()),
        (Some(IdSource::Field(path)), _) => Some(required("id", path)?),
        (Some(IdSource::Header(name)), _) => {
            Some(header(headers, name).ok_or_else(|| missing("id", format!("header `{name}`")))?)
        }
        (None, Scheme::Stripe) => Some(field("id").unwrap_or_else(hash)),
        (None, Scheme::Github) => Some(header(headers, "x-github-delivery").unwrap_or_else(hash)),
        (None, Scheme::Standard) => header(headers, standard_headers(headers)[0]),
        (None, Scheme::Token) => {
            cloud_event_id(field).or_else(|| header(headers, "idempotency-key"))
        }
    };
    let key = match &rule.key {
        None => None,
        Some(KeySource::Fixed(key)) => Some(key.clone()),
        Some(KeySource::Field { field }) => Some(required("key", field)?),
    };
    let selected = rule.headers.iter().filter_map(|name| {
        let value = header(headers, name.as_str())?;
        Some((name.as_str(), Some(Data::text(value))))
    });
    let wants_bytes = rule.raw || parsed.is_none();
    let raw = std::str::from_utf8(bytes).ok().filter(|_| rule.raw);
    let base64 = (wants_bytes && raw.is_none()).then(|| BASE64.encode(bytes));
    let body = object([
        ("type", Some(Data::text(rule.message_type.as_str()))),
        ("webhook", Some(Data::text(name))),
        ("id", id.as_deref().map(Data::text)),
        ("event", event.map(Data::text)),
        ("headers", Some(object(selected)?)),
        ("body", parsed),
        ("raw", raw.map(Data::text)),
        ("base64", base64.map(Data::text)),
    ])?;
    Ok(Some(WebhookMessage { body, id, key }))
}

/// Returns the id of a CloudEvent with its source, because it is unique only there.
fn cloud_event_id(field: impl Fn(&str) -> Option<String>) -> Option<String> {
    field("specversion")?;
    Some(format!("{} {}", field("source")?, field("id")?))
}

/// Returns the body as a value, or `None` if it is binary.
pub(super) fn parse(
    context: &Context,
    scheme: Scheme,
    headers: &HeaderMap,
    body: &Body,
) -> Result<Option<Data>, GatewayError> {
    let parsed = body.parse_foreign(context)?;
    match scheme {
        // A GitHub webhook with the content type of a form has its JSON in one field.
        Scheme::Github if body.is_form() => {
            let payload = parsed
                .as_ref()
                .and_then(|form| form.property("payload")?.as_text());
            let limits = context.gateway()?.limits();
            let json = payload.map(|text| text.to_string_lossy());
            let json =
                json.and_then(|json| vm::data::parse_foreign_json(&json, limits, false).ok());
            Ok(json.or(parsed))
        }
        Scheme::Standard | Scheme::Token if headers.contains_key("ce-specversion") => {
            cloud_event(headers, parsed, body).map(Some)
        }
        _ => Ok(parsed),
    }
}

/// Converts a CloudEvent in binary mode to its JSON format, so that workers see one form for both modes.
fn cloud_event(headers: &HeaderMap, data: Option<Data>, body: &Body) -> Result<Data, GatewayError> {
    let attributes = headers.iter().filter_map(|(name, value)| {
        let value = percent_decode(value.as_bytes()).decode_utf8_lossy();
        let name = name.as_str().strip_prefix(CLOUD_EVENT)?;
        Some((name, Some(Data::text(&*value))))
    });
    let base64 = data.is_none().then(|| BASE64.encode(body.bytes()));
    object(attributes.chain([
        (
            "datacontenttype",
            header(headers, "content-type").map(Data::text),
        ),
        ("data", data.filter(|_| !body.is_empty())),
        ("data_base64", base64.map(Data::text)),
    ]))
}

/// Returns the values of a header, joined with commas, unless there are none.
fn header(headers: &HeaderMap, name: &str) -> Option<String> {
    let values = headers.get_all(name).iter();
    let values: Vec<_> = values
        .map(|value| String::from_utf8_lossy(value.as_bytes()))
        .collect();
    Some(values.join(", ")).filter(|text| !text.is_empty())
}

fn scalar(value: &Data) -> Option<String> {
    match value {
        Data::Text(text) => Some(text.to_string_lossy()).filter(|text| !text.is_empty()),
        Data::Number(_) => Some(value.to_json()),
        _ => None,
    }
}

/// Builds an object from the properties that have a value.
fn object<'a>(
    properties: impl IntoIterator<Item = (&'a str, Option<Data>)>,
) -> Result<Data, GatewayError> {
    let properties = properties.into_iter();
    let properties = properties.filter_map(|(name, value)| Some((name.into(), value?)));
    Data::object(properties.collect()).map_err(|error| GatewayError::BadBody(error.to_string()))
}

//! Derives the parameters, request body and responses of an operation from Rust types.

use api::{Accepted, JsonText};
use axum::Json;
use axum::extract::{Path, Request, State};
use axum::http::{HeaderMap, StatusCode};
use axum::response::Response;
use serde_json::{Map, Value, json};
use utoipa::openapi::path::ParameterIn;
use utoipa::{IntoParams, ToSchema};

use crate::http::authorization::Caller;
use crate::http::request::{Body, Parameters, PathParameters, ScriptsBody};

/// An operation object under construction, and the schemas of the document.
pub(in crate::http) struct Description<'a> {
    pub(super) object: Value,
    pub(super) schemas: &'a mut Map<String, Value>,
}

/// A function that adds to the description of an operation.
pub(in crate::http) type Detail = fn(&mut Description<'_>);

impl Description<'_> {
    /// Adds the schema of `T` and the schemas it depends on to the document, and returns a `$ref` to `T`.
    pub(super) fn reference<T: ToSchema>(&mut self) -> Value {
        let name = T::name();
        if !self.schemas.contains_key(&*name) {
            let mut all = vec![(name.to_string(), T::schema())];
            T::schemas(&mut all);
            self.schemas
                .extend(all.into_iter().map(|(name, schema)| (name, json!(schema))));
        }
        json!({ "$ref": format!("#/components/schemas/{name}") })
    }

    fn parameter(&mut self, parameter: Value) {
        if let Some(parameters) = self.object["parameters"].as_array_mut() {
            parameters.push(parameter);
        }
    }

    fn header(&mut self, name: &str, description: &str) {
        self.parameter(json!({ "name": name, "in": "header", "description": description, "schema": { "type": "string" } }));
    }

    fn success(&mut self, media_type: &str, schema: Value) {
        let response = &mut self.object["responses"]["200"];
        response["description"] = json!("OK");
        response["content"][media_type]["schema"] = schema;
    }
}

/// An extractor or return type of a handler that can add itself to the OpenAPI description.
pub(in crate::http) trait Describe {
    fn describe(_description: &mut Description<'_>) {}
}

impl<T> Describe for State<T> {}
impl<T> Describe for Path<T> {}
impl Describe for PathParameters {}
impl Describe for HeaderMap {}
impl Describe for Caller {}
impl Describe for Body {}
impl Describe for ScriptsBody {}
impl Describe for Request {}
impl Describe for Response {}

impl<T: IntoParams> Describe for Parameters<T> {
    fn describe(description: &mut Description<'_>) {
        for parameter in T::into_params(|| Some(ParameterIn::Query)) {
            description.parameter(json!(parameter));
        }
    }
}

impl<T: ToSchema> Describe for Json<T> {
    fn describe(description: &mut Description<'_>) {
        returns::<T>(description);
    }
}

impl Describe for &'static str {
    fn describe(description: &mut Description<'_>) {
        text(description);
    }
}

impl<T: Describe> Describe for (StatusCode, T) {
    fn describe(description: &mut Description<'_>) {
        T::describe(description);
    }
}

impl<T: Describe, E> Describe for Result<T, E> {
    fn describe(description: &mut Description<'_>) {
        T::describe(description);
    }
}

/// A handler whose arguments and return type are all described.
pub(in crate::http) trait Signature<Arguments> {
    fn describe(description: &mut Description<'_>);
}

macro_rules! signatures {
    ($(($($argument:ident)*))*) => {$(
        impl<H, R, $($argument: Describe),*> Signature<($($argument,)*)> for H
        where
            H: FnOnce($($argument),*) -> R,
            R: Future<Output: Describe>,
        {
            fn describe(description: &mut Description<'_>) {
                $($argument::describe(description);)*
                R::Output::describe(description);
            }
        }
    )*};
}
signatures! { () (A) (A B) (A B C) (A B C D) (A B C D E) }

/// Describes the query parameters and the response of a handler.
pub(in crate::http) fn signature<Arguments, H: Signature<Arguments>>(_handler: &H) -> Detail {
    H::describe
}

pub(in crate::http) fn body<T: ToSchema>(description: &mut Description<'_>) {
    optional_body::<T>(description);
    description.object["requestBody"]["required"] = json!(true);
}

pub(in crate::http) fn optional_body<T: ToSchema>(description: &mut Description<'_>) {
    let schema = description.reference::<T>();
    description.object["requestBody"]["content"]["application/json"]["schema"] = schema;
}

pub(in crate::http) fn returns<T: ToSchema>(description: &mut Description<'_>) {
    let schema = description.reference::<T>();
    description.success("application/json", schema);
}

/// Adds a schema that only the events of a stream use.
pub(in crate::http) fn component<T: ToSchema>(description: &mut Description<'_>) {
    description.reference::<T>();
}

pub(in crate::http) fn text(description: &mut Description<'_>) {
    description.success("text/plain", json!({ "type": "string" }));
}

pub(in crate::http) fn binary(description: &mut Description<'_>) {
    let schema = json!({ "type": "string", "format": "binary" });
    description.success("application/octet-stream", schema);
}

/// Documents that the route can also respond with a stream of server-sent events.
pub(in crate::http) fn streams(description: &mut Description<'_>) {
    description.header("Last-Event-ID", "Resumes a stream after this event.");
    description.success("text/event-stream", json!({ "type": "string" }));
}

/// Documents that a successful request becomes a WebSocket.
pub(in crate::http) fn upgrades(description: &mut Description<'_>) {
    description.object["responses"]["101"] = json!({ "description": "Switching Protocols" });
}

/// Documents that the body of the 200 response can also be returned with `STATUS`.
pub(in crate::http) fn also<const STATUS: u16>(description: &mut Description<'_>) {
    let responses = &mut description.object["responses"];
    let mut response = responses["200"].clone();
    let status = StatusCode::from_u16(STATUS).ok();
    response["description"] = json!(status.and_then(|status| status.canonical_reason()));
    responses[STATUS.to_string()] = response;
}

/// Documents that a successful response has `STATUS` instead of 200.
pub(in crate::http) fn status<const STATUS: u16>(description: &mut Description<'_>) {
    also::<STATUS>(description);
    if let Some(responses) = description.object["responses"].as_object_mut() {
        responses.remove("200");
    }
}

pub(in crate::http) fn traced(description: &mut Description<'_>) {
    description.header("traceparent", "The W3C trace context to continue.");
}

pub(in crate::http) fn idempotent(description: &mut Description<'_>) {
    description.header(
        "Idempotency-Key",
        "Makes retries safe: a key is applied at most once.",
    );
    traced(description);
}

pub(in crate::http) fn waits(description: &mut Description<'_>) {
    description.header(
        "Prefer",
        "`wait=SECONDS` ends a wait before its 60 seconds.",
    );
}

/// Documents a route that sends a message. With `wait=reply`, a 200 response is the worker's reply, not a receipt.
pub(in crate::http) fn message(description: &mut Description<'_>) {
    body::<JsonText>(description);
    description.header(
        api::EXPECT_REPLY,
        "`true` makes a class worker store its reply for `GET /messages/{id}?wait=reply`. Implied by `wait=reply`.",
    );
    idempotent(description);
    waits(description);
    returns::<Accepted>(description);
    also::<202>(description);
    let either = [
        description.reference::<Accepted>(),
        description.reference::<JsonText>(),
    ];
    description.success("application/json", json!({ "anyOf": either }));
    description.object["responses"]["200"]["description"] =
        json!("A receipt, or the reply with `wait=reply`");
}

/// A recording of instances' history that `troupe test` can replay; the content of a `NAME.story.json` file.
#[derive(ToSchema)]
#[expect(
    dead_code,
    reason = "`sandbox` writes the file; clients treat its elements as opaque"
)]
pub(in crate::http) struct Recording {
    /// The version of the format.
    recording: u32,
    /// A checksum of the content.
    checksum: String,
    /// The final state of each instance.
    #[schema(value_type = Vec<Object>)]
    instances: Vec<Value>,
    /// The input and output of each step.
    #[schema(value_type = Vec<Object>)]
    steps: Vec<Value>,
}

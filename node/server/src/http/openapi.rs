//! Generates the OpenAPI document from the route table and the types of `api`.

pub(super) mod describe;

use api::Problem;
use serde_json::{Map, Value, json};

use crate::access::Permission;
use describe::{Description, Detail};

pub(super) struct Operation {
    /// The HTTP method in lower case.
    pub(super) method: &'static str,
    pub(super) path: &'static str,
    pub(super) need: Permission,
    /// The `operationId`. Generated clients depend on it, so it must not change.
    pub(super) id: &'static str,
    pub(super) tag: &'static str,
    pub(super) summary: &'static str,
    /// Functions that describe the parameters and responses. They run only when the document is requested.
    pub(super) details: Vec<Detail>,
}

/// Builds the OpenAPI document. Client generators support only one base URL, so each namespaced route is listed twice:
/// under `/v1` and under `/v1/ns/{namespace}`.
pub(super) fn document(namespace: &[Operation], cluster: &[Operation]) -> Value {
    let (mut paths, mut schemas, mut tags) = (json!({}), Map::new(), Vec::new());
    for (prefix, suffix, operations) in [
        ("/v1", "", namespace),
        ("", "", cluster),
        ("/v1/ns/{namespace}", "InNamespace", namespace),
    ] {
        for operation in operations {
            let path = format!("{prefix}{}", operation.path);
            paths[&path][operation.method] = operation.object(&path, suffix, &mut schemas);
            tags.push(json!({ "name": operation.tag }));
        }
    }
    tags.truncate(namespace.len() + cluster.len());
    tags.dedup();
    schemas.sort_keys();
    let bearer = json!({
        "type": "http",
        "scheme": "bearer",
        "description": "A token from `troupe secrets token`, or a JWT of a configured issuer. An unsecured node needs none.",
    });
    json!({
        "openapi": "3.1.0",
        "info": {
            "title": "Troupe",
            "version": env!("CARGO_PKG_VERSION"),
            "description": "Every node serves every route. Routes without a namespace use the namespace `default`.",
        },
        "servers": [{ "url": "/" }],
        "security": [{ "bearer": [] }],
        "tags": tags,
        "paths": paths,
        "components": { "schemas": schemas, "securitySchemes": { "bearer": bearer } },
    })
}

impl Operation {
    fn object(&self, path: &str, suffix: &str, schemas: &mut Map<String, Value>) -> Value {
        let names = path
            .split('/')
            .filter_map(|part| part.strip_prefix('{')?.strip_suffix('}'));
        let object = json!({
            "operationId": format!("{}{suffix}", self.id),
            "tags": [self.tag],
            "summary": self.summary,
            "description": requirement(self.need),
            "parameters": names.map(path_parameter).collect::<Vec<_>>(),
            "responses": {},
        });
        let mut description = Description { object, schemas };
        for detail in &self.details {
            detail(&mut description);
        }
        let problem = description.reference::<Problem>();
        let mut object = description.object;
        object["responses"]["default"] = json!({
            "description": "An error",
            "content": { "application/problem+json": { "schema": problem } },
        });
        if self.need == Permission::Nothing {
            object["security"] = json!([]);
        }
        object
    }
}

fn requirement(need: Permission) -> &'static str {
    match need {
        Permission::Nothing => "Requires no authentication.",
        Permission::Authenticated => "Requires authentication, but no permission.",
        Permission::Status => "Requires the `status` permission.",
        Permission::Read => "Requires the `read` permission.",
        Permission::Send => "Requires the `send` permission.",
        Permission::Outcome => "Requires the `read` or `send` permission.",
        Permission::Serve => "Requires the `serve` permission.",
        Permission::Operate => "Requires the `operate` permission.",
        Permission::Erase => "Requires the `erase` permission.",
        Permission::Deploy => "Requires the `deploy` permission.",
        Permission::Admin => "Requires the `admin` permission.",
    }
}

fn path_parameter(name: &str) -> Value {
    let (kind, description) = match name {
        "namespace" => ("string", Some("The namespace.")),
        "name" => ("string", Some("The name of the worker.")),
        "key" => ("string", Some("The key of the instance.")),
        "id" => ("string", Some("The id of the message.")),
        "service" => ("string", Some("The name of the service.")),
        "host" => (
            "string",
            Some("The name or IP address of the host, without a port."),
        ),
        "request" => ("string", Some("The id of the request.")),
        "job" => ("string", Some("The id of the job.")),
        "hash" => (
            "string",
            Some("The hash of the program, or at least its first 6 digits."),
        ),
        "call" => ("string", Some("The `id` of one of the instance's `calls`.")),
        "query" => (
            "string",
            Some("The name of a getter, or a name in the worker's `query` option."),
        ),
        "answer" => ("string", Some("The last segment of the webhook address.")),
        "webhook" => ("string", Some("The name of a webhook in `access.toml`.")),
        "provider" => ("string", Some("The name of an issuer in `access.toml`.")),
        "when" => (
            "string",
            Some("A step (`41` or `-3`), `@` and a time in milliseconds, or a message id."),
        ),
        "node" => ("string", Some("The name or id of the node.")),
        "shard" => ("integer", Some("The number of the shard.")),
        "number" => (
            "integer",
            Some("The number of the dead letter in its shard."),
        ),
        _ => ("string", None),
    };
    json!({ "name": name, "in": "path", "required": true, "description": description, "schema": { "type": kind } })
}

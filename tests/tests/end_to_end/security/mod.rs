//! Tests permissions over HTTP and on the bus, and the handling of secrets.

mod access;
mod callers_tokens;
mod forwarded_requests;
mod identity;
mod oauth_tokens;
mod origins_and_namespaces;
mod read_permissions;
mod secrets;
mod secured_bus;
mod stored_credentials;
mod user_tokens;
mod webhooks;

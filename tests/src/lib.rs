//! Shared test support: real services, clusters of processes, and waiting for conditions.
//!
//! It depends on no other workspace crate except `namespaces`, so the tests of any crate can use it.
#![allow(clippy::unwrap_used)]

pub mod budget;
pub mod cluster;
pub mod machines;
pub mod nats_client;
pub mod oracle;
pub mod random;
pub mod services;
pub mod wait;

/// The name and the text of a manifest that gives workflows and actors the retry rules of new projects. Edition 1 is the
/// default, so each script keeps the edition that its imports or its directive select.
pub const MANIFEST: (&str, &str) = (
    "troupe.project.json",
    r#"{ "edition": 1, "retries": "requests" }"#,
);

//! Checks of the source tree: dependencies, import cycles, layers, sizes, headers, error pages, links and forbidden strings.
#![allow(clippy::unwrap_used)]

mod cycles;
mod dependencies;
mod error_pages;
mod forbidden_strings;
mod headers;
mod imports;
mod layers;
mod licences;
mod links;
mod scan;
mod sizes;
mod sources;
mod stored;

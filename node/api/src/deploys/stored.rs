//! The fields that responses have only for the workers of stored programs.

use serde::{Deserialize, Serialize};

/// What a release has reported about a worker that it compiled with unsafe rules. Its clients still get the same
/// description of that worker and its instances. The OpenAPI document omits these fields.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub struct StoredFields {
    /// The edition of the program.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub edition: Option<u32>,
}

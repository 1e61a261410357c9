//! Parses `multipart/form-data` bodies without losing a value.

use std::convert::Infallible;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use bytes::Bytes;
use cluster_raft::ports::http::charset;
use futures::{FutureExt, stream};
use multer::{Field, Multipart};
use vm::Data;

/// Parses a form into an object. A text field becomes a string. A file, or a field that is not text, becomes
/// `{ filename, type, base64 }`.
pub(super) fn parse(body: Bytes, content_type: &str) -> Result<Data, String> {
    let invalid = |error: &dyn std::fmt::Display| format!("invalid multipart form: {error}");
    let boundary = multer::parse_boundary(content_type).map_err(|error| invalid(&error))?;
    let mut form = Multipart::new(stream::iter([Ok::<_, Infallible>(body)]), boundary);
    let fields = async {
        let mut fields = Vec::new();
        while let Some(field) = form.next_field().await? {
            let name = field.name().unwrap_or_default().to_owned();
            fields.push((name, value(field).await?));
        }
        Ok::<_, multer::Error>(fields)
    };
    // The whole body is in memory, so the parser never waits.
    let fields = fields
        .now_or_never()
        .ok_or_else(|| invalid(&"it is incomplete"))?;
    super::form::collect(fields.map_err(|error| invalid(&error))?)
}

async fn value(field: Field<'_>) -> multer::Result<Data> {
    let filename = field.file_name().map(Data::text);
    let content_type = field.content_type().map(ToString::to_string);
    let bytes = field.bytes().await?;
    let declared = content_type.as_deref().and_then(charset::of);
    if filename.is_none()
        && let Ok(text) = charset::decode(&bytes, declared)
    {
        return Ok(Data::text(&*text));
    }
    let file = Data::object_from([
        ("filename", filename.unwrap_or(Data::Null)),
        ("type", content_type.map_or(Data::Null, Data::text)),
        ("base64", Data::text(BASE64.encode(&bytes))),
    ]);
    Ok(file.expect("an object of strings is not nested"))
}

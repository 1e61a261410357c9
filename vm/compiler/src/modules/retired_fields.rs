//! The fields that manifests used to have. A value that describes today's behaviour is ignored, and any other is an error.

use serde_json::Value;

struct RetiredField {
    name: &'static str,
    /// The value that is ignored; `None` for all.
    ignored: Option<&'static str>,
    remedy: &'static str,
}

const ASKS_FIRST: &str =
    "remove this line; a deploy now asks for `formerNames` or `--accept requests`";

const RETIRED_FIELDS: [RetiredField; 5] = [
    RetiredField {
        name: "edition",
        ignored: None,
        remedy: "",
    },
    RetiredField {
        name: "retries",
        ignored: Some("requests"),
        remedy: "steps now resend their requests; remove `retries`, and add `rerun: true` to a step that must run again",
    },
    RetiredField {
        name: "renames",
        ignored: Some("explicit"),
        remedy: ASKS_FIRST,
    },
    RetiredField {
        name: "changedRequests",
        ignored: Some("confirm"),
        remedy: ASKS_FIRST,
    },
    RetiredField {
        name: "streams",
        ignored: Some("native"),
        remedy: "remove `streams`; drop stored streams with `migrate`",
    },
];

/// Checks a field that the manifest does not have today. Returns `None` if it never had it, and an error for a value
/// that asks for behaviour that is gone.
pub(super) fn check(name: &str, value: &Value) -> Option<Result<(), String>> {
    let field = RETIRED_FIELDS.iter().find(|field| field.name == name)?;
    if field.ignored.is_none_or(|ignored| value == ignored) {
        return Some(Ok(()));
    }
    let remedy = field.remedy;
    Some(Err(format!(
        "`\"{name}\": {value}` is not supported; {remedy}"
    )))
}

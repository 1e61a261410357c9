//! Refuses a filter with a misspelt error code, which would otherwise look like a search without matches.

use crate::gateway::GatewayError;

/// Codes are defined in several crates. A tidy test checks that this index links to the page of each.
const INDEX: &str = include_str!("../../../../../docs/errors/README.md");

fn known_codes() -> impl Iterator<Item = &'static str> {
    let targets = INDEX.split(['(', ')']);
    targets.filter_map(|target| target.strip_suffix(".md"))
}

/// Call it only if nothing has matched, because a stored error can have a code that is no longer in use.
pub(crate) fn check_error_code(code: Option<&str>) -> Result<(), GatewayError> {
    let Some(code) = code.filter(|code| !known_codes().any(|it| it == *code)) else {
        return Ok(());
    };
    let advice = match vm::closest(code, known_codes()) {
        Some(guess) => format!("did you mean `{guess}`?"),
        None => "codes look like `E0305` or `E-killed`".to_owned(),
    };
    let message = format!("there is no error code `{code}`; {advice}");
    Err(GatewayError::BadRequest(message))
}

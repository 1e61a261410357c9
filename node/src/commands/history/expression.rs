//! Converts expressions from the command line into the functions that the API expects.

/// Wraps an expression in `(s, w) => …`, unless it is already a function.
pub(super) fn function(text: &str) -> String {
    if text.contains("=>") && is_function(text) {
        text.to_owned()
    } else {
        format!("(s, w) => ({text})")
    }
}

/// Returns whether `text` starts with an arrow function's parameters.
fn is_function(text: &str) -> bool {
    let before = text.split("=>").next().unwrap_or_default().trim();
    let inner = before
        .strip_prefix('(')
        .and_then(|text| text.strip_suffix(')'));
    let names = inner.unwrap_or(before).split(',').map(str::trim);
    let is_name = |name: &str| {
        name.chars()
            .all(|character| character.is_alphanumeric() || character == '_' || character == '$')
    };
    names.into_iter().all(is_name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_expression_becomes_a_function_of_the_state() {
        assert_eq!(function("s.balance < 0"), "(s, w) => (s.balance < 0)");
        assert_eq!(function("s => s.balance"), "s => s.balance");
        assert_eq!(function("(s, w) => w.step"), "(s, w) => w.step");
        let inner = "s.items.some(i => i.n)";
        assert_eq!(function(inner), format!("(s, w) => ({inner})"));
    }
}

//! Parameter names used in diagnostics and fixes.

/// The properties of `helpers` in `act((self, helpers) => …)`.
pub(crate) const HELPERS: &[&str] = &["complete", "fail", "outbox", "config"];

/// Returns a short parameter name for a handle, such as `payment` for `paymentHandle`.
pub(crate) fn parameter_for(name: &str) -> &str {
    match name.strip_suffix("Handle") {
        Some(stem) if !stem.is_empty() => stem,
        _ if name == "config" => "c",
        _ if name == "handle" => "value",
        _ => name,
    }
}

#[cfg(test)]
mod tests {
    use super::parameter_for;

    #[test]
    fn a_parameter_is_called_after_its_handle() {
        assert_eq!(parameter_for("paymentHandle"), "payment");
    }
}

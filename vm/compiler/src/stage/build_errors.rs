//! Collects the errors of a build so that several can be reported at once.
//!
//! Errors are deduplicated and sorted by source position. Exceeding a limit aborts the build.

use vm::source::diagnostic::Diagnostic;

/// Number of errors at which the build is aborted.
const ERRORS_MAX: usize = 20;

#[derive(Debug, Default)]
pub(super) struct BuildErrors(Vec<Diagnostic>);

/// Returns whether an error aborts the build. After a limit is exceeded, later steps would exceed it too.
pub(super) fn is_fatal(error: &Diagnostic) -> bool {
    error.code.code.starts_with("E04")
}

impl BuildErrors {
    /// Adds an error unless it is a duplicate.
    pub(super) fn add(&mut self, error: Diagnostic) {
        if !self.0.contains(&error) {
            self.0.push(error);
        }
    }

    /// Records an error so that the build can continue, or returns it if the build must abort.
    pub(super) fn record(&mut self, error: Box<Diagnostic>) -> Result<(), Box<Diagnostic>> {
        if is_fatal(&error) || self.0.len() + 1 >= ERRORS_MAX {
            return Err(error);
        }
        self.add(*error);
        Ok(())
    }

    /// Adds the error that ended the build.
    pub(super) fn and(mut self, last: Diagnostic) -> BuildErrors {
        self.add(last);
        self
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns the errors in source order.
    pub(super) fn sorted(mut self) -> Vec<Diagnostic> {
        self.0.sort_by_key(|error| error.span);
        self.0
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::compile;
    use vm::{BuildLimits, Source};

    fn errors(text: &str) -> Vec<&'static str> {
        let source = Source::new("a.js", text);
        let errors = compile(&source, &BuildLimits::default()).unwrap_err();
        assert!(errors.is_sorted_by_key(|error| error.span));
        errors.iter().map(|error| error.code.code).collect()
    }

    #[test]
    fn the_number_of_errors_is_limited() {
        let lines = "delay('soon'),\n".repeat(ERRORS_MAX * 2);
        let found = errors(&format!(
            "export const A = act(() => sequence(() => [{lines}]))"
        ));
        assert_eq!(found, vec!["E0206"; ERRORS_MAX]);
    }

    #[test]
    fn a_reused_command_is_reported_once() {
        let text = "const c = delay('soon'); export const A = act(() => sequence([c, c]))";
        assert_eq!(errors(text), ["E0206"]);
    }

    #[test]
    fn a_limit_ends_the_build() {
        let text = "export const A = act(() => { for (;;); })
            export const B = act(() => delay('soon'))";
        assert_eq!(errors(text), ["E0401"]);
    }
}

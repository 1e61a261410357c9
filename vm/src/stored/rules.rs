//! Finds the rules under which a stored program was compiled.
//!
//! Program formats 5 to 7 have no field for them, so a program has them in two generated files of its runtime.

use js::stored::Rules;

use crate::Program;

const RULES_FILE: &str = "troupe:retries.cjs";

/// The exports of `retries.cjs` in every new program. A migration compares the file, so the text never changes.
pub const SAFE_RULES_EXPORTS: &str = r#"{"resendsRequests":true,"canRecall":true}"#;

/// Returns the exports of `settings.cjs`. Any change of the text would make a migration reset the state of all files
/// that import it.
#[must_use]
pub fn settings_exports(uses_streams: bool, uses_node: bool) -> String {
    let edition = Rules::Current.number();
    format!(r#"{{"edition":{edition},"usesStreams":{uses_streams},"usesNode":{uses_node}}}"#)
}

impl Program {
    /// Returns whether a worker was compiled with rules under which a retry can repeat a write: it is an async `act`,
    /// or its steps run their functions again instead of resending a request.
    pub fn has_unsafe_rules(&self, worker: &str) -> bool {
        self.worker(worker).is_some_and(|it| it.is_async())
            && !self.has_setting(r#""resendsRequests":true"#)
    }

    /// Returns whether a text that the program forwards can select a secret through a guessable placeholder.
    pub fn accepts_guessable_placeholders(&self) -> bool {
        let has_rules = self.workers().all(|it| it.layout.rules.is_some());
        !has_rules && !self.has_setting(r#""canRecall":true"#)
    }

    fn has_setting(&self, setting: &str) -> bool {
        let mut sources = self.sources().iter();
        self.rules().has_workflows()
            && sources.any(|it| it.name == RULES_FILE && it.text.contains(setting))
    }
}

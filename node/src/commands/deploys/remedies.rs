//! Prints how to fix instances that cannot migrate, for `deploy`, `rollback` and `check --against`.

use crate::output;

/// The maximum length of a source line, in characters.
const LINE_CHARS_MAX: usize = 100;

/// Prints each distinct suggested fix once, with the first script line that needs it. Items are (location, line, fix).
pub(in crate::commands) fn remedies<'a>(waits: impl Iterator<Item = (&'a str, &'a str, &'a str)>) {
    let mut printed: Vec<&str> = Vec::new();
    for (at, text, remedy) in waits {
        if !printed.contains(&remedy) {
            let text = output::shortened(text, LINE_CHARS_MAX);
            eprintln!("{at}  {text}\n  {remedy}");
            printed.push(remedy);
        }
    }
    if printed.iter().any(|remedy| remedy.contains("--")) {
        eprintln!("these flags belong to `troupe deploy --migrate`");
    }
}

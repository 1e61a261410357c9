//! Prints how to fix instances that cannot migrate, for `deploy`, `rollback` and `check --against`.

use crate::output;

/// The maximum length of a source line, in characters.
const LINE_LETTERS: usize = 100;

/// Prints each distinct remedy once, with the first line of the old script that needs it.
pub(super) fn remedies<'a>(waits: impl Iterator<Item = (&'a str, &'a str, &'a str)>) {
    let mut told: Vec<&str> = Vec::new();
    for (at, text, remedy) in waits {
        if !told.contains(&remedy) {
            let text = output::shortened(text, LINE_LETTERS);
            eprintln!("{at}  {text}\n  {remedy}");
            told.push(remedy);
        }
    }
    if told.iter().any(|remedy| remedy.contains("--")) {
        eprintln!("these flags belong to `troupe deploy --migrate`");
    }
}

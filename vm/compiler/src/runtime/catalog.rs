//! Reads the comments with which a runtime file states when a program needs it.
//!
//! | Comment | The file is included if |
//! | --- | --- |
//! | `// @globals A B` | the program mentions one of these globals, which the file defines |
//! | `// @node-globals A B` | the same, but a mere test for the global counts only if the program imports a module of Node.js |
//! | `// @triggers X Y` | the program has one of these forms, which `mentions` lists; `X+Y` needs both, and `X\|Y` either |

use std::collections::BTreeSet;
use std::sync::LazyLock;

/// The conditions of one file.
#[derive(Default)]
pub(super) struct Entry {
    pub(super) path: &'static str,
    globals: Vec<&'static str>,
    node_globals: Vec<&'static str>,
    triggers: Vec<&'static str>,
}

pub(super) static CATALOG: LazyLock<Vec<Entry>> = LazyLock::new(|| {
    let sources = runtime_files::SOURCES.iter();
    sources
        .map(|(path, text)| Entry::read(path, text))
        .collect()
});

/// The identifiers that occur in any condition. A program's other names need not be recorded.
pub(super) static WORDS: LazyLock<BTreeSet<&str>> = LazyLock::new(|| {
    let forms = CATALOG
        .iter()
        .flat_map(|entry| entry.all_globals().chain(entry.triggers.iter().copied()));
    forms
        .flat_map(|form| form.split(['.', '/', '(', ')', '[', ']', '+', '|']))
        .filter(|word| word.starts_with(|first: char| first.is_alphabetic() || first == '_'))
        .collect()
});

/// The forms that a program has.
pub(super) trait Forms {
    fn has(&self, form: &str) -> bool;
    /// Returns whether a file uses a global without testing for it.
    fn requires(&self, name: &str) -> bool;
}

impl Entry {
    fn read(path: &'static str, text: &'static str) -> Entry {
        let mut entry = Entry {
            path,
            ..Entry::default()
        };
        for line in text.lines().take_while(|line| line.starts_with("//")) {
            let mut words = line.split_whitespace().skip(1);
            match words.next() {
                Some("@globals") => entry.globals.extend(words),
                Some("@node-globals") => entry.node_globals.extend(words),
                Some("@triggers") => entry.triggers.extend(words),
                _ => {}
            }
        }
        entry
    }

    pub(super) fn all_globals(&self) -> impl Iterator<Item = &'static str> {
        self.globals.iter().chain(&self.node_globals).copied()
    }

    pub(super) fn is_used(&self, forms: &impl Forms, uses_node: bool) -> bool {
        let has_any = |choices: &str| choices.split('|').any(|form| forms.has(form));
        let holds = |trigger: &&str| trigger.split('+').all(has_any);
        (self.globals.iter()).any(|name| forms.has(name))
            || (self.node_globals.iter())
                .any(|name| forms.requires(name) || uses_node && forms.has(name))
            || self.triggers.iter().any(holds)
    }
}

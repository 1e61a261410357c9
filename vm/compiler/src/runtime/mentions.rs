//! The forms in a program that can call for a runtime file.
//!
//! A form holds unless the source rules it out, because a needless file only costs space and a missing one breaks the
//! program. A name counts wherever it occurs: as a variable, a property, a key, a string, or a computed string such as
//! `` `toLocale${kind}String` ``.
//!
//! | Form | The program |
//! | --- | --- |
//! | `A` | has the name `A` |
//! | `.a` | may read the property `a` |
//! | `.a/2` | may call the method `a` with two or more arguments |
//! | `.a()` | calls a method `a` that no file declares, in a file that does not test for it, on a receiver that is not known to be a proxy |
//! | `x.a` | may read `a` from the variable `x`: directly, through an alias, or by a computed name |
//! | `Timeout.a` | calls such a method, declared or not, on a name to which the file assigns a new timer; or may, in the script's own files |
//! | `x[]` | reads a computed name from the variable `x` |
//! | `[]()` | calls a method by a computed name, in one of the script's own files |
//! | `xx-XX` | has a language tag with a region |
//! | `Function()` | calls `Function` or `AsyncFunction`, unless that only fetches the global object |
//! | `*`, `@`, `using()` | has a generator, a decorator, a `using` declaration |

use oxc_allocator::Allocator;
use vm::bytecode::standard::FileOrigin;
use vm::limits::BuildLimits;

use super::catalog::Forms;
use super::locales::Tags;
use super::scanner::{self, Findings};
use crate::modules::{FileFormat, Graph};
use crate::syntax::parse_leniently;

#[derive(Default)]
pub(super) struct Mentions {
    all: Findings,
    pub(super) tags: Tags,
}

impl Forms for Mentions {
    fn has(&self, form: &str) -> bool {
        let Findings { forms, aliased, .. } = &self.all;
        match form.split_once('.') {
            Some(("", method)) if let Some(name) = method.strip_suffix("()") => {
                self.all.may_call_built_in(name)
            }
            Some((holder, name)) if !holder.is_empty() => {
                forms.contains(form)
                    || forms.contains(&format!("{holder}[]"))
                    || aliased.contains(holder) && forms.contains(&format!(".{name}"))
            }
            _ if form == "xx-XX" => self.tags.has_region(),
            _ => forms.contains(form),
        }
    }

    fn requires(&self, name: &str) -> bool {
        self.all.required.contains(name)
    }
}

impl Mentions {
    pub(super) fn of(graph: &Graph, limits: &BuildLimits) -> Mentions {
        let mut mentions = Mentions::default();
        for (source, kind) in graph.sources.iter().zip(&graph.kinds) {
            let allocator = Allocator::default();
            let is_script = kind.format != FileFormat::Json;
            let is_own = kind.origin == FileOrigin::Script;
            if let Some(parsed) = is_script
                .then(|| parse_leniently(&allocator, source, limits))
                .flatten()
            {
                scanner::scan(
                    &parsed.program,
                    is_own,
                    &mut mentions.all,
                    &mut mentions.tags,
                );
            } else if is_own {
                // A JSON file can hold the name of a method or a global.
                for text in source.text.split('"') {
                    scanner::add_string(text, &mut mentions.all);
                }
            }
        }
        let listed = graph.project.iter().flat_map(|project| &project.locales);
        for text in listed.chain(graph.variables.values()) {
            mentions.tags.add(text);
        }
        mentions
    }

    /// Returns whether the program may assemble this name from parts, so that it occurs in no constant.
    pub(super) fn is_assembled(&self, name: &str) -> bool {
        self.all.assembled.contains(name)
    }
}

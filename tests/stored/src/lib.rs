//! Programs that release `cb662db7` has compiled, for the tests of behaviour that only stored programs have.
//!
//! A test states the sources of a program and names an archive in `tests/stored`. The program is found by the hash of
//! those sources, so a test never runs a program that differs from its text. `record.sh` adds missing programs.
//!
//! The entry file of a program ends with additional spaces, which make the archives small.

mod archive;
mod recording;

use std::collections::BTreeMap;

use vm::{Limits, Program, Semantics};

/// The semantics version of the release.
const RELEASED: Semantics = Semantics::new(7);

/// The input of the release's compiler.
#[derive(Clone, Debug)]
pub struct Sources {
    entry: String,
    files: BTreeMap<String, String>,
    semantics: Semantics,
}

impl Sources {
    /// Describes a single file. Without a directive, it has the release's defaults.
    #[must_use]
    pub fn script(name: &str, text: &str) -> Sources {
        Sources::files(name, BTreeMap::from([(name.to_owned(), text.to_owned())]))
    }

    /// Describes a project, whose files by path may include a manifest and packages.
    #[must_use]
    pub fn files(entry: &str, files: BTreeMap<String, String>) -> Sources {
        Sources {
            entry: entry.to_owned(),
            files,
            semantics: RELEASED,
        }
    }

    /// Selects the program for a cluster that is held at an earlier semantics version.
    #[must_use]
    pub fn for_semantics(self, semantics: Semantics) -> Sources {
        Sources {
            semantics: semantics.min(RELEASED),
            ..self
        }
    }

    /// Returns the program from `tests/stored/ARCHIVE.xz`. Panics with the command that adds it if it is missing.
    #[must_use]
    #[track_caller]
    pub fn program(&self, archive: &str) -> Program {
        let request = serde_json::to_string(&(&self.entry, &self.files, self.semantics))
            .expect("strings and a number are valid JSON");
        let key = &blake3::hash(request.as_bytes()).to_hex()[..archive::KEY_BYTES];
        let found = archive::find(archive, key).map(<[u8]>::to_vec);
        let Some(bytes) = found.or_else(|| recording::compile(archive, key, &request)) else {
            panic!(
                "tests/stored/{archive}.xz lacks the program of these sources; add it with \
                 `tests/stored/record.sh ./test SUITE NAME`, where NAME selects this test\n{}",
                self.files[&self.entry]
            );
        };
        Program::decode(&bytes, &Limits::default()).expect("a stored program always decodes")
    }
}

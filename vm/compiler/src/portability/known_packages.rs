//! Reports popular packages that give another result than in Node.js, in ways that no analysis of their code finds.

use vm::codes::{self, ErrorCode};
use vm::source::diagnostic::Diagnostic;

use super::program::Program;

struct Difference {
    package: &'static str,
    /// Returns whether a file of the script uses the affected feature.
    is_used: fn(&str) -> bool,
    /// Texts that show that the script has the remedy.
    remedies: &'static [&'static str],
    code: ErrorCode,
    message: &'static str,
    hint: &'static str,
}

const DIFFERENCES: [Difference; 3] = [
    Difference {
        package: "moment",
        is_used: selects_locale,
        remedies: &[
            "moment/locale/",
            "moment/dist/locale/",
            "moment-with-locales",
        ],
        code: codes::LOCALE_MISSING,
        message: "`moment` cannot load a locale on demand, and stays in English without an error",
        hint: "import each locale, as in `import \"moment/locale/de\"`, and then select the default with `moment.locale(…)`",
    },
    Difference {
        package: "pino",
        is_used: |text| {
            ["redact", "destination", "transport"]
                .iter()
                .any(|it| text.contains(it))
        },
        remedies: &["asObject"],
        code: codes::BROWSER_BUILD,
        message: "the browser build of `pino` writes to the console instead of a destination, and ignores `redact`",
        hint: "pass the option `browser: { asObject: true }`, with which recent versions apply `redact`",
    },
    Difference {
        package: "xlsx",
        is_used: |text| text.contains("\"buffer\"") || text.contains("'buffer'"),
        remedies: &["Buffer.from("],
        code: codes::BROWSER_BUILD,
        message: "in a worker, `xlsx` writes a `Uint8Array` instead of a `Buffer`",
        hint: "wrap the result in `Buffer.from(…)`; otherwise `toString(\"base64\")` lists its bytes as numbers",
    },
];

fn selects_locale(text: &str) -> bool {
    let mut arguments = text.split(".locale(").skip(1);
    arguments.any(|it| {
        ![")", "\"en\"", "'en'"]
            .iter()
            .any(|harmless| it.starts_with(harmless))
    })
}

pub(super) fn check(program: &Program<'_>) -> Vec<Diagnostic> {
    let own = || {
        program
            .graph
            .sources
            .iter()
            .filter(|source| source.is_own())
    };
    let lints = DIFFERENCES.iter().filter_map(|it| {
        let mut files = 0..program.graph.imports.len();
        let file = files.find(|file| {
            program
                .package(*file)
                .is_some_and(|package| package.name() == it.package)
        })?;
        let has_remedy = own().any(|source| {
            it.remedies
                .iter()
                .any(|remedy| source.text.contains(remedy))
        });
        let is_affected = !has_remedy && own().any(|source| (it.is_used)(&source.text));
        let import = program.origin(file).filter(|_| is_affected)?;
        Some(Diagnostic::lint(it.code, import, it.message).with_hint(it.hint))
    });
    lints.collect()
}

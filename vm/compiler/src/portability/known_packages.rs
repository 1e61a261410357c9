//! Reports popular packages that give another result than in Node.js, in ways that no analysis of their code finds.

use vm::codes::{self, ErrorCode};
use vm::source::diagnostic::Diagnostic;

use super::locales::names_locale;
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

const DIFFERENCES: [Difference; 5] = [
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
    Difference {
        package: "exceljs",
        is_used: |text| text.contains("writeBuffer"),
        remedies: &["Buffer.from("],
        code: codes::BROWSER_BUILD,
        message: "in a worker, `exceljs` does not write a `Buffer` of Node.js",
        hint: "wrap the result in `Buffer.from(…)`",
    },
    Difference {
        package: "form-data",
        is_used: |text| text.contains("\"form-data\"") || text.contains("'form-data'"),
        remedies: &["new Blob(", "new File(", "getBuffer("],
        code: codes::BROWSER_BUILD,
        message: "the browser build of `form-data` is the standard `FormData`, which takes no `Buffer`",
        hint: "append a file as `form.append(name, new Blob([bytes]), fileName)`, and pass the form to `fetch` as its body",
    },
];

fn selects_locale(text: &str) -> bool {
    let mut arguments = text.split(".locale(").skip(1);
    // A locale can also be an argument of the parser, as in `moment(text, "L", language)`.
    let parses_with_locale = |line: &str| {
        let mut words = line
            .split(|it: char| !it.is_alphanumeric())
            .skip_while(|word| *word != "moment");
        line.contains("moment(") && !line.contains(".locale(") && words.any(names_locale)
    };
    text.lines().any(parses_with_locale)
        || arguments.any(|it| {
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

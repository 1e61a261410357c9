//! Reports popular packages that give another result than in Node.js, in ways that no analysis of their code finds.

use vm::codes::{self, ErrorCode};
use vm::source::diagnostic::Diagnostic;

use super::locales::names_locale;
use super::program::Program;

struct Difference {
    package: &'static str,
    /// Returns whether the text of the script uses the affected feature.
    is_used: fn(&str) -> bool,
    /// Texts that show that the script has the remedy.
    remedies: &'static [&'static str],
    code: ErrorCode,
    message: &'static str,
    hint: &'static str,
}

const DIFFERENCES: [Difference; 7] = [
    Difference {
        package: "moment",
        is_used: selects_locale,
        remedies: &["moment-with-locales"],
        code: codes::LOCALE_MISSING,
        message: "`moment` cannot load a locale on demand, and stays in English without an error",
        hint: "import each locale, as in `import \"moment/locale/de\"`, and then select the default with `moment.locale(…)`",
    },
    Difference {
        package: "pino",
        is_used: |text| text.contains("redact"),
        remedies: &["asObject"],
        code: codes::BUILT_IN_DIFFERS,
        message: "the browser build of `pino` ignores `redact`, and would log those values",
        hint: "pass the option `browser: { asObject: true }`, with which recent versions apply `redact`",
    },
    Difference {
        package: "pino",
        is_used: |text| text.contains("destination") || text.contains("transport"),
        remedies: &["asObject"],
        code: codes::BROWSER_BUILD,
        message: "the browser build of `pino` writes to the console instead of a destination",
        hint: "remove the destination, and pass the option `browser: { asObject: true }`",
    },
    Difference {
        package: "xlsx",
        is_used: |text| is_unwrapped(text, &["\"buffer\"", "'buffer'"]),
        remedies: &[],
        code: codes::BROWSER_BUILD,
        message: "in a worker, `xlsx` writes a `Uint8Array` instead of a `Buffer`",
        hint: "wrap the result in `Buffer.from(…)`; otherwise `toString(\"base64\")` lists its bytes as numbers",
    },
    Difference {
        package: "exceljs",
        is_used: |text| is_unwrapped(text, &["writeBuffer"]),
        remedies: &[],
        code: codes::BROWSER_BUILD,
        message: "in a worker, `exceljs` does not write a `Buffer` of Node.js",
        hint: "wrap the result in `Buffer.from(…)`",
    },
    Difference {
        package: "i18n-iso-countries",
        is_used: |text| {
            text.contains("Name") || text.contains("Alpha2Code") || text.contains("Alpha3Code")
        },
        remedies: &["registerLocale"],
        code: codes::BROWSER_BUILD,
        message: "the browser build of `i18n-iso-countries` has no languages, so it finds no names",
        hint: "import each language, such as \"i18n-iso-countries/langs/en.json\", and pass it to `registerLocale`",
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

/// Returns whether a statement has one of these texts, but does not wrap its result.
fn is_unwrapped(text: &str, uses: &[&str]) -> bool {
    let mut statements = text.split(';').filter(|it| it.contains("write"));
    statements.any(|it| uses.iter().any(|name| it.contains(name)) && !it.contains("Buffer.from("))
}

/// Returns whether the script selects a locale of moment that it does not import.
fn selects_locale(text: &str) -> bool {
    let imports_any = text.contains("/locale/");
    // A locale can also be an argument of the parser, as in `moment(text, "L", language)`.
    let parses_with_locale = |line: &str| {
        let mut words = line
            .split(|it: char| !it.is_alphanumeric())
            .skip_while(|word| *word != "moment");
        line.contains("moment(") && !line.contains(".locale(") && words.any(names_locale)
    };
    let is_missing = |argument: &str| match argument.strip_prefix(['"', '\'']) {
        Some(rest) => {
            let language = rest.split(['"', '\'', '-']).next().unwrap_or_default();
            language != "en" && !text.contains(&format!("/locale/{language}"))
        }
        None => !argument.starts_with(')') && !imports_any,
    };
    !imports_any && text.lines().any(parses_with_locale)
        || text.split(".locale(").skip(1).any(is_missing)
}

pub(super) fn check(program: &Program<'_>) -> Vec<Diagnostic> {
    let own = program
        .graph
        .sources
        .iter()
        .filter(|source| source.is_own());
    let script = own
        .map(|source| &*source.text)
        .collect::<Vec<_>>()
        .join(";\n");
    let lints = DIFFERENCES.iter().filter_map(|it| {
        let mut files = 0..program.graph.imports.len();
        let file = files.find(|file| {
            program
                .package(*file)
                .is_some_and(|package| package.name() == it.package)
        })?;
        let has_remedy = it.remedies.iter().any(|remedy| script.contains(remedy));
        let import = program
            .origin(file)
            .filter(|_| !has_remedy && (it.is_used)(&script))?;
        Some(Diagnostic::lint(it.code, import, it.message).with_hint(it.hint))
    });
    lints.collect()
}

//! Finds the credentials that their own form identifies.

use std::ops::Range;
use std::sync::LazyLock;

use regex::Regex;

/// In each pattern, group 1 is the credential.
const FORMS: [&str; 12] = [
    // The user and password of a URL. A password may contain a slash, but a port and a path look the same.
    r#"://([^/\s":]*:[^\s"@\d][^\s"]*|[^/\s"]+)@"#,
    // The same in a data source name of Go or Oracle, and in a command line of curl.
    r#"jdbc:oracle:\w+:([^\s"]+)@"#,
    r#"([\w.-]+:[^\s"']+)@(?:tcp|unix)\("#,
    r#"\s(?:-u|--user|--proxy-user)[\s=]+["']?([^\s"':\\]*:[^\s"'\\]*)"#,
    // Every parameter of a URL, because each provider has its own names for keys and signatures.
    r#"[?&#][\w.%\[\]-]+=([^&\s"<>]*[^&\s"'<>:,.)\\])"#,
    // The webhooks of Slack and Discord, and Telegram's bots, have the credential in their path.
    r"hooks\.slack\.com/([\w/]+)",
    r"(?:/api/webhooks/\d+/|/bot\d+:)([\w-]+)",
    // The word after a scheme of HTTP, unless it is an ordinary one with which a sentence continues.
    r"(?:\b(?i:bearer)|\bBasic)\s+((?:\d|[\w.~+/=-]+(?:[A-Z\d_~+/=-]|\.\w)|\w{16})(?:[\w.~+/=-]*[\w~+/=-])?)",
    r#"(?m)\bBearer\s+(\w+)(?:["']|\r?$)"#,
    r"-----BEGIN [A-Z ]*PRIVATE KEY-----([^-]+)",
    // Keys whose issuers mark them with a prefix, and JSON Web Tokens.
    r"\b((?:[sr]k[_-]|whsec_|gh[pousr]_|github_pat_|glpat-|xox[a-z]-|A[KS]IA|AIza|SG\.)[\w.-]{15,}[\w-])",
    r"\b(eyJ[\w-]+\.[\w-]+\.[\w-]*)",
];

/// The start of a URL that ends the text, and may have lost the `@` behind its password.
const CUT_AUTHORITY: &str = r#"://([^\s"@]*)$"#;

fn compile(pattern: &str) -> Regex {
    Regex::new(pattern).expect("the pattern is valid")
}

static EXPRESSIONS: LazyLock<[Regex; FORMS.len()]> = LazyLock::new(|| FORMS.map(compile));
static CUT_EXPRESSION: LazyLock<Regex> = LazyLock::new(|| compile(CUT_AUTHORITY));

pub(super) fn find(text: &str, may_be_cut: bool) -> impl Iterator<Item = Range<usize>> {
    let cut = may_be_cut.then(|| &*CUT_EXPRESSION);
    // Unlike a search for groups, `is_match` allocates nothing.
    (EXPRESSIONS.iter().chain(cut))
        .filter(move |expression| expression.is_match(text))
        .flat_map(move |expression| expression.captures_iter(text))
        .filter_map(|found| Some(found.get(1)?.range()))
}

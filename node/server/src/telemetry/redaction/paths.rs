//! Finds the segments of URL paths that could be tokens.
//!
//! A token in a path, as in a password reset link or a webhook's URL, has neither a name nor a fixed form, and looks
//! like a random id. Every long segment that does not consist of words and numbers therefore counts as one.

use std::ops::Range;
use std::sync::LazyLock;

use regex::Regex;

const TOKEN_BYTES_MIN: usize = 16;

/// Group 1 is the path of a URL, of a call such as `POST host/path` or `Http host/path`, or a text that is only a path.
const PATH: &str = r#"(?:://[^/\s"]+|\b(?:GET|HEAD|POST|PUT|PATCH|DELETE|OPTIONS|Http) [^/\s"]*|^)(/[^\s"'?#<>\\]*)"#;
const SEPARATOR: &str = "%[0-9a-fA-F]{2}|[^0-9a-zA-Z]";
/// A number, an abbreviation, or words in camel case.
const WORD: &str = "^(?:[0-9]{1,10}|[0-9a-zA-Z]{0,3}|[A-Z]{1,15}|[a-zA-Z][a-z]{1,14}(?:[A-Z][a-z]{1,14})*[0-9]{0,2})$";

static EXPRESSIONS: LazyLock<[Regex; 3]> = LazyLock::new(|| {
    [PATH, SEPARATOR, WORD].map(|it| Regex::new(it).expect("the pattern is valid"))
});

pub(super) fn find(text: &str) -> Vec<Range<usize>> {
    let [paths, separator, word] = &*EXPRESSIONS;
    let mut found = Vec::new();
    if !text.contains('/') {
        return found;
    }
    for path in paths.captures_iter(text).filter_map(|groups| groups.get(1)) {
        let mut start = path.start();
        // The punctuation belongs to the sentence around the URL.
        for segment in path
            .as_str()
            .trim_end_matches([':', ',', '.', ';', ')'])
            .split('/')
        {
            if segment.len() >= TOKEN_BYTES_MIN
                && !separator.split(segment).all(|it| word.is_match(it))
            {
                found.push(start..start + segment.len());
            }
            start += segment.len() + 1;
        }
    }
    found
}

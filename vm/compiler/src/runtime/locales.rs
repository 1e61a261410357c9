//! Finds the locales whose data a program needs.
//!
//! In the script's own files, every string that has the form of a language tag counts. Packages have too many short
//! strings for that, so there a string counts only if it is passed to a locale API or is called a locale.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write;

use oxc_ast::AstKind;
use oxc_ast::ast::Expression;

use crate::syntax::literal_text;

/// The constructors and methods that need the data of their first argument. `Collator` and the like accept any locale.
const FORMATTERS: &str = "NumberFormat DateTimeFormat RelativeTimeFormat ListFormat PluralRules DurationFormat \
    toLocaleString toLocaleDateString toLocaleTimeString";
const TAG_BYTES_MAX: usize = 64;
/// The number of locales that a file of a package can add indirectly. More are a catalog, from which callers choose.
const INDIRECT_TAGS_MAX: usize = 8;

/// The language tags of a program.
#[derive(Default)]
pub(super) struct Tags {
    found: BTreeSet<String>,
    /// In the current file, the tags that each variable or property is given.
    assigned: BTreeMap<String, BTreeSet<String>>,
    /// In the current file, the variables and properties that are passed as locales.
    passed: BTreeSet<String>,
    /// The same for all package files, for names such as `DEFAULT_TAG` that one file exports and another uses.
    constants: BTreeMap<String, BTreeSet<String>>,
    passed_constants: BTreeSet<String>,
}

/// Returns the locale of a call such as `new Intl.NumberFormat(locale)` or `x.toLocaleString(locale)`.
pub(crate) fn locale_argument(node: AstKind<'_>) -> Option<&Expression<'_>> {
    let (callee, arguments) = match node {
        AstKind::CallExpression(it) => (&it.callee, &it.arguments),
        AstKind::NewExpression(it) => (&it.callee, &it.arguments),
        _ => return None,
    };
    let argument = arguments.first()?.as_expression()?;
    let name = match callee.get_member_expr() {
        Some(member) => member.static_property_name()?,
        None => callee.get_identifier_reference()?.name.as_str(),
    };
    let may_match =
        name.ends_with("Format") || name.ends_with("Rules") || name.starts_with("toLocale");
    (may_match && FORMATTERS.split_whitespace().any(|it| it == name)).then_some(argument)
}

/// Returns whether a variable or property has a name such as `locale` or `DEFAULT_LOCALE`.
pub(crate) fn is_locale_name(name: &str) -> bool {
    let name = name.strip_suffix(['s', 'S']).unwrap_or(name);
    ["locale", "Locale", "LOCALE"]
        .iter()
        .any(|end| name.ends_with(end))
}

/// Returns whether a locale exists, but Troupe has no data for it.
pub(crate) fn is_unavailable(text: &str) -> bool {
    let Some(tag) = canonical(text).filter(|tag| !matches!(tag.as_str(), "en" | "en-US")) else {
        return false;
    };
    let table = runtime_files::library("intl-tags.cjs").unwrap_or_default();
    // Its table of existing locales has the kinds `f` for a file, `p` for the data of a prefix, and `n` for none.
    let kind_of = |prefix: &str| {
        let is_listed = |kind: &char| table.contains(&format!(" {prefix}={kind} "));
        ['f', 'p', 'n'].into_iter().find(is_listed)
    };
    prefixes(&tag).rev().find_map(kind_of) == Some('n')
}

/// Returns `de` and `de-AT` for `de-AT`.
fn prefixes(tag: &str) -> impl DoubleEndedIterator<Item = &str> {
    let shorter = tag.match_indices('-').map(|(at, _)| &tag[..at]);
    shorter.chain([tag])
}

/// Returns a text in the letter case of a language tag, if it has the form of one.
fn canonical(text: &str) -> Option<String> {
    let language = text.split('-').next().unwrap_or_default();
    let is_tag = matches!(language.len(), 2 | 3)
        && text.len() <= TAG_BYTES_MAX
        && language.bytes().all(|byte| byte.is_ascii_alphabetic())
        && text
            .bytes()
            .all(|byte| byte.is_ascii_alphanumeric() || byte == b'-');
    let subtags = text
        .split('-')
        .enumerate()
        .map(|(at, subtag)| match subtag.len() {
            2 if at > 0 => subtag.to_ascii_uppercase(),
            4 => subtag[..1].to_ascii_uppercase() + &subtag[1..].to_ascii_lowercase(),
            _ => subtag.to_ascii_lowercase(),
        });
    is_tag.then(|| subtags.collect::<Vec<_>>().join("-"))
}

/// Returns the expressions from which a locale is chosen, as in `[a, b ?? c]`.
fn alternatives<'e, 'a>(expression: &'e Expression<'a>) -> Vec<&'e Expression<'a>> {
    let (mut open, mut found) = (vec![expression], Vec::new());
    while let Some(next) = open.pop() {
        match next.get_inner_expression() {
            Expression::ConditionalExpression(it) => open.extend([&it.consequent, &it.alternate]),
            Expression::LogicalExpression(it) => open.extend([&it.left, &it.right]),
            Expression::ArrayExpression(it) => {
                open.extend(it.elements.iter().filter_map(|it| it.as_expression()));
            }
            Expression::ObjectExpression(it) => {
                let values = it
                    .properties
                    .iter()
                    .filter_map(|it| Some(&it.as_property()?.value));
                found.extend(values);
            }
            Expression::ComputedMemberExpression(it) => open.push(&it.object),
            other => found.push(other),
        }
    }
    found
}

impl Tags {
    /// Adds a string of the script or its settings. A word in capitals, such as `DE`, is more likely a country.
    pub(super) fn add(&mut self, text: &str) {
        if text.bytes().take(2).all(|byte| byte.is_ascii_lowercase()) {
            self.found.extend(canonical(text));
        }
    }

    pub(super) fn visit(&mut self, node: AstKind<'_>, is_own: bool) {
        for locale in locale_argument(node).into_iter().flat_map(alternatives) {
            let member = locale
                .get_member_expr()
                .and_then(|it| it.static_property_name());
            let name = member.or_else(|| Some(locale.get_identifier_reference()?.name.as_str()));
            self.passed.extend(name.map(str::to_owned));
            self.found.extend(literal_text(locale).and_then(canonical));
        }
        let (name, value) = match node {
            AstKind::StringLiteral(it) if is_own => return self.add(&it.value),
            AstKind::TemplateLiteral(it) if is_own => {
                return self.add(it.single_quasi().map_or("", |it| it.as_str()));
            }
            _ if is_own => return,
            AstKind::VariableDeclarator(it) => (
                it.id.get_identifier_name().map(|it| it.as_str()),
                it.init.as_ref(),
            ),
            AstKind::FormalParameter(it) => (
                it.pattern.get_identifier_name().map(|it| it.as_str()),
                it.initializer.as_deref(),
            ),
            AstKind::AssignmentPattern(it) => (
                it.left.get_identifier_name().map(|it| it.as_str()),
                Some(&it.right),
            ),
            AstKind::AssignmentExpression(it) => (it.left.get_identifier_name(), Some(&it.right)),
            AstKind::ObjectProperty(it) => (key_name(&it.key), Some(&it.value)),
            AstKind::PropertyDefinition(it) => (key_name(&it.key), it.value.as_ref()),
            _ => return,
        };
        let (Some(name), Some(value)) = (name, value) else {
            return;
        };
        let texts = alternatives(value).into_iter().filter_map(literal_text);
        for tag in texts.filter_map(canonical) {
            self.assigned
                .entry(name.to_owned())
                .or_default()
                .insert(tag);
        }
    }

    pub(super) fn end_file(&mut self) {
        let passed = std::mem::take(&mut self.passed);
        for (name, tags) in std::mem::take(&mut self.assigned) {
            if tags.len() > INDIRECT_TAGS_MAX {
                continue;
            }
            if is_locale_name(&name) || passed.contains(&name) {
                self.found.extend(tags);
            } else if is_constant_name(&name) {
                self.constants.entry(name).or_default().extend(tags);
            }
        }
        self.passed_constants
            .extend(passed.into_iter().filter(|name| is_constant_name(name)));
    }

    /// Returns whether a tag has a region, which an ordinary short word such as `id` lacks.
    pub(super) fn has_region(&self) -> bool {
        let mut subtags = self.found.iter().flat_map(|tag| tag.split('-').skip(1));
        subtags.any(|it| it.len() == 2 && it.bytes().all(|byte| byte.is_ascii_uppercase()))
    }

    /// Returns an object with the data of English, and of each locale that the program names, with its parents.
    pub(super) fn to_source(&self) -> String {
        let constants = self
            .passed_constants
            .iter()
            .filter_map(|name| self.constants.get(name));
        let tags = self.found.iter().chain(constants.flatten());
        let tags: BTreeSet<&str> = tags.flat_map(|tag| prefixes(tag)).chain(["en"]).collect();
        let mut object = "{\n".to_owned();
        for tag in tags {
            if runtime_files::library(&format!("locales/{tag}.cjs")).is_some() {
                let _ = writeln!(
                    object,
                    "  \"{tag}\": require(\"/libraries/locales/{tag}.cjs\"),"
                );
            }
        }
        object + "}"
    }
}

/// A minifier gives the same short names to unrelated variables, so they do not match across files.
fn is_constant_name(name: &str) -> bool {
    name.len() > 2 && !name.contains(char::is_lowercase)
}

fn key_name<'a>(key: &oxc_ast::ast::PropertyKey<'a>) -> Option<&'a str> {
    match key.static_name()? {
        std::borrow::Cow::Borrowed(name) => Some(name),
        std::borrow::Cow::Owned(_) => None,
    }
}

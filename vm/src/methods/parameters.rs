//! Reads the parameter list at the start of a function's source.
//!
//! Bytecode does not show that a parameter is optional, and replicas have no parser. Every stored program has its source.

/// Whether a parameter needs an argument.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Need {
    Optional,
    Required,
    /// It has neither a type nor a default.
    Unknown,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Parameter {
    /// `cents`, `...items`, or the keys of a pattern, as in `{id, cents}`.
    pub(super) name: String,
    pub(super) need: Need,
    /// Its type, if the annotation or the default shows one of [`PRIMITIVES`].
    primitive: Option<&'static str>,
}

const PRIMITIVES: [&str; 4] = ["bigint", "boolean", "number", "string"];

/// The parts of names that unrelated parameters often share.
const COMMON_PARTS: [&str; 4] = ["id", "ids", "key", "name"];

fn is_letter(letter: char) -> bool {
    letter.is_alphanumeric() || matches!(letter, '_' | '$')
}

impl Parameter {
    /// Returns the shortest text from which [`read`] gets it back.
    pub(super) fn text(&self) -> String {
        let mark = match self.need {
            Need::Optional if self.primitive.is_some() => "?:",
            Need::Optional => "?",
            Need::Required => ":",
            Need::Unknown => "",
        };
        format!("{}{mark}{}", self.name, self.primitive.unwrap_or_default())
    }

    /// A named type or `unknown` may include `undefined`, which a stub leaves out.
    pub(super) fn excludes_undefined(&self) -> bool {
        self.need == Need::Required && (self.primitive.is_some() || self.form() == Some('{'))
    }

    /// A leading underscore only marks a parameter as unused.
    fn words(&self) -> impl Iterator<Item = &str> {
        let words = self.name.split(|letter| !is_letter(letter));
        words
            .map(|word| word.trim_start_matches('_'))
            .filter(|word| !word.is_empty())
    }

    pub(super) fn shares_name_with(&self, other: &Parameter) -> bool {
        self.words().any(|word| other.words().any(|it| it == word))
    }

    /// Splits a name such as `amountCents` or `amount_cents`.
    fn parts(&self) -> Vec<String> {
        let mut separated = String::new();
        let mut follows_lowercase = false;
        for letter in self.name.chars() {
            if follows_lowercase && letter.is_ascii_uppercase() {
                separated.push('_');
            }
            follows_lowercase = letter.is_ascii_lowercase();
            separated.push(letter.to_ascii_lowercase());
        }
        let parts = separated.split('_').filter(|it| !it.is_empty());
        parts.map(str::to_owned).collect()
    }

    /// Counts the parts that two names have in common. `userId` resembles `id`, but not `couponId`.
    pub(super) fn likeness(&self, other: &Parameter) -> usize {
        let others = other.parts();
        let mut parts = self.parts();
        let shorter = parts.len().min(others.len());
        parts.retain(|it| others.contains(it));
        if parts.len() < shorter {
            parts.retain(|it| !COMMON_PARTS.contains(&it.as_str()));
        }
        parts.len()
    }

    /// Returns `{` for a pattern, and `.` for a rest parameter.
    pub(super) fn form(&self) -> Option<char> {
        self.name.chars().next().filter(|first| !is_letter(*first))
    }

    /// The keys of a pattern are part of the argument, so they cannot be renamed. A rename keeps the type.
    pub(super) fn can_rename(&self, old: &Parameter) -> bool {
        let types = self.primitive.zip(old.primitive);
        self.form() == old.form()
            && self.form() != Some('{')
            && types.is_none_or(|(new, old)| new == old)
    }

    fn has_words_of(&self, other: &Parameter) -> bool {
        other.words().all(|word| self.words().any(|it| it == word))
    }

    /// Returns whether it has the name and the form of an older parameter. A pattern may either gain or lose keys.
    pub(super) fn continues(&self, old: &Parameter) -> bool {
        self.name == old.name
            || (self.form() == old.form()
                && self.shares_name_with(old)
                && (self.has_words_of(old) || old.has_words_of(self)))
    }
}

/// Returns the length of the string or regular expression with which `text` starts.
fn quoted_length(text: &str, quote: char) -> usize {
    let mut letters = text.char_indices().skip(1);
    while let Some((at, letter)) = letters.next() {
        if letter == quote {
            return at + 1;
        }
        if letter == '\\' {
            letters.next();
        }
    }
    text.len()
}

/// Iterates over words, literals and punctuation, without comments.
fn tokens(mut text: &str) -> impl Iterator<Item = &str> {
    let mut expects_value = false;
    std::iter::from_fn(move || {
        loop {
            text = text.trim_start();
            let end = match text.get(..2) {
                Some("//") => "\n",
                Some("/*") => "*/",
                _ => break,
            };
            text = text[2..].split_once(end)?.1;
        }
        let length = match text.chars().next()? {
            quote @ ('"' | '\'' | '`') => quoted_length(text, quote),
            '/' if expects_value => quoted_length(text, '/'),
            _ if text.starts_with("=>") => 2,
            _ if text.starts_with("...") => 3,
            first if is_letter(first) => text.find(|it| !is_letter(it)).unwrap_or(text.len()),
            other => other.len_utf8(),
        };
        let (token, rest) = text.split_at(length);
        text = rest;
        expects_value = matches!(token, "=" | "(" | "[" | "," | ":" | "=>");
        Some(token)
    })
}

/// Returns the tokens up to the end of the bracket that has just opened.
fn enclosed<'s>(tokens: &mut impl Iterator<Item = &'s str>) -> Vec<&'s str> {
    let mut depth = 1;
    let inside = tokens.take_while(|token| {
        match *token {
            "(" | "[" | "{" => depth += 1,
            ")" | "]" | "}" => depth -= 1,
            _ => {}
        }
        depth > 0
    });
    inside.collect()
}

/// A token outside all brackets, and the tokens that it encloses.
type Group<'s> = (&'s str, Vec<&'s str>);

/// Groups tokens by their brackets, and drops type arguments.
fn groups(tokens: Vec<&str>) -> Vec<Group<'_>> {
    let mut tokens = tokens.into_iter();
    let mut groups = Vec::new();
    let mut angles = Vec::new();
    while let Some(token) = tokens.next() {
        match token {
            "(" | "[" | "{" => groups.push((token, enclosed(&mut tokens))),
            "<" => angles.push(groups.len()),
            ">" => groups.truncate(angles.pop().unwrap_or(usize::MAX)),
            _ => groups.push((token, Vec::new())),
        }
        // Type arguments have no `=`, so an open `<` was a comparison.
        if token == "=" {
            angles.clear();
        }
    }
    groups
}

fn primitive(parts: &[Group<'_>]) -> Option<&'static str> {
    let start = parts.iter().position(|it| matches!(it.0, ":" | "="))?;
    match &parts[start..] {
        [(":", _), (name, _)] | [(":", _), (name, _), ("=", _), ..] => {
            PRIMITIVES.into_iter().find(|it| it == name)
        }
        [("=", _), ("true" | "false", _)] => Some("boolean"),
        [("=", _), (value, _)] if value.starts_with(['"', '\'', '`']) => Some("string"),
        [("=", _), (value, _)] if value.bytes().all(|it| it.is_ascii_digit()) => Some("number"),
        _ => None,
    }
}

fn parameter(parts: &[Group<'_>]) -> Option<Parameter> {
    let name = match parts {
        [] | [("this", _), ..] => return None,
        [("@", _), _, ("(", _), rest @ ..] | [("@", _), _, rest @ ..] => return parameter(rest),
        [("...", _), rest @ ..] => format!("...{}", parameter(rest)?.name),
        [("{" | "[", inside), ..] => {
            let inside = groups(inside.clone());
            let keys = inside
                .split(|it| it.0 == ",")
                .filter_map(|it| Some(it.first()?.0));
            format!(
                "{{{}}}",
                Vec::from_iter(keys.filter(|key| key.starts_with(is_letter))).join(", ")
            )
        }
        [(name, _), ..] => (*name).to_owned(),
    };
    let has = |tokens: &[&str]| parts.iter().any(|it| tokens.contains(&it.0));
    let need = if has(&["?", "=", "...", "undefined"]) {
        Need::Optional
    } else if has(&[":", "{", "["]) {
        Need::Required
    } else {
        Need::Unknown
    };
    Some(Parameter {
        name,
        need,
        primitive: primitive(parts),
    })
}

pub(super) fn read(source: &str) -> Vec<Parameter> {
    let mut tokens = tokens(source);
    let mut previous = "";
    let mut is_decorator = false;
    let mut angles = 0;
    while let Some(token) = tokens.next() {
        match token {
            "(" if angles == 0 && !is_decorator => {
                let list = groups(enclosed(&mut tokens));
                return list.split(|it| it.0 == ",").filter_map(parameter).collect();
            }
            "=>" if angles == 0 => return Vec::from_iter(parameter(&[(previous, Vec::new())])),
            "(" | "[" | "{" => drop(enclosed(&mut tokens)),
            "<" => angles += 1,
            ">" => angles -= 1,
            _ => {}
        }
        is_decorator =
            token == "@" || (is_decorator && (token == "." || matches!(previous, "@" | ".")));
        previous = token;
    }
    Vec::new()
}

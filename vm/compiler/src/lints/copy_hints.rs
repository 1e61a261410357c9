//! Builds hints that show how to copy an immutable value, such as a state or message, instead of mutating it.

use vm::source::Span;

use super::callbacks::Role;
use crate::syntax::parsed::File;

/// The form of a mutation.
pub(super) enum Mutation {
    /// `s.n = 1`. For a compound assignment such as `s.n += 1`, `operator` is `+`.
    Assigned { operator: &'static str, value: Span },
    /// `s.n++` or `s.n--`, with the operator `+` or `-`.
    Updated(&'static str),
    /// `s.list.push(1)`
    Called {
        object: Span,
        method: String,
        arguments: Vec<Span>,
    },
    /// `Object.assign(s, …)`
    Merged,
}

impl Mutation {
    /// Returns the receiver of a method call.
    pub(super) fn object(&self) -> Option<Span> {
        match self {
            Mutation::Called { object, .. } => Some(*object),
            _ => None,
        }
    }
}

/// Mutating methods and their copying equivalents. `LIST` and `ARGS` are placeholders.
const METHODS: &[(&str, &str)] = &[
    ("push", "[...LIST, ARGS]"),
    ("pop", "LIST.slice(0, -1)"),
    ("shift", "LIST.slice(1)"),
    ("unshift", "[ARGS, ...LIST]"),
    ("splice", "LIST.toSpliced(ARGS)"),
    ("sort", "LIST.toSorted(ARGS)"),
    ("reverse", "LIST.toReversed()"),
    ("fill", "LIST.map(() => ARGS)"),
    ("copyWithin", "[...LIST].copyWithin(ARGS)"),
    ("set", "new Map([...LIST, [ARGS]])"),
    ("add", "new Set([...LIST, ARGS])"),
    (
        "delete",
        "new Map([...LIST].filter(([key]) => key !== ARGS))",
    ),
    ("clear", "new Map()"),
];

pub(super) fn is_mutating_method(method: &str) -> bool {
    METHODS.iter().any(|(name, _)| *name == method) || is_date_setter(method)
}

fn is_date_setter(method: &str) -> bool {
    let rest = method.strip_prefix("set");
    rest.is_some_and(|rest| rest.starts_with(|first: char| first.is_ascii_uppercase()))
}

/// Returns a hint that shows the copying form of a mutation.
pub(super) fn hint(file: &File<'_, '_>, role: Role, changed: Span, mutation: &Mutation) -> String {
    let path = file.text(changed);
    match mutation {
        Mutation::Assigned {
            operator: "",
            value,
        } if role == Role::Predicate => {
            format!("to compare, write `{path} === {}`", file.text(*value))
        }
        Mutation::Assigned {
            operator: "",
            value,
        } => copied(path, file.text(*value)),
        Mutation::Assigned { operator, value } => {
            copied(path, &format!("{path} {operator} {}", file.text(*value)))
        }
        Mutation::Updated(sign) => copied(path, &format!("{path} {sign} 1")),
        Mutation::Merged => format!("copy it: `{{ ...{path}, … }}`"),
        Mutation::Called {
            object,
            method,
            arguments,
        } => {
            let list = file.text(*object);
            let arguments: Vec<&str> = arguments.iter().map(|span| file.text(*span)).collect();
            let known = METHODS.iter().find(|(name, _)| name == method);
            let form = known.map_or("new Date(LIST)", |(_, form)| form);
            let form = form
                .replace("ARGS", &arguments.join(", "))
                .replace("LIST", list);
            if role == Role::Updater && list.contains('.') && !is_date_setter(method) {
                copied(list, &form)
            } else {
                format!("use `{form}`, which returns a copy")
            }
        }
    }
}

/// Rewrites `s.a.b = 1` as `{ ...s, a: { ...s.a, b: 1 } }` if the path consists of plain names.
fn copied(path: &str, value: &str) -> String {
    let names: Vec<&str> = path.split('.').collect();
    let is_name = |name: &&str| {
        let mut signs = name.chars();
        signs.all(|sign| sign.is_alphanumeric() || matches!(sign, '_' | '$'))
    };
    if names.last() == Some(&"length") {
        return "return a shorter copy: `list.slice(0, length)`".to_owned();
    }
    if names.len() < 2 || names.len() > 4 || !names.iter().all(is_name) {
        return "return a modified copy: `{ ...object, [key]: value }` or `list.with(index, value)`"
            .to_owned();
    }
    let mut copy = value.to_owned();
    for at in (1..names.len()).rev() {
        copy = format!("{{ ...{}, {}: {copy} }}", names[..at].join("."), names[at]);
    }
    format!("return a copy: `({copy})`")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths_of_names_are_copied_from_the_inside_out() {
        assert_eq!(copied("s.n", "1"), "return a copy: `({ ...s, n: 1 })`");
        assert_eq!(
            copied("s.a.b", "…"),
            "return a copy: `({ ...s, a: { ...s.a, b: … } })`"
        );
        for other in ["s[0]", "get(x).n", "s", "s.a.b.c.d"] {
            assert!(
                copied(other, "1").starts_with("return a modified copy"),
                "{other}"
            );
        }
    }
}

//! [`Term`]: the expression that has produced a value on a function's stack.
//!
//! Terms are rebuilt from bytecode and use names instead of indices, so they ignore comments, layout and types, and can
//! be compared across programs.

use std::rc::Rc;

use js::data::{Data, PropertyTable};

/// The length in bytes at which labels are truncated.
const LABEL_BYTES_MAX: usize = 160;

#[derive(Debug)]
pub(super) struct Term {
    /// The expression without the details that an edit may change, such as `bank.charge` or `call(Bank)`.
    pub(super) label: String,
    /// A hash of the whole expression.
    pub(super) hash: u64,
    /// The first instruction of the expression.
    pub(super) start: u32,
    pub(super) kind: Kind,
}

pub(super) type Terms = Vec<Rc<Term>>;

#[derive(Debug)]
pub(super) enum Kind {
    Literal(Data),
    Array(Terms),
    Object(Vec<(String, Rc<Term>)>),
    Function(u32),
    /// A name of the script API.
    Api,
    Global,
    Module(u32),
    Parameter(u16),
    Member(Rc<Term>, String),
    Call(Rc<Term>, Terms),
    New(Rc<Term>, Terms),
    /// The iterator of a loop or of a destructuring.
    Cursor,
    /// The value that a handler receives.
    Thrown,
    Other,
}

/// Hashes a token and the hashes of its parts.
pub(super) fn hash(token: &str, parts: impl IntoIterator<Item = u64>) -> u64 {
    let mut hasher = blake3::Hasher::new();
    hasher.update(token.as_bytes());
    for part in parts {
        hasher.update(&part.to_le_bytes());
    }
    let hash = hasher.finalize();
    hash.as_bytes()
        .first_chunk()
        .copied()
        .map_or(0, u64::from_le_bytes)
}

impl Term {
    pub(super) fn new(mut label: String, hash: u64, start: u32, kind: Kind) -> Rc<Term> {
        label.truncate(label.floor_char_boundary(LABEL_BYTES_MAX));
        Rc::new(Term {
            label,
            hash,
            start,
            kind,
        })
    }

    pub(super) fn property(&self, name: &str) -> Option<&Rc<Term>> {
        let Kind::Object(properties) = &self.kind else {
            return None;
        };
        let found = properties.iter().rfind(|(key, _)| key == name);
        found.map(|(_, value)| value)
    }

    /// Returns the sorted keys of an object literal.
    pub(super) fn keys(&self) -> Option<Vec<&str>> {
        let Kind::Object(properties) = &self.kind else {
            return None;
        };
        let mut keys: Vec<&str> = properties.iter().map(|(key, _)| key.as_str()).collect();
        keys.sort_unstable();
        Some(keys)
    }

    /// Returns the arguments if the term calls this function of the script API.
    pub(super) fn arguments_of(&self, name: &str) -> Option<&[Rc<Term>]> {
        match &self.kind {
            Kind::Call(callee, arguments)
                if matches!(callee.kind, Kind::Api) && callee.label == name =>
            {
                Some(arguments)
            }
            _ => None,
        }
    }

    /// Returns the name that the option `as` gives to a `call` or `send`.
    pub(super) fn step_name(&self) -> Option<&str> {
        let arguments = self
            .arguments_of("call")
            .or_else(|| self.arguments_of("send"))?;
        Some(&arguments.get(2)?.property("as")?.label)
    }

    /// Returns the value of a literal, an empty collection, or an array or object of those. `module` gives the value of
    /// a module constant.
    pub(super) fn literal(&self, module: &impl Fn(u32) -> Option<Data>) -> Option<Data> {
        match &self.kind {
            Kind::Literal(data) => Some(data.clone()),
            Kind::Module(variable) => module(*variable),
            Kind::Array(items) => {
                let items = items.iter().map(|item| item.literal(module));
                Data::array(items.collect::<Option<_>>()?).ok()
            }
            Kind::Object(properties) => {
                let mut table = PropertyTable::default();
                for (key, value) in properties {
                    table.insert(key.as_str().into(), value.literal(module)?);
                }
                Data::object(table).ok()
            }
            Kind::New(class, arguments)
                if arguments.is_empty() && matches!(class.kind, Kind::Global) =>
            {
                match class.label.as_str() {
                    "Map" => Data::map(Vec::new()).ok(),
                    "Set" => Data::set(Vec::new()).ok(),
                    _ => None,
                }
            }
            _ => None,
        }
    }

    /// Returns whether the term creates an object that code typically modifies later.
    pub(super) fn is_container(&self) -> bool {
        matches!(self.kind, Kind::Array(_) | Kind::Object(_) | Kind::New(..))
            || self.arguments_of("state").is_some()
    }
}

/// Returns the label of a call, which includes the arguments that identify its target or the layout of its result.
pub(super) fn call_label(callee: &Term, arguments: &[Rc<Term>]) -> String {
    let name = callee.label.as_str();
    let first = arguments.first().map_or("", |first| first.label.as_str());
    match (&callee.kind, name) {
        (Kind::Api, "call" | "send") => {
            let kind = arguments
                .get(1)
                .and_then(|message| message.property("type"));
            match kind {
                Some(kind) => format!("{name}({first}, {})", kind.label),
                None => format!("{name}({first})"),
            }
        }
        (
            Kind::Api,
            "remote" | "worker" | "spawn" | "kill" | "cancel" | "race" | "forEach" | "waitForValue"
            | "stateOf",
        ) => format!("{name}({first})"),
        _ if name.starts_with("Promise.") => format!("{name}({first})"),
        _ => format!("{name}()"),
    }
}

/// Returns whether a call is known to have no effect, so that it says little about the waits around it.
pub(super) fn is_pure(callee: &Term) -> bool {
    const METHODS: &[&str] = &[
        "at",
        "concat",
        "endsWith",
        "entries",
        "every",
        "filter",
        "find",
        "findIndex",
        "flatMap",
        "getTime",
        "has",
        "includes",
        "indexOf",
        "join",
        "keys",
        "map",
        "reduce",
        "slice",
        "some",
        "split",
        "startsWith",
        "toFixed",
        "toISOString",
        "toLowerCase",
        "toString",
        "toUpperCase",
        "trim",
        "values",
    ];
    let name = callee.label.as_str();
    match &callee.kind {
        Kind::Api => matches!(name, "remote" | "worker" | "sender" | "stateOf"),
        Kind::Global => name.starts_with(char::is_uppercase) || name.starts_with("parse"),
        Kind::Member(holder, method) => match holder.kind {
            Kind::Global => {
                name != "Object.assign"
                    && !matches!(holder.label.as_str(), "Reflect" | "globalThis")
            }
            _ => METHODS.contains(&method.as_str()),
        },
        _ => false,
    }
}

//! Tagged values: the parts of a message that JSON cannot express, such as a `Date` or a `Map`.
//!
//! A sender often cannot know whether its receiver is a worker that preserves values, so one message must serve every
//! receiver. It is ordinary data in which only those parts are tagged. A receiver either revives them, or gets their
//! [plain form](Data::to_plain). If that would lose data, the message is [refused](Data::refusal).
//!
//! A tagged value is an array of its parts with one named property, which neither JSON nor another message can produce.

use super::{Data, PropertyTable, TooDeep};
use crate::text::Text;
use crate::text::number::number_to_text;

/// The name of the property that holds the tag.
pub const TAG_PROPERTY: &str = "$troupe:tag";

/// The type of a tagged value. Each variant's comment lists its parts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Tag {
    /// None.
    Undefined,
    /// `"NaN"`, `"Infinity"`, `"-Infinity"` or `"-0"`.
    Number,
    /// The time in milliseconds, or `null` if it is invalid.
    Date,
    /// The decimal digits.
    BigInt,
    /// The source, and the bits of the flags.
    RegExp,
    /// An array of key and value for each entry.
    Map,
    /// The values.
    Set,
    /// The bytes in Base64, and the name of the class.
    Bytes,
    /// An object of `name`, `message` and the enumerable properties, and one of `cause` and `errors`.
    Error,
    /// The JSON form of an object that has behaviour of its own, and a description of that object.
    Instance,
    /// The value of a failure as other receivers get it, and as it was thrown.
    Thrown,
    /// The identity of the user who has sent a message. Only a node creates it, so it proves that identity.
    User,
}

/// The stored name of each tag, in the order of the variants.
const NAMES: [(Tag, &str); 12] = [
    (Tag::Undefined, "undefined"),
    (Tag::Number, "Number"),
    (Tag::Date, "Date"),
    (Tag::BigInt, "BigInt"),
    (Tag::RegExp, "RegExp"),
    (Tag::Map, "Map"),
    (Tag::Set, "Set"),
    (Tag::Bytes, "Bytes"),
    (Tag::Error, "Error"),
    (Tag::Instance, "Instance"),
    (Tag::Thrown, "Thrown"),
    (Tag::User, "User"),
];

impl Tag {
    /// Returns the stored name.
    pub fn name(self) -> &'static str {
        NAMES[self as usize].1
    }

    /// Returns the tag with a stored name.
    pub fn named(name: &str) -> Option<Tag> {
        NAMES
            .iter()
            .find(|(_, known)| *known == name)
            .map(|(tag, _)| *tag)
    }

    /// Creates a value with this tag.
    pub fn with(self, parts: Vec<Data>) -> Result<Data, TooDeep> {
        let named = [(Text::from(TAG_PROPERTY), Data::from(self.name()))];
        Data::array_with(parts, named.into_iter().collect())
    }
}

/// A part of a message that cannot reach its receiver unchanged. Its text can be stored in a failure.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Refusal {
    path: String,
    problem: String,
}

impl Refusal {
    pub(crate) fn new(found: &str, reason: &str) -> Refusal {
        Refusal {
            path: String::new(),
            problem: format!("{found}, {reason}"),
        }
    }

    pub(crate) fn of_instance(found: &str) -> Refusal {
        Refusal::new(
            found,
            "which would not arrive intact; send its data as a plain value",
        )
    }

    pub(crate) fn in_property(mut self, name: &Text) -> Refusal {
        self.path.insert_str(0, &format!(".{}", name.slice(0, 100)));
        self
    }

    pub(crate) fn in_item(mut self, index: usize) -> Refusal {
        self.path.insert_str(0, &format!("[{index}]"));
        self
    }
}

impl std::fmt::Display for Refusal {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self.path.trim_start_matches('.') {
            "" => write!(out, "the value is {}", self.problem),
            path => write!(out, "`{path}` is {}", self.problem),
        }
    }
}

impl Data {
    /// Returns the tag and the parts, if this is a tagged value.
    #[inline]
    pub fn as_tagged(&self) -> Option<(Tag, &[Data])> {
        let Data::Array(array) = self else {
            return None;
        };
        let name = array.named()?.get(&TAG_PROPERTY.into())?.as_text()?;
        Some((Tag::named(name.as_ascii()?)?, array.items()))
    }

    /// Returns whether the value is or contains a tagged value.
    pub fn has_tags(&self) -> bool {
        let in_table =
            |table: &PropertyTable<Data>| table.iter().any(|(_, value)| value.has_tags());
        self.shape().needs_normalising
            && match self {
                Data::Array(array) => {
                    self.as_tagged().is_some() || array.items().iter().any(Data::has_tags)
                }
                Data::Object(object) => in_table(object.properties()),
                Data::Error(error) => in_table(error.properties()),
                _ => false,
            }
    }

    /// Returns the message as a sender that does not preserve values would have sent it. The values that such a sender
    /// rejects become arrays or strings, for display.
    #[must_use]
    pub fn to_plain(&self) -> Data {
        self.untagged(Losses::Replace)
    }

    /// Like [`Data::to_plain`], but keeps NaN, infinities and invalid dates, for a command tree to compute with.
    #[must_use]
    pub fn to_plain_without_loss(&self) -> Data {
        self.untagged(Losses::Keep)
    }

    fn untagged(&self, losses: Losses) -> Data {
        if !self.has_tags() {
            return self.clone();
        }
        let is_kept = losses == Losses::Keep;
        let plain = match (self.as_tagged(), self) {
            (Some((Tag::Number, [text])), _) if *text == Data::from("-0") => Ok(Data::Number(0.0)),
            (Some((Tag::Number, [Data::Text(text)])), _) if is_kept => {
                Ok(Data::from(text.to_string().parse().unwrap_or(f64::NAN)))
            }
            (Some((Tag::Date, [Data::Null])), _) if is_kept => Ok(Data::Date(f64::NAN)),
            (Some((Tag::Undefined | Tag::Number, _)), _) => Ok(Data::Null),
            (Some((Tag::Date, [Data::Number(time)])), _) => {
                Ok(crate::text::date::iso_time(*time).map_or(Data::Null, Data::text))
            }
            (Some((Tag::Map | Tag::Set, _)) | None, Data::Array(array)) => {
                Data::array(array.items().iter().map(|it| it.untagged(losses)).collect())
            }
            (Some((_, [first, ..])), _) => Ok(first.untagged(losses)),
            (_, Data::Object(object)) => Data::object(plain_table(object.properties(), losses)),
            (_, Data::Error(error)) => {
                Data::error(error.kind, plain_table(error.properties(), losses))
            }
            _ => Ok(Data::Null),
        };
        plain.expect("the plain form is no deeper than the value")
    }

    /// Returns whether a property with this value is absent from the plain form.
    pub fn is_omitted(&self) -> bool {
        matches!(
            self.as_tagged(),
            Some((Tag::Undefined, _) | (Tag::Thrown, [Data::Error(_), _]))
        )
    }

    /// Returns the first part that a receiver cannot get, depending on whether it preserves values. A failure is never
    /// refused, because that would hide it.
    pub fn refusal(&self, preserves_values: bool) -> Option<Refusal> {
        if !self.shape().needs_normalising {
            return None;
        }
        let not_json = |found: &str| {
            Some(Refusal::new(
                found,
                "but the receiver accepts only JSON; convert it to an array, an object or a string",
            ))
        };
        match (self.as_tagged(), self) {
            (Some((Tag::Thrown, _)), _) => None,
            (Some((Tag::Instance, [_, Data::Text(found)])), _) if preserves_values => {
                Some(Refusal::of_instance(&found.to_string_lossy()))
            }
            (Some((Tag::Bytes, _)), _) if !preserves_values => not_json("binary data"),
            (Some((tag @ (Tag::BigInt | Tag::RegExp | Tag::Map | Tag::Set), _)), _)
                if !preserves_values =>
            {
                not_json(&format!("a {}", tag.name()))
            }
            (Some((Tag::Error, [fields, hidden])), _) => fields
                .refusal(preserves_values)
                .or_else(|| hidden.refusal(true).filter(|_| preserves_values)),
            _ => self.find_in_parts(|part| part.refusal(preserves_values)),
        }
    }

    /// Returns the first number or date that the plain form would replace with `null`.
    pub fn loss(&self) -> Option<Refusal> {
        if !self.shape().needs_normalising {
            return None;
        }
        match self.as_tagged() {
            Some((Tag::Error, [fields, _])) => fields.loss(),
            Some(_) => self.own_loss(),
            None => self.own_loss().or_else(|| self.find_in_parts(Data::loss)),
        }
    }

    /// Like [`Data::loss`], without looking into arrays and objects. The value need not be tagged.
    pub(crate) fn own_loss(&self) -> Option<Refusal> {
        let found = match (self.as_tagged(), self) {
            (Some((Tag::Number, [Data::Text(text)])), _) if text.as_ascii() != Some("-0") => {
                text.to_string()
            }
            (_, Data::Number(number)) if !number.is_finite() => number_to_text(*number).to_string(),
            (Some((Tag::Date, [Data::Null])), _) => "an invalid date".to_owned(),
            (_, Data::Date(time)) if time.is_nan() => "an invalid date".to_owned(),
            _ => return None,
        };
        Some(Refusal::new(&found, "which JSON would replace with `null`"))
    }

    fn find_in_parts(&self, find: impl Fn(&Data) -> Option<Refusal>) -> Option<Refusal> {
        match self {
            Data::Array(array) => (array.items().iter().enumerate())
                .find_map(|(at, item)| Some(find(item)?.in_item(at))),
            Data::Object(object) => (object.properties().iter())
                .find_map(|(name, value)| Some(find(value)?.in_property(name))),
            _ => None,
        }
    }
}

/// The handling of the numbers and dates that JSON replaces with `null`.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Losses {
    Replace,
    Keep,
}

fn plain_table(properties: &PropertyTable<Data>, losses: Losses) -> PropertyTable<Data> {
    let present = properties.iter().filter(|(_, value)| !value.is_omitted());
    present
        .map(|(name, value)| (name.clone(), value.untagged(losses)))
        .collect()
}

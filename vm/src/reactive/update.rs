//! Updates that a source sends to its subscribers.
//!
//! An update holds a value or an error. A reactive function adds its dependency chain, which reveals cycles. Updates
//! are encoded as ordinary data, so history can show them.

use serde::{Deserialize, Serialize};

use js::codes::ErrorCode;
use js::data::{Data, ErrorKind, PropertyTable};
use js::error::ScriptError;
use js::semantics;
use js::semantics::Semantics;
use js::stored::messages::revised;

/// The current value of a source.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum SourceValue {
    /// The value that `get` returns.
    Value(Data),
    /// The error that `get` throws.
    Error(Data),
}

/// An update from a source.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct SourceUpdate {
    /// `None` until a reactive function has its first result.
    pub current: Option<SourceValue>,
    /// The longest chain of reactive functions that the value depends on, starting with the sender.
    pub chain: Vec<String>,
}

impl SourceUpdate {
    /// Creates an update with a value that depends on no reactive function.
    pub fn value(value: Data) -> SourceUpdate {
        SourceUpdate {
            current: Some(SourceValue::Value(value)),
            chain: Vec::new(),
        }
    }

    /// Encodes the update.
    pub fn to_data(&self) -> Data {
        self.to_data_for(semantics::LATEST)
    }

    /// Encodes the update under a given semantics version.
    pub(crate) fn to_data_for(&self, semantics: Semantics) -> Data {
        let mut properties = Vec::with_capacity(2);
        match &self.current {
            Some(SourceValue::Value(value)) => properties.push(("value", value.clone())),
            Some(SourceValue::Error(error)) => properties.push(("error", error.clone())),
            None => {}
        }
        if !self.chain.is_empty() {
            let chain = self.chain.iter().map(|name| Data::from(name.as_str()));
            let chain = Data::array(chain.collect()).unwrap_or_default();
            properties.push(("chain", chain));
        }
        let properties = properties.into_iter();
        let encoded = Data::object(properties.map(|(key, value)| (key.into(), value)).collect());
        // Wrapping the value in an update adds a nesting level, which can exceed the depth limit.
        encoded.unwrap_or_else(|_| {
            let code = js::codes::LIMIT_VALUE_DEPTH;
            let message = revised!(
                semantics,
                update_too_deep(),
                "the value is nested too deeply to be sent to subscribers"
            );
            error_update(code.code, &message)
        })
    }

    pub(crate) fn from_data(data: &Data) -> SourceUpdate {
        let current = match (data.property("error"), data.property("value")) {
            (Some(error), _) => Some(SourceValue::Error(error.clone())),
            (None, Some(value)) => Some(SourceValue::Value(value.clone())),
            (None, None) => None,
        };
        let chain = match data.property("chain") {
            Some(Data::Array(names)) => {
                let names = names.items().iter().filter_map(Data::as_text);
                names.map(ToString::to_string).collect()
            }
            _ => Vec::new(),
        };
        SourceUpdate { current, chain }
    }
}

/// Returns the encoded update for a state that does not exist: `undefined`.
pub fn undefined_update() -> Data {
    SourceUpdate::value(Data::Undefined).to_data()
}

/// Returns the encoded update for a source that cannot be read.
pub fn error_update(code: &str, message: &str) -> Data {
    let error = error_object(code, message);
    Data::object_from([("error", error)]).unwrap_or_default()
}

/// Creates an error object with a code.
pub(crate) fn error_of(code: ErrorCode, message: &str) -> Data {
    error_object(code.code, message)
}

pub(super) fn error_object(code: &str, message: &str) -> Data {
    let mut properties = PropertyTable::with_capacity(2);
    properties.insert("message".into(), Data::from(message));
    properties.insert("code".into(), Data::from(code));
    Data::error(ErrorKind::Error, properties).unwrap_or_default()
}

/// Returns the value that `get` throws for an error: the original thrown value, if it can be stored.
pub(crate) fn error_data(error: &ScriptError) -> Data {
    match &error.value {
        Some(value)
            if !matches!(value, Data::Undefined)
                && !value.shape().has_function
                && !value.shape().has_symbolic =>
        {
            value.clone()
        }
        _ => error_object(&error.code, &error.message),
    }
}

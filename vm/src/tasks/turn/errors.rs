//! Creates the errors with which waits reject, and converts errors to and from replies.

use super::Scheduler;
use crate::protocol::ErrorOrigin;
use js::codes;
use js::data::value::{HeapId, Value};
use js::data::{Data, ErrorData, ErrorKind, PropertyTable};
use js::error::Trap;
use js::image::Attributes;
use js::text::Text;

impl<'p> Scheduler<'_, 'p> {
    pub(super) fn coded(&mut self, code: &str, message: &str) -> HeapId {
        let error = self.machine.new_error(ErrorKind::Error, message);
        self.machine.set_error_code(error, code);
        error
    }

    pub(super) fn set_property(
        &mut self,
        error: HeapId,
        name: impl Into<Text>,
        value: &Data,
    ) -> Result<(), Trap> {
        let name = name.into();
        let value = self.machine.thaw(value)?;
        let is_enumerable = name != *"name" && name != *"message";
        self.machine.insert(
            error,
            name,
            value,
            Attributes::METHOD.with(Attributes::ENUMERABLE, is_enumerable),
        )
    }

    pub(super) fn timeout_error(&mut self, awaited: &str) -> Result<HeapId, Trap> {
        let error = self.coded(
            codes::TIMED_OUT.code,
            &format!("timed out waiting for {awaited}"),
        );
        self.set_property(error, "passing", &Data::Boolean(true))
            .map(|()| error)
    }

    /// Rejects a wait with an error whose stack shows the calls that await it.
    pub(super) fn reject(&mut self, promise: HeapId, error: HeapId) -> Result<(), Trap> {
        self.machine.capture_awaiters(error, promise);
        self.machine.settle(promise, Err(Value::Node(error)))
    }

    /// Creates the error for the failure of a service, handler or child. Uncaught, it fails the run under `code`.
    pub(super) fn remote_error(&mut self, failure: &ErrorData, code: &str) -> Result<HeapId, Trap> {
        let error = self.coded(code, "the request failed");
        let thrown = match failure
            .properties()
            .get(&"value".into())
            .map(super::values::as_thrown)
        {
            Some(Data::Object(thrown)) => Some(thrown.properties()),
            Some(Data::Error(thrown)) => Some(thrown.properties()),
            _ => None,
        };
        for (name, value) in ErrorOrigin::own_fields(failure)
            .iter()
            .chain(thrown.into_iter().flat_map(PropertyTable::iter))
        {
            self.set_property(error, name.clone(), value)?;
        }
        Ok(error)
    }

    /// Converts a thrown value to the reply that reports it: its `name`, its `message` and its own properties. `value`
    /// holds them again, as in the failure of a tree, and tells the caller that the outcome is definite.
    pub(super) fn error_reply(
        &mut self,
        thrown: &Value<'p>,
        is_rolled_back: bool,
    ) -> Result<Data, Trap> {
        let copy = self.normalise(thrown);
        let uncaught = self.machine.uncaught(thrown);
        let is_misuse = [
            codes::BAD_ARGUMENT.code,
            codes::BAD_OPTION.code,
            codes::NO_HANDLER.code,
        ]
        .contains(&uncaught.code.as_str());
        let copy = match self.machine.caught(copy)? {
            Ok(copy) => copy,
            Err(_) => {
                let text = |name| {
                    Some(Data::Text(
                        self.machine.plain_text(thrown.as_node()?, name)?.clone(),
                    ))
                };
                let fields = ["name", "message", "code"]
                    .into_iter()
                    .filter_map(|name| Some((name.into(), text(name)?)));
                Data::object(fields.collect()).unwrap_or_default()
            }
        };
        let mut properties = match &copy {
            Data::Object(object) => object.properties().clone(),
            _ => PropertyTable::default(),
        };
        let message = copy
            .as_text()
            .cloned()
            .unwrap_or_else(|| uncaught.message.into());
        for (name, value) in [
            ("message", Data::Text(message)),
            ("code", Data::text(uncaught.code)),
            ("value", copy),
        ] {
            if !properties.contains(&name.into()) {
                properties.insert(name.into(), value);
            }
        }
        let plain = properties.get(&"value".into()).cloned().unwrap_or_default();
        properties.insert("value".into(), self.with_thrown(plain, thrown)?);
        if self.accounts_for_methods() {
            let origin = ErrorOrigin {
                stack: uncaught.stack,
                is_bug: is_misuse
                    || self.machine.is_engine_error(thrown)
                    || self.is_called_bug(thrown)
                    || thrown
                        .as_node()
                        .is_some_and(|it| self.changes.methods.own_bug == Some(it)),
                is_rolled_back,
            };
            origin.add_to(&mut properties);
        }
        Data::error(ErrorKind::Error, properties).map_err(|_| self.machine.too_deep())
    }
}

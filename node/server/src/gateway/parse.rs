//! Parses message bodies from HTTP and the bus. A body that cannot be represented exactly is rejected.

use transport::Address;

use super::{Gateway, GatewayError};

impl Gateway {
    /// Parses a message body.
    ///
    /// # Errors
    /// If it is not valid text or JSON, is too large, or contains a number that would be rounded.
    pub fn read_message(&self, bytes: &[u8]) -> Result<vm::Data, GatewayError> {
        self.read_json(bytes, vm::Data::from_exact_json)
    }

    /// Parses a message or an input for a worker. For a workflow or an actor, every JSON value stands for itself.
    ///
    /// # Errors
    /// As for [`Gateway::read_message`].
    pub async fn read_message_to(
        &self,
        to: &Address,
        bytes: &[u8],
    ) -> Result<vm::Data, GatewayError> {
        // Only a key that starts with `$` makes a difference, and few messages are worth the lookup.
        let may_differ = bytes.contains(&b'$') || bytes.windows(5).any(|it| it == b"u0024");
        if may_differ
            && self
                .deployed(to)
                .await
                .is_some_and(|it| it.rules_of(to.name()).has_workflows())
        {
            return self.read_json(bytes, vm::Data::from_plain_json);
        }
        self.read_message(bytes)
    }

    fn read_json(
        &self,
        bytes: &[u8],
        parse: fn(&str, &vm::Limits) -> Result<vm::Data, vm::data::JsonError>,
    ) -> Result<vm::Data, GatewayError> {
        let text = vm::data::decode_text(bytes);
        let text = text.map_err(|error| GatewayError::BadBody(error.to_string()))?;
        let limits = self.limits();
        let max = usize::try_from(limits.message_bytes).unwrap_or(usize::MAX);
        if text.len() > max {
            return Err(GatewayError::TooLarge { max });
        }
        parse(&text, limits).map_err(|error| GatewayError::of_json(&error, limits))
    }
}

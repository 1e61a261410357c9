//! Parses message bodies from HTTP and the bus. A body that cannot be represented exactly is rejected.

use super::{Gateway, GatewayError};

impl Gateway {
    /// Parses a message body.
    ///
    /// # Errors
    /// If it is not valid text or JSON, is too large, or contains a number that would be rounded.
    pub fn read_message(&self, bytes: &[u8]) -> Result<vm::Data, GatewayError> {
        let text = vm::data::decode_text(bytes);
        let text = text.map_err(|error| GatewayError::BadBody(error.to_string()))?;
        let limits = self.limits();
        let max = usize::try_from(limits.message_bytes).unwrap_or(usize::MAX);
        if text.len() > max {
            return Err(GatewayError::TooLarge { max });
        }
        vm::Data::from_exact_json(&text, limits)
            .map_err(|error| GatewayError::of_json(&error, limits))
    }
}

//! Parses message bodies from HTTP and the bus. A body that cannot be represented exactly is rejected.

use super::{Door, DoorError};

impl Door {
    /// Parses a message body.
    ///
    /// # Errors
    /// If it is not valid text or JSON, is too large, or contains a number that would be rounded.
    pub fn read_message(&self, bytes: &[u8]) -> Result<vm::Data, DoorError> {
        let text = vm::data::decode_text(bytes);
        let text = text.map_err(|error| DoorError::BadBody(error.to_string()))?;
        let limits = self.limits();
        let max = usize::try_from(limits.message_bytes).unwrap_or(usize::MAX);
        if text.len() > max {
            return Err(DoorError::TooLarge { max });
        }
        vm::Data::from_exact_json(&text, limits).map_err(|error| DoorError::of_json(&error, limits))
    }
}

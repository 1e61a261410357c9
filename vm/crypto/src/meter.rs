//! Payment for work. Prices are in instructions of the VM, of about 2.5 ns each, and are part of the semantics.

use crate::error::Error;

/// The budget from which operations pay before they work.
pub trait Meter {
    /// Pays for time, or returns [`Error::Exhausted`].
    fn spend(&mut self, instructions: u64) -> Result<(), Error>;

    /// Pays for memory that is not proportional to the input, or returns [`Error::Exhausted`].
    fn allocate(&mut self, bytes: usize) -> Result<(), Error>;
}

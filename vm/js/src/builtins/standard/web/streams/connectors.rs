//! The calls from a stream to the transformers and pipes that connect it to other streams.
//!
//! Both are built on streams. A stream notifies them through this trait, where it would otherwise call a script.

use crate::data::value::{HeapId, Value};
use crate::error::Trap;

pub(super) trait Connectors<'p> {
    /// The readable side of the transformer wants a chunk.
    fn pull_transformer(&mut self, transformer: HeapId) -> Result<(), Trap>;

    /// The writable side of the transformer has a chunk.
    fn write_to_transformer(&mut self, transformer: HeapId) -> Result<(), Trap>;

    /// The source of the pipe answers its request.
    fn deliver_to_pipe(&mut self, pipe: HeapId, chunk: Value<'p>) -> Result<(), Trap>;

    /// The destination of the pipe has room again.
    fn wake_pipe(&mut self, pipe: HeapId) -> Result<(), Trap>;
}

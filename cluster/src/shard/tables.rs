//! The tables of a shard's actors: reads, commits, conversions and removal. `crate::tables` has their stored form.

mod commits;
mod conversions;
mod live;
mod removal;

pub(in crate::shard) use commits::remove_undo;
pub(in crate::shard) use conversions::{ConvertingRows, Slices};
pub(crate) use live::Tables;

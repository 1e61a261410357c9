//! Keeps the OAuth tokens that workers have received out of history views, recordings and telemetry.
//!
//! Workers need the values, so history stores them. The replies that have delivered them are the record of which
//! strings are tokens, and every node finds the same ones there, also after a restart.

mod recording;
mod scan;
mod set;

pub(super) use recording::replace_in;
pub(super) use scan::Scans;
pub(crate) use set::IssuedTokens;

//! Small files in which a node keeps what it must not forget: who it is, in which incarnations its groups are, which
//! of its replicas are in quarantine. The start of a node reads them first. Guarantees: a change survives a crash
//! when it returns, and a damaged file is refused. Left to others: the log and the state.

pub(crate) mod file;
pub mod identity;
pub mod incarnations;
pub mod quarantine;

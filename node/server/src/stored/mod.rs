//! Everything that exists only for the programs and the clients of earlier releases.

pub(crate) mod old_clients;
pub(crate) mod porting;
pub(crate) mod resends;
pub(crate) mod workers;

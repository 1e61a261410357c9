//! The key policies whose behaviour is frozen.

pub(super) mod counted;
pub(super) mod edition1;

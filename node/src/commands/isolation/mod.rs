//! Commands that keep one worker or namespace from overloading the cluster: `--all` actions and quotas.

pub(super) mod all_instances;
pub(super) mod quota;

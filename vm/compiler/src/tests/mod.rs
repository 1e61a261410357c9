//! Tests of the machine with scripts: built-ins, turns, migration. They stand here because `vm` alone has no scripts to
//! run.

mod builtins;
mod control;
mod machine;
mod migration;
mod migration_proof;
mod migration_steps;
mod random_migration;
mod resume;
mod shown;
mod verify;

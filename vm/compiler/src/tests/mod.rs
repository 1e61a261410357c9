//! Tests of built-ins, turns and migration that need compiled scripts, which the `vm` crate cannot produce by itself.

mod builtins;
mod control;
mod costs;
mod effect_locations;
mod machine;
mod migration;
mod migration_proof;
mod migration_steps;
mod random_migration;
mod resume;
mod standard;
mod verify;

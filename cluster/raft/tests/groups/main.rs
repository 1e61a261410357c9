//! Tests of whole nodes with openraft and an in-memory bus, disks and stores.
//!
//! Tests that wait for timers run on a virtual clock (`start_paused`). The others run on the production threads.
//!
//! They share one binary, because each binary would compile openraft's generic code again.
#![allow(clippy::unwrap_used)]

mod common;

mod abandoned_moves;
mod agreement;
mod backup;
mod bounds;
mod catching_up;
mod clocks;
mod commit_notices;
mod damage;
mod disk_space;
mod distance;
mod driver;
mod failover;
mod failures;
mod leadership_transfer;
mod lossy;
mod memberships;
mod newcomers;
mod overtaking;
mod payloads;
mod recovery;
mod removed;
mod restarts;
mod restored_disks;
mod retention;
mod returning;
mod single_node;
mod splits;
mod stale_map;
mod three_nodes;
mod zones;

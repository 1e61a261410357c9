//! Tests of whole nodes with openraft, real time, and an in-memory bus, disks and stores.
//!
//! They share one binary, because each binary would compile openraft's generic code again.
#![allow(clippy::unwrap_used)]

mod common;

mod agreement;
mod backup;
mod bounds;
mod catching_up;
mod clocks;
mod damage;
mod distance;
mod driver;
mod failures;
mod given_up;
mod handover;
mod lossy;
mod newcomers;
mod overtaking;
mod payloads;
mod recovery;
mod removed;
mod restarts;
mod returning;
mod riding;
mod room;
mod single;
mod three;

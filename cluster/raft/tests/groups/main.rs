//! Whole nodes over a bus, disks and stores in memory, with openraft and real time: founding, elections, moves,
//! recovery, backups and what is refused. The crate's public interface comes before it. Each test makes a network and
//! machines of its own. One binary, since each would compile openraft's generic code again.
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

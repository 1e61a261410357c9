//! The plans with which a shard moves the instances of an actor to a deployed program.

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use transport::Address;

use crate::message::ProgramId;

/// A request to store the route of an actor.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Offer {
    /// The name, without a key.
    pub name: Address,
    /// The route.
    pub route: Route,
    /// Whether the activation is still to come. Otherwise the offer is rejected unless its program is the deployed one.
    pub precedes_activation: bool,
}

/// The ways from the older programs of an actor to one program. It applies while that program serves the actor's name.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Route {
    /// The program.
    pub to: ProgramId,
    /// The hops. An instance takes the first one from its program that succeeds, until it has arrived.
    pub hops: Vec<Hop>,
}

/// One migration of a route.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Hop {
    /// The source program.
    pub from: ProgramId,
    /// The target program.
    pub to: ProgramId,
    /// Whether it belongs to a rollback.
    pub is_back: bool,
    /// Whether it can convert, rename or set aside fields, so that a later route must not skip it.
    pub converts: bool,
    /// The encoded plan (`vm::migration`).
    pub plan: Bytes,
}

impl Route {
    /// Returns the preferred hop from a program.
    #[must_use]
    pub fn hop_from(&self, program: ProgramId) -> Option<&Hop> {
        self.hops.iter().find(|hop| hop.from == program)
    }

    /// Returns the approximate encoded size.
    #[must_use]
    pub fn bytes(&self) -> usize {
        let hops = self.hops.iter();
        hops.map(|hop| size_of::<Hop>() + hop.plan.len()).sum()
    }
}

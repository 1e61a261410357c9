//! Runs the bus conformance suite, each test against its own NATS server.

use crate::support::OnNats;

transport::bus_conformance!(OnNats::start());

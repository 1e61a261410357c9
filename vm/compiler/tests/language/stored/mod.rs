//! Tests of the programs that earlier releases have stored.

mod metering;

//! Tests of standard built-ins.

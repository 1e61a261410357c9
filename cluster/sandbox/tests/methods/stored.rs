//! The scripts of these tests as stored programs that retry the functions of their steps.

use stored_programs::Sources;
use vm::{Program, Source};

pub(super) fn program(source: &Source) -> Program {
    Sources::script(&source.name, &source.text).program("methods")
}

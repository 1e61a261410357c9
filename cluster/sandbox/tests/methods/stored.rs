//! The scripts of these tests as stored programs that retry the functions of their steps.

use stored_programs::Sources;
use vm::{Program, Source};

/// The archive finds a program by its exact source.
pub(super) const PRELUDE: &str = r#"
import { FinalError, actor, allMethodsFinished, cancel, forEach, keepChanges, remote, saga, schedule, service, sleep, step, until, workflow } from "troupe";
const bank = service("Bank");
"#;

pub(super) fn program(source: &Source) -> Program {
    Sources::script(&source.name, &source.text).program("methods")
}

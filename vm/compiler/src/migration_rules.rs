//! Compiles the manifest's `changedRequests` into a program, as a generated file without code.
//!
//! Deploys, migration jobs, rollbacks and tests then all find the rule in the programs that they compare. The file needs
//! no new program format.

use vm::program::CONFIRMED_REQUESTS_FILE;
use vm::source::Source;

use crate::modules::Graph;

/// Adds the file if the project has `"changedRequests": "confirm"`. Earlier editions have their own rules.
pub(crate) fn add_to(graph: &mut Graph) {
    let is_wanted = (graph.project.as_ref()).is_some_and(|it| it.confirms_changed_requests);
    if is_wanted && graph.edition.records_steps() {
        graph.add_generated(Source::new(CONFIRMED_REQUESTS_FILE, "export {};\n"));
    }
}

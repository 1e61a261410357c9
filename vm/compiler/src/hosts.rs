//! Compiles the manifest's `hosts` into a program, as a generated file that `runtime/api/retries/hosts.ts` reads.

use vm::Program;
use vm::source::Source;

use crate::modules::{Graph, Hosts};
use crate::runtime::HOSTS_FILE;

const READER: &str = "troupe:api/retries/hosts.ts";
const PREFIX: &str = "runtime.hosts = ";
const SUFFIX: &str = ";\n";

pub(crate) fn add_to(graph: &mut Graph) {
    let has_steps = graph.sources.iter().any(|it| it.name == READER);
    let hosts = graph.project.as_ref().map(|it| &it.hosts);
    if let Some(hosts) = hosts.filter(|it| has_steps && !it.is_empty()) {
        let text = format!("{PREFIX}{}{SUFFIX}", serde_json::json!(hosts));
        graph.add_generated(Source::new(HOSTS_FILE, text));
    }
}

/// Returns the hosts that the project of a program has declared.
#[must_use]
pub fn declared_hosts(program: &Program) -> Hosts {
    let file = program.sources().iter().find(|it| it.name == HOSTS_FILE);
    let json = file.and_then(|it| it.text.strip_prefix(PREFIX)?.strip_suffix(SUFFIX));
    json.and_then(|it| serde_json::from_str(it).ok())
        .unwrap_or_default()
}

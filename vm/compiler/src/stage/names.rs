//! The global names of the script API, and hints for names that must come from a parameter.

use super::misuse::tree_counterpart;
use crate::functions::Names;
use crate::syntax::{ApiUse, HELPERS, TREE_NAMES, TREE_ONLY};

/// The names of workflows and actors that a script is most likely to use without importing anything.
const IMPORTED: [&str; 9] = [
    "actor", "emit", "remote", "service", "sleep", "state", "step", "until", "workflow",
];

/// Resolves script API names for the bytecode compiler.
pub(super) struct ScriptApi(pub(super) &'static [&'static str]);

impl ScriptApi {
    /// Returns the names that do not come from the runtime's module `troupe`.
    pub(super) fn of(api: ApiUse) -> ScriptApi {
        ScriptApi(match (api.has_trees(), api.has_workflows()) {
            (true, false) => TREE_NAMES,
            (true, true) => TREE_ONLY,
            (false, _) => &[],
        })
    }
}

impl Names for ScriptApi {
    fn is_ambient(&self, name: &str) -> bool {
        self.0.contains(&name)
    }

    fn all(&self) -> &[&str] {
        self.0
    }

    fn hint(&self, name: &str) -> Option<String> {
        if HELPERS.contains(&name) {
            return Some(format!(
                "destructure it from the worker function's second parameter: `act((self, {{ {name} }}) => …)`"
            ));
        }
        if IMPORTED.contains(&name) {
            let import = format!("import it: `import {{ {name} }} from \"troupe\"`");
            return Some(match tree_counterpart(name) {
                Some(command) => format!("in a command tree, use `{command}`; otherwise {import}"),
                None => import,
            });
        }
        if name == "receive" {
            return Some("in a command tree, use `waitFor`".to_owned());
        }
        if name == "get" {
            return Some(
                "declare it as the reactive function's first parameter: `reactive((get, user) => …)`"
                    .to_owned(),
            );
        }
        if name == "done" {
            return Some(
                "destructure it from the parameter of the sequence's function: `sequence(({ done }) => […])`"
                    .to_owned(),
            );
        }
        (name == "self").then(|| {
            "declare it as the worker function's first parameter: `act(self => …)`".to_owned()
        })
    }
}

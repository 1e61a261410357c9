//! The hints for names that a workflow or an actor uses without importing them.

use super::Compiler;
use crate::syntax::TREE_ONLY;

/// Returns what workflows and actors use in place of a name that they do not have.
pub(crate) fn replacement(name: &str) -> Option<&'static str> {
    Some(match name {
        "attempt" => "use `step`, which retries its function",
        "receive" | "reply" | "sender" => {
            "give the workflow a method that sets a field, and wait for it with `until`"
        }
        "worker" => "use `remote(Worker, key)` for a worker, or `service(name)` for a service",
        "kill" => "use `cancel(Workflow, key)`",
        "waitFor" => "use `until`",
        "config" => "a workflow receives its input as its argument",
        "self" => "`instanceKey()` returns the key of this instance",
        "delay" => "use `sleep`",
        "when" | "whenState" => "use an `if` statement",
        "whileLoop" => "use a `while` or `for` loop",
        "withState" | "modifyState" | "readState" | "computeState" => "use variables or fields",
        "parallel" => "use `Promise.all`",
        "compensate" | "undo" => "use the `undo` option of a step",
        "outbox" => "use `emit(value)`",
        _ => return None,
    })
}

impl Compiler<'_> {
    pub(super) fn import_hint(&self, name: &str) -> Option<String> {
        let api = *self.file.imports.get("troupe")?;
        if self.linker.export(api, name).is_some() && !TREE_ONLY.contains(&name) {
            return Some(format!("import it: `import {{ {name} }} from \"troupe\"`"));
        }
        replacement(name).map(str::to_owned)
    }
}

//! The hints for names that a program of edition 3 uses without importing them.

use super::Compiler;

/// Returns what edition 3 has in place of a name of the earlier API.
pub(super) fn replacement(name: &str) -> Option<&'static str> {
    Some(match name {
        "act" => "use `workflow` or `actor`; a program that imports them cannot also use `act`",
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
        _ => return None,
    })
}

impl Compiler<'_> {
    pub(super) fn import_hint(&self, name: &str) -> Option<String> {
        let api = *self.file.imports.get("troupe")?;
        if self.linker.export(api, name).is_some() {
            return Some(format!("import it: `import {{ {name} }} from \"troupe\"`"));
        }
        replacement(name).map(str::to_owned)
    }
}

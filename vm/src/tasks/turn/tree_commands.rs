//! Refuses the functions of command trees in a workflow or a method, which can reach them through a helper function.

use js::codes;
use js::error::Trap;

use super::Setting;

/// Returns whether the worker lacks even those functions of trees that stored async workers share with them.
pub(super) fn has_no_tree_functions(setting: &Setting<'_>) -> bool {
    setting.program.rules().has_workflows() && setting.context.semantics.runs_mixed_programs()
}

/// Returns the error for calling a function of command trees.
pub(super) fn refusal(setting: &Setting<'_>, name: &str) -> Trap {
    let message = if has_no_tree_functions(setting) {
        message(name)
    } else {
        stored_message(name)
    };
    Trap::fatal(codes::STAGE, message)
}

fn message(name: &str) -> String {
    let replacement = match name {
        "attempt" => "`step` with the option `retry`",
        "compensate" => "`step` with the option `undo`",
        "delay" => "`await sleep(time)`",
        "kill" => "`cancel`",
        "parallel" => "`Promise.all`",
        "reply" => "`return` in the method",
        "sender" => "an argument that names the caller",
        "waitFor" | "when" => "a method and `await until(…)`",
        "whenState" => "an `if` statement",
        "whileLoop" => "a `while` or `for` loop",
        "withState" | "modifyState" | "readState" | "computeState" => "variables or fields",
        "act" | "reactive" => {
            return format!("`{name}` can be called only at the top level of a script");
        }
        "effect" | "clock" => return format!("`{name}` can be used only in a reactive function"),
        _ => "ordinary statements",
    };
    format!(
        "`{name}` belongs to command trees, and cannot be used in a workflow or an actor; use {replacement}"
    )
}

/// The wording for stored async workers, which their history contains.
fn stored_message(name: &str) -> String {
    let replacement = match name {
        "delay" => "`await sleep(time)`",
        "waitFor" | "when" => "`await receive(predicate)`",
        "whileLoop" => "a `while` or `for` loop",
        "whenState" => "an `if` statement",
        "withState" | "modifyState" | "readState" | "computeState" => {
            "variables, or `state(object)`"
        }
        "parallel" => "`Promise.all`",
        "compensate" => "`saga(async undo => …)`",
        "act" | "reactive" => {
            return format!("`{name}` can be called only at the top level of a script");
        }
        "effect" | "clock" => return format!("`{name}` can be used only in a reactive function"),
        _ => "ordinary statements",
    };
    format!(
        "`{name}` is a command of a tree and cannot be used in an async worker; use {replacement}"
    )
}

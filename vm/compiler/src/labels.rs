//! Reads the names of the labels that a worker's `labels` function can return.

use std::collections::BTreeSet;

use oxc_ast::ast::{Expression, ObjectPropertyKind};
use vm::{Data, Program, WorkerDefinition};

use crate::lints::function_analysis::{key, with_function};

/// Returns `None` unless the function only returns an object literal with fixed names.
#[must_use]
pub fn label_names(program: &Program, worker: &WorkerDefinition) -> Option<BTreeSet<String>> {
    let function = match worker.labels() {
        None => return Some(BTreeSet::new()),
        Some(Data::Function(it)) => program.code().function(it.function),
        Some(_) => return None,
    };
    with_function(program.sources().slice(function.span), |_, body| {
        let Expression::ObjectExpression(object) = body else {
            return None;
        };
        let names = object.properties.iter().map(|property| match property {
            ObjectPropertyKind::ObjectProperty(it) => key(&it.key).map(str::to_owned),
            ObjectPropertyKind::SpreadProperty(_) => None,
        });
        names.collect()
    })?
}

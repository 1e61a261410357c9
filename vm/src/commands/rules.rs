//! The facts that the compiler records about a worker, mostly about a command tree or a reactive function.
//!
//! They follow the last operand that an instruction uses, where no earlier compiler has put anything. Instructions thus
//! keep their positions, from which idempotency keys derive, and a node of the last release can still read the program.

use js::data::Data;

use super::instruction::{Instruction, Operand};

/// The last operand of a class whose `retention` also limits its history while it lives. Programs up to 0.2.0 lack it.
#[must_use]
pub fn expiring_history() -> Operand {
    Operand::Value(Data::text("expiring history"))
}

/// How a tree treats unmatched messages, secrets and the values of its sources.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TreeRules {
    /// The positions of the waits that dispose of other messages on purpose: those with `others: "drop"`, and each
    /// `when` with a second branch.
    pub discarding_waits: Vec<u32>,
    /// The secrets that the script names as `{ secret: NAME }`.
    pub secret_names: Vec<String>,
    /// Whether the script also has a `{ secret: … }` whose name it computes.
    pub computes_secret_names: bool,
    /// The values of its variables that contain the placeholder of a secret.
    pub placeholders: Vec<String>,
    /// Whether this is a reactive function that reads and returns values as workflows and actors do.
    pub preserves_values: bool,
}

impl TreeRules {
    /// Appends the rules to the operands of finished code.
    pub fn record_in(&self, operands: &mut Vec<Operand>) {
        let list = |items: Vec<Data>| Data::array(items).unwrap_or_default();
        let texts = |all: &[String]| list(all.iter().map(|it| Data::text(it.as_str())).collect());
        let waits = self.discarding_waits.iter();
        let parts = [
            list(waits.map(|at| Data::Number(f64::from(*at))).collect()),
            texts(&self.secret_names),
            Data::Boolean(self.computes_secret_names),
            texts(&self.placeholders),
            Data::Boolean(self.preserves_values),
        ];
        operands.extend(parts.map(Operand::Value));
    }

    /// Returns the rules of a worker, if it has any.
    pub(super) fn of(instructions: &[Instruction], operands: &[Operand]) -> Option<TreeRules> {
        let Instruction::TaskComplete { result } = instructions.last()? else {
            return None;
        };
        let [
            Operand::Value(waits),
            Operand::Value(names),
            Operand::Value(Data::Boolean(computes_secret_names)),
            Operand::Value(placeholders),
            Operand::Value(Data::Boolean(preserves_values)),
        ] = operands.get((result.0 as usize).checked_add(1)?..)?
        else {
            return None;
        };
        let texts = |list: &Data| -> Option<Vec<String>> {
            let items = list.as_array()?.iter();
            items
                .map(|it| Some(it.as_text()?.to_string_lossy()))
                .collect()
        };
        let position = |item: &Data| match item {
            Data::Number(at) => Some(*at as u32),
            _ => None,
        };
        Some(TreeRules {
            discarding_waits: waits
                .as_array()?
                .iter()
                .map(position)
                .collect::<Option<_>>()?,
            secret_names: texts(names)?,
            computes_secret_names: *computes_secret_names,
            placeholders: texts(placeholders)?,
            preserves_values: *preserves_values,
        })
    }
}

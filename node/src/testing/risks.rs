//! Parses the `accept` option of `toSurvive` and `resume`, which corresponds to the flag of `troupe deploy`.

use api::Accept;
use serde_json::Value;
use server::deployment::accepted_risks;
use vm::migration::AcceptedRisks;

pub(super) fn parse_accept(accept: &[String]) -> Result<AcceptedRisks, String> {
    let accept = accept.iter().map(|word| {
        let known = serde_json::from_value::<Accept>(Value::from(word.as_str()));
        known.map_err(|_| {
            format!("invalid `accept` value `{word}`; expected order, keys, undo, lost, shape, requests, values, history or recompute")
        })
    });
    let accept: Vec<Accept> = accept.collect::<Result<_, _>>()?;
    Ok(accepted_risks(&accept))
}

//! Implements the `toSurvive` matcher, which checks that the instances in a recording could migrate to a new script.
//!
//! If an instance can migrate but then behaves differently from the recording, that is printed but is not a failure.

use std::rc::Rc;

use rquickjs::{Ctx, Exception, Object, Result};
use sandbox::recording::{
    BlockedWait, Difference, MigrationFailure, MigrationOptions, MigrationReport, RecordingError,
    read,
};
use serde_json::Value;

use super::bundle::{Bundle, TestScript};
use super::locations::script_error;
use super::risks::parse_accept;
use super::workers::{Shared, define};
use crate::output;

/// The maximum number of differences to print.
const NOTES: usize = 5;

/// Defines `survive`, which returns the problems that a migration would cause.
pub(super) fn install<'js>(
    ctx: &Ctx<'js>,
    native: &Object<'js>,
    (shared, bundle): (&Rc<Shared>, &Rc<Bundle>),
) -> Result<()> {
    let (shared, bundle) = (shared.clone(), bundle.clone());
    let survive = move |ctx: Ctx<'js>,
                        story: String,
                        script: usize,
                        worker: String,
                        accept: Vec<String>,
                        place: Vec<String>| {
        let script = bundle.scripts.get(script);
        let script = script.ok_or_else(|| Exception::throw_internal(&ctx, "unknown script"))?;
        let options = migration_options(&accept, &place);
        let survival =
            options.and_then(|options| simulate_migration(&story, script, &worker, &options));
        let survival = survival.map_err(|why| Exception::throw_message(&ctx, &why))?;
        notes(&survival.differences)
            .into_iter()
            .for_each(|note| shared.print(note));
        for warning in &survival.warnings {
            shared.print(format!(
                "warning: {warning}{}",
                describe_difference(warning)
            ));
        }
        let stays = survival.blocked_waits.iter().map(describe_blocked);
        let throws = survival
            .failures
            .iter()
            .map(|threw| describe_throw(threw, script));
        Ok::<_, rquickjs::Error>(stays.chain(throws).collect::<Vec<String>>())
    };
    define(ctx, native, "survive", survive)
}

/// Parses the `accept` and `place` options, which correspond to the flags of `troupe deploy`.
fn migration_options(
    accept: &[String],
    place: &[String],
) -> std::result::Result<MigrationOptions, String> {
    let pairs = place.iter().map(|pair| pair.parse());
    Ok(MigrationOptions {
        accepted: parse_accept(accept)?,
        pairs: pairs.collect::<std::result::Result<_, _>>()?,
    })
}

pub(super) fn describe_error(error: &RecordingError) -> String {
    format!("{}: {error}", error.code())
}

fn simulate_migration(
    story: &str,
    script: &TestScript,
    worker: &str,
    options: &MigrationOptions,
) -> std::result::Result<MigrationReport, String> {
    let recording = read(story).map_err(|error| describe_error(&error))?;
    let survival = recording.check_migration(worker, script.script.program(), options);
    survival.map_err(|error| describe_error(&error))
}

fn describe_blocked(stayed: &BlockedWait) -> String {
    let BlockedWait {
        instance,
        step,
        at,
        text,
        reason,
        differences,
        remedy,
    } = stayed;
    let mut message = format!(
        "{instance} could not migrate after step {step}, while waiting at {at}: {reason}\n  {text}"
    );
    message.extend(differences.iter().map(describe_difference));
    if let Some(remedy) = remedy {
        message.push_str(&format!("\n  {remedy}"));
    }
    if let Some(values) = reason.accept_value() {
        let list: Vec<&str> = values.split(',').collect();
        message.push_str(&format!("\n  to proceed: pass {{ accept: {list:?} }} here, and run `troupe deploy --migrate --accept {values}`"));
    }
    message
}

fn describe_difference(difference: &vm::migration::Difference) -> String {
    format!(
        "\n  the run       {}\n  the new code  {}",
        difference.did, difference.would
    )
}

fn describe_throw(threw: &MigrationFailure, script: &TestScript) -> String {
    let MigrationFailure {
        instance,
        step,
        error,
    } = threw;
    let shown = script_error(error, script, output::colours());
    format!("{instance} throws if it migrates after step {step}\n{shown}")
}

/// Formats the differences from the recording.
fn notes(others: &[Difference]) -> Vec<String> {
    let shown = others.iter().take(NOTES).map(|other| {
        let value = |value: &Option<Value>| {
            value
                .as_ref()
                .map_or("nothing".to_owned(), Value::to_string)
        };
        let (now, recorded) = (value(&other.now), value(&other.recorded));
        format!("note: {}: {now} instead of {recorded}", other.description)
    });
    let mut notes: Vec<String> = shown.collect();
    if let more @ 1.. = others.len().saturating_sub(NOTES) {
        notes.push(format!(
            "note: … and {more} more differences from the recording"
        ));
    }
    notes
}

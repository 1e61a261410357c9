//! Implements `toSurvive`, which checks that recorded instances could migrate to a script under test.
//!
//! Behaviour that merely differs from the recording is printed, and does not fail the test.

use std::rc::Rc;

use api::Accept;
use rquickjs::{Ctx, Exception, Object, Result};
use sandbox::recording::{Difference, RecordingError, Stayed, Survival, Threw, Wishes, read};
use serde_json::Value;
use server::http::views;

use super::bundle::{Bundle, TestScript};
use super::places::script_error;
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
        let wishes = wishes(&accept, &place);
        let survival = wishes.and_then(|wishes| judge(&story, script, &worker, &wishes));
        let survival = survival.map_err(|why| Exception::throw_message(&ctx, &why))?;
        notes(&survival.others)
            .into_iter()
            .for_each(|note| shared.print(note));
        let stays = survival.stays.iter().map(stays);
        let throws = survival.throws.iter().map(|threw| throws(threw, script));
        Ok::<_, rquickjs::Error>(stays.chain(throws).collect::<Vec<String>>())
    };
    define(ctx, native, "survive", survive)
}

/// Parses the `accept` and `place` options, which correspond to the flags of `troupe deploy`.
fn wishes(accept: &[String], place: &[String]) -> std::result::Result<Wishes, String> {
    let accept = accept.iter().map(|word| {
        let known = serde_json::from_value::<Accept>(Value::from(word.as_str()));
        known.map_err(|_| {
            format!("invalid `accept` value `{word}`; expected order, keys, undo, lost or shape")
        })
    });
    let accept: Vec<Accept> = accept.collect::<std::result::Result<_, _>>()?;
    let placed = place.iter().map(|pair| pair.parse());
    Ok(Wishes {
        accepted: views::accepted(&accept),
        placed: placed.collect::<std::result::Result<_, _>>()?,
    })
}

/// Formats a recording error with its code.
pub(super) fn said(error: &RecordingError) -> String {
    format!("{}: {error}", error.code())
}

fn judge(
    story: &str,
    script: &TestScript,
    worker: &str,
    wishes: &Wishes,
) -> std::result::Result<Survival, String> {
    let recording = read(story).map_err(|error| said(&error))?;
    let survival = recording.survive(worker, script.script.program(), wishes);
    survival.map_err(|error| said(&error))
}

fn stays(stayed: &Stayed) -> String {
    let Stayed {
        instance,
        step,
        at,
        text,
        why,
        remedy,
    } = stayed;
    let mut said = format!(
        "{instance} could not migrate after step {step}, while waiting at {at}: {why}\n  {text}"
    );
    if let Some(remedy) = remedy {
        said.push_str(&format!("\n  {remedy}"));
    }
    said
}

fn throws(threw: &Threw, script: &TestScript) -> String {
    let Threw {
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
        format!("note: {}: {now} instead of {recorded}", other.what)
    });
    let mut notes: Vec<String> = shown.collect();
    if let more @ 1.. = others.len().saturating_sub(NOTES) {
        notes.push(format!(
            "note: … and {more} more differences from the recording"
        ));
    }
    notes
}

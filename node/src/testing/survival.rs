//! `toSurvive`: whether recorded instances could take a script under test. `js/recording.js` comes before it,
//! [`sandbox::recording`] after it. Guarantees: what a script does otherwise than recorded is printed, and fails no test.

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

/// What scripts do otherwise is printed so often.
const NOTES: usize = 5;

/// Defines `survive`, which gives what speaks against the new script.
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
        let script =
            script.ok_or_else(|| Exception::throw_internal(&ctx, "there is no such script"))?;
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

/// What the test says to be right, in the words of `troupe deploy`.
fn wishes(accept: &[String], place: &[String]) -> std::result::Result<Wishes, String> {
    let accept = accept.iter().map(|word| {
        let known = serde_json::from_value::<Accept>(Value::from(word.as_str()));
        known.map_err(|_| {
            format!("`{word}` accepts nothing: there are order, keys, undo, lost and shape")
        })
    });
    let accept: Vec<Accept> = accept.collect::<std::result::Result<_, _>>()?;
    let placed = place.iter().map(|pair| pair.parse());
    Ok(Wishes {
        accepted: views::accepted(&accept),
        placed: placed.collect::<std::result::Result<_, _>>()?,
    })
}

/// Why a recording cannot be played.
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
        "{instance} would keep its script after step {step}, where it waits at {at}: {why}\n  {text}"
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
    format!("{instance} throws when the new script is taken after step {step}\n{shown}")
}

/// What the script does otherwise, in lines.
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
        notes.push(format!("note: … and {more} more that are not as recorded"));
    }
    notes
}

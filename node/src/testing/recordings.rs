//! The native functions behind `js/recording.js`, which replay recordings on the scripts under test.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;

use rquickjs::{Array, Ctx, Exception, Object, Result, Value};
use sandbox::recording::{ExternalCall, Input, Playback, Recording, RecordingError, Step, read};
use vm::Program;

use super::bundle::Bundle;
use super::survival::{self, describe_error};
use super::values::{error_of, value_of};
use super::workers::{Shared, data, define};

/// A replay in progress, and the pending service call, if any, that the test must answer before the replay continues.
struct Replay {
    playing: Playback,
    request: Option<ExternalCall>,
}

/// Defines the native functions as the global `__recordings`.
pub(super) fn install<'js>(ctx: &Ctx<'js>, shared: &Rc<Shared>, bundle: &Rc<Bundle>) -> Result<()> {
    let native = Object::new(ctx.clone())?;
    survival::install(ctx, &native, (shared, bundle))?;
    let all: Rc<RefCell<Vec<Replay>>> = Rc::default();
    let (own, bundle) = (all.clone(), bundle.clone());
    let play = move |ctx: Ctx<'js>, text: String| {
        let playing = start(&text, &bundle).map_err(|why| Exception::throw_message(&ctx, &why))?;
        let mut all = own.borrow_mut();
        let request = None;
        all.push(Replay { playing, request });
        Ok::<_, rquickjs::Error>(all.len() - 1)
    };
    define(ctx, &native, "play", play)?;
    let own = all.clone();
    let resume = move |ctx: Ctx<'js>, id: usize| {
        let mut all = own.borrow_mut();
        let open = open(&ctx, &mut all, id)?;
        let request = open.playing.advance();
        open.request = request.map_err(|error| thrown(&ctx, &error))?;
        Ok::<_, rquickjs::Error>(open.request.as_ref().map(request_json))
    };
    define(ctx, &native, "goOn", resume)?;
    let own = all.clone();
    let answer = move |ctx: Ctx<'js>, id: usize, answer: String| {
        let answer = data(&ctx, &answer)?;
        let mut all = own.borrow_mut();
        let open = open(&ctx, &mut all, id)?;
        if let Some(request) = open.request.take() {
            open.playing.reply(request, answer);
        }
        Ok::<_, rquickjs::Error>(())
    };
    define(ctx, &native, "answerQuestion", answer)?;
    let played = move |ctx: Ctx<'js>, id: usize| {
        let mut all = all.borrow_mut();
        played(&ctx, &open(&ctx, &mut all, id)?.playing)
    };
    define(ctx, &native, "played", played)?;
    ctx.globals().set("__recordings", native)
}

fn open<'a>(ctx: &Ctx<'_>, all: &'a mut [Replay], id: usize) -> Result<&'a mut Replay> {
    let open = all.get_mut(id);
    open.ok_or_else(|| Exception::throw_internal(ctx, "unknown recording"))
}

fn thrown(ctx: &Ctx<'_>, error: &RecordingError) -> rquickjs::Error {
    Exception::throw_message(ctx, &describe_error(error))
}

/// Matches the recording's workers to the scripts under test, and starts the replay.
fn start(text: &str, bundle: &Bundle) -> std::result::Result<Playback, String> {
    let recording = read(text).map_err(|error| describe_error(&error))?;
    let programs = programs(&recording, bundle)?;
    let program = |_: &Step, worker: &str| programs.get(worker).cloned();
    Playback::new(&recording, &program).map_err(|error| describe_error(&error))
}

fn programs(
    recording: &Recording,
    bundle: &Bundle,
) -> std::result::Result<BTreeMap<String, Arc<Program>>, String> {
    let globals = bundle.globals();
    let script = |at: usize| bundle.scripts[at].script.program();
    let mut programs = BTreeMap::new();
    for step in &recording.steps {
        let (Input::Start { worker, .. } | Input::Restart { worker, .. }) = &step.input else {
            continue;
        };
        let exported = globals.get(worker).into_iter().flatten();
        let exported = exported.filter(|(_, name)| name == worker);
        let mut found: Vec<usize> = exported.map(|(at, _)| *at).collect();
        let is_child = found.is_empty();
        if is_child {
            // No script exports this worker, so it must be a child that a script defines privately.
            let all = 0..bundle.scripts.len();
            found.extend(all.filter(|at| script(*at).worker(worker).is_some()));
        }
        // If several scripts define the worker, prefer the one that was deployed.
        let deployed = recording
            .scripts
            .iter()
            .find(|one| one.runs.contains(&step.run));
        let entry = deployed.and_then(|one| one.files.first());
        let is_deployed =
            |at: &usize| entry.is_some_and(|entry| entry.stem() == script(*at).source().stem());
        if found.iter().any(is_deployed) {
            found.retain(is_deployed);
        }
        if is_child {
            found.truncate(1);
        }
        match found.as_slice() {
            [] => {}
            [only] => drop(programs.insert(worker.clone(), script(*only).clone())),
            several => {
                let files = several
                    .iter()
                    .map(|at| format!("`{}`", bundle.scripts[*at].path));
                return Err(format!(
                    "`{worker}` is ambiguous: it may come from {}; import the intended script",
                    files.collect::<Vec<_>>().join(" or ")
                ));
            }
        }
    }
    Ok(programs)
}

fn request_json(request: &ExternalCall) -> String {
    let message = request.message.to_json();
    let text = |text: String| vm::Data::from(text.as_str()).to_json();
    format!(
        "{{\"from\":{},\"to\":{},\"message\":{message}}}",
        text(request.from.to_string()),
        text(request.to.to_string())
    )
}

/// Converts the outcome of a replay into JavaScript values.
fn played<'js>(ctx: &Ctx<'js>, playing: &Playback) -> Result<Object<'js>> {
    let object = Object::new(ctx.clone())?;
    if let Some(difference) = playing.difference() {
        let shown = Object::new(ctx.clone())?;
        shown.set("what", difference.description.as_str())?;
        let sides = [("recorded", &difference.recorded), ("now", &difference.now)];
        for (name, value) in sides {
            if let Some(value) = value {
                shown.set(name, ctx.json_parse(value.to_string())?)?;
            }
        }
        object.set("difference", shown)?;
    }
    let played = playing.played();
    let instances = Array::new(ctx.clone())?;
    for (at, instance) in played.instances.iter().enumerate() {
        let one = Object::new(ctx.clone())?;
        one.set("address", instance.instance.as_str())?;
        one.set("status", instance.status.as_str())?;
        one.set("result", value_of(ctx, &instance.result)?)?;
        let error = instance.error.as_ref();
        let error = error.map(|error| error_of(ctx, error)).transpose()?;
        one.set("error", error.unwrap_or(Value::new_undefined(ctx.clone())))?;
        let states = Array::new(ctx.clone())?;
        for (at, (name, value)) in instance.states.iter().enumerate() {
            let state = Object::new(ctx.clone())?;
            state.set("name", name.as_deref())?;
            state.set("value", value_of(ctx, value)?)?;
            states.set(at, state)?;
        }
        one.set("states", states)?;
        instances.set(at, one)?;
    }
    object.set("instances", instances)?;
    let emitted = Array::new(ctx.clone())?;
    for (at, sent) in played.emitted.iter().enumerate() {
        let one = Object::new(ctx.clone())?;
        one.set("at", sent.at_ms as f64)?;
        one.set("from", sent.from.as_str())?;
        one.set("to", sent.to.as_str())?;
        one.set("kind", sent.kind)?;
        one.set("message", value_of(ctx, &sent.message)?)?;
        emitted.set(at, one)?;
    }
    object.set("emitted", emitted)?;
    Ok(object)
}

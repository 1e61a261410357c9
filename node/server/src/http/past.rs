//! The routes that replay history: past states, verification and recordings.

use api::{
    JsonText, MomentRequest, MomentView, PastPage, PastStep, RecordRequest, StoodView,
    VerificationView,
};
use axum::Json;
use axum::extract::State;
use axum::http::header;
use axum::response::{IntoResponse, Response};
use serde::Deserialize;
use transport::{Address, IdError, Namespace};

use super::gate::Caller;
use super::instances::instance_address;
use super::request::{Body, Parameters, Place};
use super::{Context, programs, views};
use crate::door::{self, DoorError, Group, Lens, Moment, Stretch, Wanted};

/// The maximum page size.
const PAGE_MAX: usize = 1000;

/// `?at=&from=&to=&show=&limit=`
#[derive(Debug, Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
pub(super) struct PastParameters {
    /// One point in history: a step (`41`), a step counted from the last (`-3`), a time (`@` and milliseconds since 1970), or a message id.
    at: Option<String>,
    /// The first point of a range, in the same forms.
    from: Option<String>,
    /// The last point of a range, in the same forms.
    to: Option<String>,
    /// An expression to evaluate on each state, such as `s => s.balance`.
    show: Option<String>,
    /// The maximum number of items on the page (default 100).
    #[serde(default = "page_default")]
    limit: usize,
}

fn page_default() -> usize {
    100
}

/// `GET …/states`
pub(super) async fn show(
    State(context): State<Context>,
    place: Place,
    Parameters(parameters): Parameters<PastParameters>,
) -> Result<Json<PastPage>, DoorError> {
    page(&context, &place, &parameters, None).await
}

/// `POST …/states`: replays the recorded inputs with the scripts in the request.
pub(super) async fn show_with(
    State(context): State<Context>,
    place: Place,
    Parameters(parameters): Parameters<PastParameters>,
    body: Body,
) -> Result<Json<PastPage>, DoorError> {
    let scripts = programs::scripts(body.json()?)?;
    let program = door::program_with(&scripts, place.get("name"))?;
    page(&context, &place, &parameters, Some(program)).await
}

/// `POST /v1/moments`
pub(super) async fn moment(
    State(context): State<Context>,
    caller: Caller,
    place: Place,
    body: Body,
) -> Result<Json<MomentView>, DoorError> {
    let request: MomentRequest = body.json()?;
    let namespace = Namespace::new(place.namespace())?;
    let story = request.story.as_deref().map(str::parse).transpose();
    let when = request.at.as_deref().map(str::parse).transpose();
    let group = Group {
        instances: named(&namespace, &request.instances)?,
        story: story.map_err(|error: IdError| DoorError::BadRequest(error.to_string()))?,
        when: when.map_err(DoorError::BadRequest)?,
    };
    if group.instances.is_empty() && group.story.is_none() {
        let what = "specify `instances` or `story`";
        return Err(DoorError::BadRequest(what.to_owned()));
    }
    let may_read = |owner: &Address| caller.may_read(owner);
    let stood = context.door()?.together(group, &may_read).await?;
    let stood = stood.into_iter().map(|(address, last)| {
        Ok(StoodView {
            instance: address.to_string(),
            last: last.as_ref().map(|last| shown(last, None)).transpose()?,
        })
    });
    Ok(Json(MomentView {
        instances: stood.collect::<Result<_, DoorError>>()?,
    }))
}

/// Parses `NAME/KEY` addresses.
fn named(namespace: &Namespace, texts: &[String]) -> Result<Vec<Address>, DoorError> {
    let named = texts.iter();
    let named = named.map(|text| Address::parse(namespace.clone(), text));
    let instances = named.collect::<Result<Vec<_>, _>>()?;
    match instances.iter().find(|address| address.key().is_none()) {
        Some(bare) => {
            let what = format!("`{bare}` is not an instance; expected NAME/KEY");
            Err(DoorError::BadRequest(what))
        }
        None => Ok(instances),
    }
}

/// `GET …/verification`
pub(super) async fn verify(
    State(context): State<Context>,
    place: Place,
) -> Result<Json<VerificationView>, DoorError> {
    let address = instance_address(&context, &place).await?;
    let verified = context.door()?.verify(&address).await?;
    Ok(Json(VerificationView {
        turns: verified.replayed.turns,
        from: verified.from,
        is_whole: verified.is_whole,
        first_difference: verified.replayed.first_difference,
        is_present: verified.is_present,
    }))
}

/// `POST /v1/recordings`: exports the history of instances as a recording for `troupe test`.
pub(super) async fn record(
    State(context): State<Context>,
    caller: Caller,
    place: Place,
    body: Body,
) -> Result<Response, DoorError> {
    let request: RecordRequest = body.json()?;
    let namespace = Namespace::new(place.namespace())?;
    let mut instances = named(&namespace, &request.instances)?;
    instances.dedup();
    recorded(&context, &caller, instances, &request).await
}

/// `POST …/{key}/recording`: exports the history of one instance and its children.
pub(super) async fn record_instance(
    State(context): State<Context>,
    caller: Caller,
    place: Place,
    body: Body,
) -> Result<Response, DoorError> {
    let request: RecordRequest = body.json()?;
    if request.story.is_some() || !request.instances.is_empty() {
        let what = "this route records a single instance; use POST /v1/recordings for `instances` or `story`";
        return Err(DoorError::BadRequest(what.to_owned()));
    }
    let address = instance_address(&context, &place).await?;
    recorded(&context, &caller, vec![address], &request).await
}

async fn recorded(
    context: &Context,
    caller: &Caller,
    instances: Vec<Address>,
    request: &RecordRequest,
) -> Result<Response, DoorError> {
    let moment = |text: &Option<String>| text.as_deref().map(str::parse).transpose();
    let story = request.story.as_deref().map(str::parse).transpose();
    let wanted = Wanted {
        instances,
        story: story.map_err(|error: IdError| DoorError::BadRequest(error.to_string()))?,
        from: moment(&request.from).map_err(DoorError::BadRequest)?,
        until: moment(&request.until).map_err(DoorError::BadRequest)?,
        hide: request.hide.clone(),
    };
    if wanted.instances.is_empty() && wanted.story.is_none() {
        let what = "specify `instances` or `story`";
        return Err(DoorError::BadRequest(what.to_owned()));
    }
    let may_read = |owner: &Address| caller.may_read(owner);
    let recording = context.door()?.recording(wanted, &may_read).await?;
    let text = sandbox::recording::write(&recording);
    Ok(([(header::CONTENT_TYPE, "application/json")], text).into_response())
}

async fn page(
    context: &Context,
    place: &Place,
    parameters: &PastParameters,
    with: Option<bytes::Bytes>,
) -> Result<Json<PastPage>, DoorError> {
    let address = instance_address(context, place).await?;
    let door = context.door()?;
    let lens = parameters.show.as_deref().map(Lens::new).transpose()?;
    let step = async |text: &Option<String>, other: Moment| {
        let moment = match text {
            Some(text) => text.parse().map_err(DoorError::BadRequest)?,
            None => other,
        };
        door.step_at(&address, moment).await
    };
    let (from, to) = match &parameters.at {
        Some(_) => {
            let at = step(&parameters.at, Moment::Back(0)).await?;
            (at, at)
        }
        None => {
            let from = step(&parameters.from, Moment::Step(0)).await?;
            (from, step(&parameters.to, Moment::Back(0)).await?)
        }
    };
    let limit = parameters.limit.clamp(1, PAGE_MAX);
    let stretch = Stretch {
        from,
        to,
        limit,
        with,
    };
    let past = door.past(&address, stretch).await?;
    let steps = past.steps.iter().map(|step| shown(step, lens.as_ref()));
    Ok(Json(PastPage {
        steps: steps.collect::<Result<_, _>>()?,
        next: past.next.map(|next| next.to_string()),
        first_difference: past.first_difference,
    }))
}

fn shown(step: &door::PastStep, lens: Option<&Lens>) -> Result<PastStep, DoorError> {
    let event = views::event(step.number, &step.record)?;
    let seen = lens.zip(step.states.as_ref());
    let seen = seen.map(|(lens, states)| lens.see(states, step.number, &step.record));
    let (value, threw) = match seen {
        Some(Ok(value)) => (Some(JsonText::of(value.to_json())), None),
        Some(Err(why)) => (None, Some(why)),
        None => (None, None),
    };
    let states = step.states.iter().filter(|_| lens.is_none());
    let states = states.map(|states| states.iter().map(|state| views::value(&state.value)));
    let state = states.map(Iterator::collect::<Result<Vec<_>, _>>).next();
    Ok(PastStep {
        event,
        state: state.transpose()?,
        value,
        threw,
    })
}

//! The routes that replay history: past states, verification and recordings.

use api::{
    InstanceAtView, JsonText, MomentRequest, MomentView, PastPage, PastStep, RecordRequest,
    VerificationView,
};
use axum::Json;
use axum::extract::State;
use axum::http::header;
use axum::response::{IntoResponse, Response};
use serde::Deserialize;
use transport::{Address, IdError, Namespace};

use crate::gateway::{GatewayError, StateExpression, outcomes};
use crate::http::authorization::Caller;
use crate::http::deploys::programs;
use crate::http::instances::instance_address;
use crate::http::request::{Body, PAGE_MAX, Parameters, PathParameters, ScriptsBody, page_default};
use crate::http::{Context, views};
use crate::inspection::{CutSelection, HistoryPoint, IssuedTokens, RecordingOptions, StepRange};

/// `?at=&from=&to=&show=&limit=`
#[derive(Debug, Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
pub(in crate::http) struct PastParameters {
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

/// `GET …/states`
pub(in crate::http) async fn show(
    State(context): State<Context>,
    path: PathParameters,
    Parameters(parameters): Parameters<PastParameters>,
) -> Result<Json<PastPage>, GatewayError> {
    page(&context, &path, &parameters, None).await
}

/// `POST …/states`: replays the recorded inputs with the scripts in the request.
pub(in crate::http) async fn show_with(
    State(context): State<Context>,
    path: PathParameters,
    Parameters(parameters): Parameters<PastParameters>,
    ScriptsBody(body): ScriptsBody,
) -> Result<Json<PastPage>, GatewayError> {
    let mut scripts = programs::scripts(programs::deploy_request(&body)?)?;
    scripts.files.salt = Some(context.deployment()?.salt());
    let program = crate::deployment::program_with(&scripts, path.get("name")).await?;
    page(&context, &path, &parameters, Some(program)).await
}

/// `POST /v1/moments`
pub(in crate::http) async fn moment(
    State(context): State<Context>,
    caller: Caller,
    path: PathParameters,
    body: Body,
) -> Result<Json<MomentView>, GatewayError> {
    let request: MomentRequest = body.json()?;
    let namespace = Namespace::new(path.namespace())?;
    let story = request.story.as_deref().map(str::parse).transpose();
    let when = request.at.as_deref().map(str::parse).transpose();
    let selection = CutSelection {
        instances: named(&context, &namespace, &request.instances)?,
        story: story.map_err(|error: IdError| GatewayError::BadRequest(error.to_string()))?,
        when: when.map_err(GatewayError::BadRequest)?,
    };
    if selection.instances.is_empty() && selection.story.is_none() {
        let detail = "specify `instances` or `story`";
        return Err(GatewayError::BadRequest(detail.to_owned()));
    }
    let may_read = |owner: &Address| caller.may_read(owner);
    let states = context
        .inspection()?
        .states_at(selection, &may_read)
        .await?;
    let mut tokens = IssuedTokens::default();
    for (address, last) in &states {
        tokens.extend(context.inspection()?.issued_tokens(address).await?);
        if let Some(last) = last {
            tokens.add_step(&last.record);
        }
    }
    let states = states.into_iter().map(|(address, last)| {
        Ok(InstanceAtView {
            instance: address.to_string(),
            last: last
                .as_ref()
                .map(|last| step_view(last, None))
                .transpose()?,
        })
    });
    let instances = states.collect::<Result<_, GatewayError>>()?;
    tokens.hide(MomentView { instances }).map(Json)
}

/// Parses `NAME/KEY` addresses.
fn named(
    context: &Context,
    namespace: &Namespace,
    texts: &[String],
) -> Result<Vec<Address>, GatewayError> {
    let gateway = context.gateway()?;
    let named = texts.iter();
    let named =
        named.map(|text| Address::parse(namespace.clone(), text).map(|it| gateway.stored(it)));
    let instances = named.collect::<Result<Vec<_>, _>>()?;
    match instances.iter().find(|address| address.key().is_none()) {
        Some(bare) => {
            let detail = format!("`{bare}` is not an instance; expected NAME/KEY");
            Err(GatewayError::BadRequest(detail))
        }
        None => Ok(instances),
    }
}

/// `GET …/verification`
pub(in crate::http) async fn verify(
    State(context): State<Context>,
    path: PathParameters,
) -> Result<Json<VerificationView>, GatewayError> {
    let address = instance_address(&context, &path).await?;
    let verified = context.inspection()?.verify(&address).await?;
    Ok(Json(VerificationView {
        turns: verified.replayed.turns,
        from: verified.from,
        is_whole: verified.is_whole,
        first_difference: verified.replayed.first_difference,
        is_present: verified.is_present,
    }))
}

/// `POST /v1/recordings`: exports the history of instances as a recording for `troupe test`.
pub(in crate::http) async fn record(
    State(context): State<Context>,
    caller: Caller,
    path: PathParameters,
    body: Body,
) -> Result<Response, GatewayError> {
    let request: RecordRequest = body.json()?;
    let namespace = Namespace::new(path.namespace())?;
    let mut instances = named(&context, &namespace, &request.instances)?;
    instances.dedup();
    recorded(&context, &caller, instances, &request).await
}

/// `POST …/{key}/recording`: exports the history of one instance and its children.
pub(in crate::http) async fn record_instance(
    State(context): State<Context>,
    caller: Caller,
    path: PathParameters,
    body: Body,
) -> Result<Response, GatewayError> {
    let request: RecordRequest = body.json()?;
    if request.story.is_some() || !request.instances.is_empty() {
        let detail = "this route records a single instance; use POST /v1/recordings for `instances` or `story`";
        return Err(GatewayError::BadRequest(detail.to_owned()));
    }
    let address = instance_address(&context, &path).await?;
    recorded(&context, &caller, vec![address], &request).await
}

async fn recorded(
    context: &Context,
    caller: &Caller,
    instances: Vec<Address>,
    request: &RecordRequest,
) -> Result<Response, GatewayError> {
    let moment = |text: &Option<String>| text.as_deref().map(str::parse).transpose();
    let story = request.story.as_deref().map(str::parse).transpose();
    let options = RecordingOptions {
        instances,
        story: story.map_err(|error: IdError| GatewayError::BadRequest(error.to_string()))?,
        from: moment(&request.from).map_err(GatewayError::BadRequest)?,
        until: moment(&request.until).map_err(GatewayError::BadRequest)?,
        hide: request.hide.clone(),
    };
    if options.instances.is_empty() && options.story.is_none() {
        let detail = "specify `instances` or `story`";
        return Err(GatewayError::BadRequest(detail.to_owned()));
    }
    let may_read = |owner: &Address| caller.may_read(owner);
    let recording = context.inspection()?.recording(options, &may_read).await?;
    let text = sandbox::recording::write(&recording);
    if crate::known_secrets::redact(&text) != text {
        return Err(GatewayError::BadRequest(
            "these runs have a secret in a message, a state, a request or a result, which a recording would reveal; to \
             check new code against them, use `troupe replay --with` or `troupe deploy --dry-run`"
                .to_owned(),
        ));
    }
    Ok(([(header::CONTENT_TYPE, "application/json")], text).into_response())
}

async fn page(
    context: &Context,
    path: &PathParameters,
    parameters: &PastParameters,
    with: Option<bytes::Bytes>,
) -> Result<Json<PastPage>, GatewayError> {
    let address = instance_address(context, path).await?;
    let expression = parameters
        .show
        .as_deref()
        .map(StateExpression::new)
        .transpose()?;
    let step = async |text: &Option<String>, other: HistoryPoint| {
        let moment = match text {
            Some(text) => text.parse().map_err(GatewayError::BadRequest)?,
            None => other,
        };
        context.inspection()?.step_at(&address, moment).await
    };
    let (from, to) = match &parameters.at {
        Some(_) => {
            let at = step(&parameters.at, HistoryPoint::Back(0)).await?;
            (at, at)
        }
        None => {
            let from = step(&parameters.from, HistoryPoint::Step(0)).await?;
            (from, step(&parameters.to, HistoryPoint::Back(0)).await?)
        }
    };
    let limit = parameters.limit.clamp(1, PAGE_MAX);
    let range = StepRange {
        from,
        to,
        limit,
        with,
    };
    let past = context.inspection()?.past_states(&address, range).await?;
    let mut tokens = context.inspection()?.issued_tokens(&address).await?;
    for step in &past.steps {
        tokens.add_step(&step.record);
    }
    let steps = past
        .steps
        .iter()
        .map(|step| step_view(step, expression.as_ref()));
    let page = PastPage {
        steps: steps.collect::<Result<_, _>>()?,
        next: past.next.map(|next| next.to_string()),
        first_difference: past.first_difference,
    };
    tokens.hide(page).map(Json)
}

fn step_view(
    step: &crate::inspection::PastStep,
    expression: Option<&StateExpression>,
) -> Result<PastStep, GatewayError> {
    let event = views::event(step.number, &step.record)?;
    let evaluated = expression.zip(step.states.as_ref());
    let evaluated = evaluated
        .map(|(expression, states)| expression.eval_step(states, step.number, &step.record));
    let (value, threw) = match evaluated {
        Some(Ok(value)) => (Some(JsonText::of(value.to_json())), None),
        Some(Err(why)) => (None, Some(why)),
        None => (None, None),
    };
    let states = step.states.iter().filter(|_| expression.is_none());
    let states = states.map(|states| states.iter().map(|state| outcomes::value(&state.value)));
    let state = states.map(Iterator::collect::<Result<Vec<_>, _>>).next();
    Ok(PastStep {
        event,
        state: state.transpose()?,
        value,
        threw,
    })
}

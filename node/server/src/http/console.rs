//! Serves the web console at `/console`, and the routes from which it learns about the node.
//!
//! The files are public. The console reads all data through the API, with its user's token.

use std::collections::BTreeSet;
use std::io::Read;
use std::sync::OnceLock;

use api::{InfoView, NamespacePage, Problem, SignInProvider, SignInView};
use axum::extract::State;
use axum::http::{HeaderMap, HeaderValue, StatusCode, Uri, header};
use axum::response::{IntoResponse, Redirect, Response};
use axum::routing::get;
use axum::{Json, Router};
use transport::NodeId;

use super::authorization::Caller;
use super::request::{Body, PathParameters};
use super::{Context, problems};
use crate::access::ExchangeError;
use crate::gateway::GatewayError;

/// The text in `index.html` that each response replaces with a new nonce.
const NONCE_PLACEHOLDER: &str = "__CSP_NONCE__";

const NOT_BUILT: &str = "<!doctype html><html lang=\"en\"><meta charset=\"utf-8\"><title>Troupe</title>\
    <h1>This build has no console</h1><p>The binary was built without the web console, which needs Node.js 26 or \
    newer and npm at build time. Install them and build Troupe again without <code>TROUPE_CONSOLE_BUILD=skip</code>, \
    or use a Troupe package or image. The HTTP API and the command line work without it.</p></html>";

/// The path of the page that loads the console.
const PAGE: &str = "index.html";

static FILES: OnceLock<&[(&str, &[u8])]> = OnceLock::new();

/// Sets the console's files for all nodes of this process: the path of each, and its content in gzip format.
///
/// `main` passes them, so that a change to the console or to an error page does not compile this crate again.
pub fn set_console_files(files: &'static [(&str, &[u8])]) {
    FILES.get_or_init(|| files);
}

fn compressed_file(path: &str) -> Option<&'static [u8]> {
    let (_, gzip) = FILES.get()?.iter().find(|(known, _)| *known == path)?;
    Some(gzip)
}

fn content_type(name: &str) -> &'static str {
    match name.rsplit('.').next() {
        Some("html") => "text/html; charset=utf-8",
        Some("js") => "text/javascript; charset=utf-8",
        Some("css") => "text/css; charset=utf-8",
        Some("txt" | "md") => "text/plain; charset=utf-8",
        Some("svg") => "image/svg+xml",
        Some("woff2") => "font/woff2",
        _ => "application/octet-stream",
    }
}

pub(super) fn router() -> Router<Context> {
    let redirect = get(|| async { Redirect::temporary("/console/") });
    Router::new()
        .route("/", redirect.clone())
        .route("/console", redirect)
        .route("/console/", get(serve))
        .route("/console/{*path}", get(serve))
}

/// Serves a file. Any other path outside `assets/` is a screen, which the page renders from its URL.
async fn serve(State(context): State<Context>, uri: Uri, headers: HeaderMap) -> Response {
    let path = uri.path().strip_prefix("/console/").unwrap_or_default();
    let mut response = match compressed_file(path).filter(|_| path != PAGE) {
        Some(gzip) => static_file(path, gzip, &headers),
        None if path.starts_with("assets/") => problems::not_found(uri).await,
        None => page(&providers(&context).await),
    };
    let headers = response.headers_mut();
    headers.insert(
        header::X_CONTENT_TYPE_OPTIONS,
        HeaderValue::from_static("nosniff"),
    );
    headers.insert(
        header::REFERRER_POLICY,
        HeaderValue::from_static("no-referrer"),
    );
    response
}

fn static_file(path: &str, gzip: &'static [u8], request: &HeaderMap) -> Response {
    // The names in `assets/` contain a content hash.
    let caching = if path.starts_with("assets/") {
        "public, max-age=31536000, immutable"
    } else {
        "no-cache"
    };
    let headers = [
        (header::CONTENT_TYPE, content_type(path)),
        (header::CACHE_CONTROL, caching),
        (header::VARY, "accept-encoding"),
    ];
    let accepted = request
        .get(header::ACCEPT_ENCODING)
        .and_then(|value| value.to_str().ok());
    if accepted.is_some_and(|accepted| accepted.split(',').any(|coding| coding.trim() == "gzip")) {
        return (headers, [(header::CONTENT_ENCODING, "gzip")], gzip).into_response();
    }
    match decompress(gzip) {
        Ok(content) => (headers, content).into_response(),
        Err(error) => failure(&error),
    }
}

async fn providers(context: &Context) -> Vec<SignInProvider> {
    match &context.access {
        Some(access) => access.sign_in_providers().await,
        None => Vec::new(),
    }
}

/// Returns the origins of the providers' token endpoints, each after a space, for the content security policy.
fn token_origins(providers: &[SignInProvider]) -> String {
    let origins = providers.iter().filter_map(|provider| {
        let url = url::Url::parse(provider.token_endpoint.as_ref()?).ok()?;
        let origin = url.origin().ascii_serialization();
        // A host name may contain characters that would change the policy's meaning.
        (!origin.contains([';', ',', '*', '\''])).then(|| format!(" {origin}"))
    });
    origins.collect()
}

fn page(providers: &[SignInProvider]) -> Response {
    let html = match compressed_file(PAGE).map(decompress) {
        Some(Ok(html)) => String::from_utf8_lossy(&html).into_owned(),
        Some(Err(error)) => return failure(&error),
        None => NOT_BUILT.to_owned(),
    };
    let mut nonce = [0; 16];
    if let Err(error) = getrandom::fill(&mut nonce) {
        return failure(&error);
    }
    let nonce = transport::hex(&nonce);
    let origins = token_origins(providers);
    let policy = format!(
        "default-src 'none'; script-src 'self'; style-src 'self' 'nonce-{nonce}'; img-src 'self' data:; \
         font-src 'self'; connect-src 'self'{origins}; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"
    );
    let headers = [
        (header::CONTENT_TYPE, "text/html; charset=utf-8"),
        (header::CACHE_CONTROL, "no-store"),
    ];
    (
        headers,
        [(header::CONTENT_SECURITY_POLICY, policy)],
        html.replace(NONCE_PLACEHOLDER, &nonce),
    )
        .into_response()
}

fn decompress(gzip: &[u8]) -> std::io::Result<Vec<u8>> {
    let mut content = Vec::new();
    flate2::read::GzDecoder::new(gzip).read_to_end(&mut content)?;
    Ok(content)
}

fn failure(error: &dyn std::fmt::Display) -> Response {
    let problem: Problem = GatewayError::Unavailable {
        detail: format!("cannot serve the console: {error}"),
        unknown: false,
    }
    .problem();
    problems::response(&problem)
}

/// `GET /v1/sign-in`
pub(super) async fn sign_in(State(context): State<Context>) -> Json<SignInView> {
    let providers = providers(&context).await;
    Json(SignInView { providers })
}

/// `POST /v1/sign-in/{provider}/token`
pub(super) async fn token(
    State(context): State<Context>,
    path: PathParameters,
    body: Body,
) -> Result<Response, GatewayError> {
    let name = path.get("provider");
    let response = match &context.access {
        Some(access) => access.exchange_tokens(name, body.bytes()).await,
        None => Err(ExchangeError::UnknownProvider),
    };
    let response = response.map_err(|error| match error {
        ExchangeError::UnknownProvider => GatewayError::NotFound(error.to_string()),
        ExchangeError::Invalid(detail) => GatewayError::BadRequest(detail),
        ExchangeError::Unavailable(detail) => GatewayError::Unavailable {
            detail,
            unknown: false,
        },
    })?;
    let status = if response.is_granted {
        StatusCode::OK
    } else {
        StatusCode::BAD_REQUEST
    };
    let headers = [(header::CACHE_CONTROL, "no-store")];
    Ok((status, headers, Json(response.fields)).into_response())
}

/// `GET /v1/info`
pub(super) async fn info(State(context): State<Context>) -> Result<Json<InfoView>, GatewayError> {
    let gateway = context.gateway()?;
    let system = gateway.system();
    let member = system.members.get(&NodeId(gateway.groups().local()));
    Ok(Json(InfoView {
        version: env!("CARGO_PKG_VERSION").to_owned(),
        cluster: context.cluster.clone(),
        node: member.map(|member| member.name.clone()).unwrap_or_default(),
        trace_url: context.trace_url.clone(),
    }))
}

/// `GET /v1/namespaces`
pub(super) async fn namespaces(
    State(context): State<Context>,
    caller: Caller,
) -> Result<Json<NamespacePage>, GatewayError> {
    let system = context.gateway()?.system();
    let deployed = system.names.keys().map(|(namespace, _)| namespace.as_str());
    let known: BTreeSet<&str> = deployed.chain(["default"]).collect();
    let namespaces = caller
        .namespaces(known)
        .into_iter()
        .map(str::to_owned)
        .collect();
    Ok(Json(NamespacePage { namespaces }))
}

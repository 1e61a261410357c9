//! Follows the redirect with which an unsecured node lets a client show that it runs on the node's machine.

use server::http::is_loopback_name;
use ureq::Body;
use ureq::http::{Response, StatusCode, Uri, header};

/// Sends a request to a URL.
pub(super) type Request<'a> = &'a dyn Fn(&str) -> Result<Response<Body>, ureq::Error>;

pub(super) fn is_loopback(url: &str) -> bool {
    let uri = url.parse::<Uri>();
    uri.is_ok_and(|it| it.host().is_some_and(is_loopback_name))
}

/// `ureq` does not send a body again, so this repeats the whole request. If the new address is unreachable, as through a
/// tunnel, it returns the redirect, which explains that.
pub(super) fn send(request: Request<'_>, url: &str) -> Result<Response<Body>, ureq::Error> {
    let response = request(url)?;
    let location = response.headers().get(header::LOCATION);
    let location = location.and_then(|it| it.to_str().ok());
    let is_redirect = response.status() == StatusCode::TEMPORARY_REDIRECT && is_loopback(url);
    match location
        .filter(|it| is_redirect && is_loopback(it))
        .map(request)
    {
        None => Ok(response),
        Some(Err(ureq::Error::Io(error)))
            if error.kind() == std::io::ErrorKind::ConnectionRefused =>
        {
            Ok(response)
        }
        Some(result) => result,
    }
}

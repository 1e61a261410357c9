//! Extracts credentials from server URLs, which the client library ignores: `nats://USER:PASSWORD@HOST` or
//! `nats://TOKEN@HOST`.
//!
//! Errors and logs never contain the secrets, even if the URL is invalid.

use std::str::FromStr;

use async_nats::ServerAddr;
use percent_encoding::percent_decode_str;
use transport::BusError;

use crate::auth::NatsAuth;

/// Parses comma-separated URLs into servers and their common credentials.
pub(crate) fn read(urls: &str) -> Result<(Vec<ServerAddr>, NatsAuth), BusError> {
    let refused = |reason: String| BusError::Refused {
        reason: format!("`{}`: {reason}", redact_urls(urls)),
    };
    let mut servers = Vec::new();
    let mut auth = None;
    for url in urls.split(',') {
        let server = ServerAddr::from_str(url.trim()).map_err(|error| {
            refused(format!(
                "{error}; write nats://HOST:PORT, or nats://USER:PASSWORD@HOST:PORT with %2C for a comma, %2F for a \
                 slash and %40 for an @ in the password"
            ))
        })?;
        let own = auth_of(&server).map_err(refused)?;
        if auth.get_or_insert_with(|| own.clone()) != &own {
            return Err(refused(
                "all servers of the bus must use the same credentials; repeat them in each URL"
                    .to_owned(),
            ));
        }
        servers.push(without_credentials(server).map_err(refused)?);
    }
    Ok((servers, auth.unwrap_or_default()))
}

fn auth_of(server: &ServerAddr) -> Result<NatsAuth, String> {
    let plain = |text: &str| {
        let decoded = percent_decode_str(text).decode_utf8();
        let decoded = decoded.map_err(|_| "the credentials are not valid UTF-8".to_owned());
        decoded.map(std::borrow::Cow::into_owned)
    };
    Ok(match (server.username(), server.password()) {
        (None, None) => NatsAuth::None,
        (Some(token), None) => NatsAuth::Token(plain(token)?),
        (user, Some(password)) => NatsAuth::Password {
            user: plain(user.unwrap_or(""))?,
            password: plain(password)?,
        },
    })
}

/// Removes the credentials, because the library includes the address in its errors.
fn without_credentials(server: ServerAddr) -> Result<ServerAddr, String> {
    let mut url = server.into_inner();
    let removed = url.set_username("").and_then(|()| url.set_password(None));
    removed.map_err(|()| "the URL has no host".to_owned())?;
    ServerAddr::from_url(url).map_err(|error| error.to_string())
}

/// Replaces the credentials in URLs with `…`, for logging.
#[must_use]
pub fn redact_urls(urls: &str) -> String {
    let parts = urls.split("://").map(|part| match part.rsplit_once('@') {
        Some((_, host)) => format!("…@{host}"),
        None => part.to_owned(),
    });
    parts.collect::<Vec<_>>().join("://")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn password(user: &str, password: &str) -> NatsAuth {
        NatsAuth::Password {
            user: user.to_owned(),
            password: password.to_owned(),
        }
    }

    #[test]
    fn credentials_are_read_from_the_url_and_taken_out_of_it() {
        for (urls, expected) in [
            ("nats://a:4222", NatsAuth::None),
            ("nats://s3cret@a:4222", NatsAuth::Token("s3cret".to_owned())),
            ("nats://u:p@a, tls://u:p@b:4223", password("u", "p")),
            ("nats://u:%40%2C%2F%3A@a", password("u", "@,/:")),
        ] {
            let (servers, auth) = read(urls).unwrap();
            assert_eq!(auth, expected, "{urls}");
            for server in servers {
                assert_eq!((server.username(), server.password()), (None, None));
            }
        }
    }

    #[test]
    fn secrets_in_urls_are_redacted() {
        assert_eq!(
            redact_urls("nats://u:hidden@a:4222,nats://hidden@b"),
            "nats://…@a:4222,nats://…@b"
        );
        for wrong in [
            "nats://u:hidden,x@a",
            "nats://u:hidden@a:port",
            "nats://u:hidden@a,nats://b",
            "http://u:hidden@a",
            "u:hidden@",
        ] {
            let error = read(wrong).unwrap_err().to_string();
            assert!(!error.contains("hidden"), "{error}");
        }
    }
}

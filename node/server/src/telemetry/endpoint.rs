//! Parses the OTLP endpoint setting: `http://HOST:4317`, `https://HOST:4317` or a bare host.

use anyhow::{Context, ensure};
use url::Url;

/// The default port of OTLP over gRPC.
const PORT: u16 = 4317;

/// Parses an endpoint into a URL.
///
/// # Errors
/// If it has no valid host or an unsupported scheme.
pub(super) fn endpoint(text: &str) -> anyhow::Result<Url> {
    const FORMS: &str =
        "invalid OTLP (gRPC) endpoint; expected http://HOST:4317, https://HOST:4317 or HOST";
    let is_bare = !text.contains("://");
    let full = match is_bare {
        true => format!("http://{text}"),
        false => text.to_owned(),
    };
    let mut url = Url::parse(&full).context(FORMS)?;
    ensure!(matches!(url.scheme(), "http" | "https"), FORMS);
    // Parsing drops an explicit port 80.
    if is_bare && url.port().is_none() && !text.trim_end_matches('/').ends_with(":80") {
        url.set_port(Some(PORT)).ok().context(FORMS)?;
    }
    Ok(url)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_bare_host_means_the_usual_port_without_a_certificate() {
        for (text, expected) in [
            ("jaeger", "http://jaeger:4317/"),
            ("jaeger:14317", "http://jaeger:14317/"),
            ("10.0.0.7:80", "http://10.0.0.7/"),
            ("[::1]", "http://[::1]:4317/"),
            ("http://jaeger:4317", "http://jaeger:4317/"),
            ("http://gateway", "http://gateway/"),
            ("https://traces.example", "https://traces.example/"),
        ] {
            assert_eq!(endpoint(text).unwrap().as_str(), expected, "{text}");
        }
    }

    #[test]
    fn what_is_no_address_is_refused_with_the_forms_that_are() {
        for text in ["", "ftp://jaeger", "http://", "jaeger:port", "a b"] {
            let error = format!("{:#}", endpoint(text).unwrap_err());
            assert!(error.contains("https://HOST:4317"), "{text}: {error}");
        }
    }
}

//! Resolves the OTLP endpoint from the `otlp` setting and the standard `OTEL_*` variables.

use std::time::Duration;

use anyhow::{Context, bail, ensure};
use axum::http::{HeaderMap, HeaderName, HeaderValue};
use percent_encoding::percent_decode_str;
use url::Url;

use crate::https_client::{Identity, Trust};

const GRPC_PORT: u16 = 4317;
const HTTP_PORT: u16 = 4318;
const TRACES_PATH: &str = "/v1/traces";
const DEFAULT_TIMEOUT: Duration = Duration::from_secs(5);
const FORMS: &str = "invalid OTLP endpoint; expected http://HOST:4317, https://HOST:4317 or HOST";

/// The kind of exported data.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Signal {
    Traces,
    Logs,
}

impl Signal {
    /// Returns its name in variables, and its HTTP path.
    fn names(self) -> (&'static str, &'static str) {
        match self {
            Signal::Traces => ("TRACES", TRACES_PATH),
            Signal::Logs => ("LOGS", "/v1/logs"),
        }
    }

    pub(super) fn is_disabled(self, variable: &dyn Fn(&str) -> Option<String>) -> bool {
        let is =
            |name: &str, value| variable(name).is_some_and(|set| set.eq_ignore_ascii_case(value));
        is("OTEL_SDK_DISABLED", "true") || is(&format!("OTEL_{}_EXPORTER", self.names().0), "none")
    }
}

/// The transport and the encoding of exports.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Protocol {
    Grpc,
    HttpProtobuf,
    HttpJson,
}

impl Protocol {
    fn named(name: &str) -> anyhow::Result<Protocol> {
        match name.to_ascii_lowercase().as_str() {
            "grpc" => Ok(Protocol::Grpc),
            "http/protobuf" => Ok(Protocol::HttpProtobuf),
            "http/json" => Ok(Protocol::HttpJson),
            _ => bail!("unknown OTLP protocol `{name}`; expected grpc, http/protobuf or http/json"),
        }
    }
}

/// The destination of a signal.
pub(super) struct Endpoint {
    pub(super) url: Url,
    pub(super) protocol: Protocol,
    pub(super) timeout: Duration,
    pub(super) headers: HeaderMap,
    pub(super) is_compressed: bool,
    pub(super) trust: Trust,
}

/// Reads an environment variable. OpenTelemetry treats an empty one as unset.
pub(super) fn variable(name: &str) -> Option<String> {
    let value = std::env::var(name).ok()?;
    Some(value.trim().to_owned()).filter(|value| !value.is_empty())
}

impl Endpoint {
    /// Returns `None` if no endpoint is configured, or if the environment disables the signal.
    pub(super) fn resolve(
        signal: Signal,
        setting: Option<&str>,
        variable: &dyn Fn(&str) -> Option<String>,
    ) -> anyhow::Result<Option<Endpoint>> {
        if signal.is_disabled(variable) {
            return Ok(None);
        }
        let (signal_name, path) = signal.names();
        let has_own_endpoint =
            variable(&format!("OTEL_EXPORTER_OTLP_{signal_name}_ENDPOINT")).is_some();
        // The setting may name a server that only accepts traces, as Jaeger does.
        let setting = setting.filter(|_| signal == Signal::Traces || !has_own_endpoint);
        let option = |name: &str| {
            variable(&format!("OTEL_EXPORTER_OTLP_{signal_name}_{name}"))
                .or_else(|| variable(&format!("OTEL_EXPORTER_OTLP_{name}")))
        };
        let Some(address) = setting.map(str::to_owned).or_else(|| option("ENDPOINT")) else {
            return Ok(None);
        };
        let chosen = option("PROTOCOL")
            .map(|it| Protocol::named(&it))
            .transpose()?;
        let wants_http = chosen.map(|it| it != Protocol::Grpc);
        let is_insecure = option("INSECURE").is_some_and(|it| it.eq_ignore_ascii_case("true"));
        let has_path = parse(&address, GRPC_PORT, is_insecure)?.path() != "/";
        let default_port = if wants_http.unwrap_or(has_path) {
            HTTP_PORT
        } else {
            GRPC_PORT
        };
        let mut url = parse(&address, default_port, is_insecure)?;
        let given = url.path().to_owned();
        let base = given
            .strip_suffix(path)
            .or_else(|| given.strip_suffix(TRACES_PATH));
        // The paths of gRPC are fixed, so only an HTTP receiver can be below a path.
        let is_http = wants_http.unwrap_or(has_path || url.port() == Some(HTTP_PORT));
        // OpenTelemetry specifies that no path is appended to the endpoint of one signal.
        let is_complete = setting.is_none() && has_own_endpoint;
        if is_http && !is_complete {
            let base = base.unwrap_or_else(|| given.trim_end_matches('/'));
            url.set_path(&format!("{base}{path}"));
        }
        let timeout_ms = option("TIMEOUT").and_then(|ms| ms.parse().ok());
        let timeout = timeout_ms
            .filter(|ms| *ms > 0)
            .map_or(DEFAULT_TIMEOUT, Duration::from_millis);
        let compression = option("COMPRESSION").map(|it| it.to_ascii_lowercase());
        let is_compressed = match compression.as_deref() {
            None | Some("none") => false,
            Some("gzip") => true,
            Some(other) => bail!("unknown OTLP compression `{other}`; expected gzip or none"),
        };
        Ok(Some(Endpoint {
            url,
            protocol: chosen.unwrap_or(if is_http {
                Protocol::HttpProtobuf
            } else {
                Protocol::Grpc
            }),
            timeout,
            headers: parse_headers(&option("HEADERS").unwrap_or_default()),
            is_compressed,
            trust: read_trust(&option)?,
        }))
    }
}

/// Reads the files that the variables for certificates name.
fn read_trust(option: &dyn Fn(&str) -> Option<String>) -> anyhow::Result<Trust> {
    let read = |name: &str| {
        let read = |path| {
            std::fs::read(&path)
                .with_context(|| format!("cannot read `{path}` from OTEL_EXPORTER_OTLP_{name}"))
        };
        option(name).map(read).transpose()
    };
    let identity = match (read("CLIENT_CERTIFICATE")?, read("CLIENT_KEY")?) {
        (Some(certificate), Some(key)) => Some(Identity { certificate, key }),
        (None, None) => None,
        _ => bail!(
            "OTEL_EXPORTER_OTLP_CLIENT_CERTIFICATE and OTEL_EXPORTER_OTLP_CLIENT_KEY need each other"
        ),
    };
    Ok(Trust {
        authority: read("CERTIFICATE")?.unwrap_or_default(),
        identity,
    })
}

/// Parses `name=value` pairs, whose values are percent-encoded. Like OpenTelemetry's SDKs, it skips invalid ones.
fn parse_headers(list: &str) -> HeaderMap {
    let header = |pair: &str| {
        let (name, value) = pair.split_once('=')?;
        let value = Vec::from_iter(percent_decode_str(value.trim()));
        let mut value = HeaderValue::from_bytes(&value).ok()?;
        value.set_sensitive(true);
        Some((name.trim().parse::<HeaderName>().ok()?, value)).filter(|it| !it.1.is_empty())
    };
    list.split(',').filter_map(header).collect()
}

/// An address without a scheme uses TLS, because its headers may hold a key.
fn parse(address: &str, default_port: u16, is_insecure: bool) -> anyhow::Result<Url> {
    let is_bare = !address.contains("://");
    let full = if is_bare {
        format!("{}://{address}", if is_insecure { "http" } else { "https" })
    } else {
        address.to_owned()
    };
    let mut url = Url::parse(&full).context(FORMS)?;
    ensure!(matches!(url.scheme(), "http" | "https"), FORMS);
    // `Url` drops the default port of its scheme, and an unknown scheme has none.
    if is_bare && Url::parse(&format!("otlp://{address}"))?.port().is_none() {
        url.set_port(Some(default_port)).ok().context(FORMS)?;
    }
    Ok(url)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn resolve(setting: Option<&str>, variables: &str) -> String {
        resolve_for(Signal::Traces, setting, variables)
    }

    /// Resolves with `NAME=value` variables, whose names omit `OTEL_` or `OTEL_EXPORTER_OTLP_`.
    fn resolve_for(signal: Signal, setting: Option<&str>, variables: &str) -> String {
        let variable = |name: &str| {
            let name = name
                .trim_start_matches("OTEL_")
                .trim_start_matches("EXPORTER_OTLP_");
            let mut set = variables.split(' ').filter_map(|pair| pair.split_once('='));
            set.find(|pair| pair.0 == name)
                .map(|pair| pair.1.to_owned())
        };
        match Endpoint::resolve(signal, setting, &variable) {
            Ok(Some(to)) if to.protocol != Protocol::Grpc => format!("POST {}", to.url),
            Ok(Some(to)) => to.url.to_string(),
            Ok(None) => "off".to_owned(),
            Err(error) => format!("{error:#}"),
        }
    }

    #[test]
    fn the_setting_selects_port_and_protocol() {
        for (setting, expected) in [
            ("jaeger", "https://jaeger:4317/"),
            ("jaeger:14317", "https://jaeger:14317/"),
            ("10.0.0.7:80", "https://10.0.0.7:80/"),
            ("api.honeycomb.io:443", "https://api.honeycomb.io/"),
            ("[::1]", "https://[::1]:4317/"),
            ("http://jaeger:4317", "http://jaeger:4317/"),
            ("http://gateway", "http://gateway/"),
            ("https://traces.example", "https://traces.example/"),
            ("jaeger/otlp", "POST https://jaeger:4318/otlp/v1/traces"),
            ("jaeger:4318", "POST https://jaeger:4318/v1/traces"),
            (
                "https://a.example/v1/traces",
                "POST https://a.example/v1/traces",
            ),
        ] {
            assert_eq!(resolve(Some(setting), "ENDPOINT=ignored"), expected);
        }
    }

    #[test]
    fn the_standard_variables_apply() {
        for (variables, expected) in [
            ("", "off"),
            ("ENDPOINT=a INSECURE=true", "http://a:4317/"),
            ("ENDPOINT=a:80 TRACES_INSECURE=TRUE", "http://a/"),
            ("ENDPOINT=https://a INSECURE=true", "https://a/"),
            (
                "ENDPOINT=https://cloud.langfuse.com/api/public/otel",
                "POST https://cloud.langfuse.com/api/public/otel/v1/traces",
            ),
            ("ENDPOINT=a", "https://a:4317/"),
            (
                "ENDPOINT=a PROTOCOL=GRPC COMPRESSION=GZIP",
                "https://a:4317/",
            ),
            ("ENDPOINT=a TRACES_ENDPOINT=b", "https://b:4317/"),
            ("ENDPOINT=a SDK_DISABLED=TRUE", "off"),
            ("ENDPOINT=a TRACES_EXPORTER=none", "off"),
            (
                "ENDPOINT=a PROTOCOL=http/protobuf",
                "POST https://a:4318/v1/traces",
            ),
            (
                "ENDPOINT=http://a/x/ PROTOCOL=http/protobuf",
                "POST http://a/x/v1/traces",
            ),
            (
                "TRACES_ENDPOINT=http://a/x PROTOCOL=http/protobuf",
                "POST http://a/x",
            ),
            (
                "ENDPOINT=a:4318 PROTOCOL=http/protobuf TRACES_PROTOCOL=grpc",
                "https://a:4318/",
            ),
        ] {
            assert_eq!(resolve(None, variables), expected, "{variables}");
        }
        assert!(resolve(None, "ENDPOINT=a PROTOCOL=udp").contains("unknown OTLP protocol"));
        assert!(
            resolve(None, "ENDPOINT=a CERTIFICATE=/missing").contains("cannot read `/missing`")
        );
    }

    #[test]
    fn logs_follow_traces_unless_they_have_their_own_endpoint() {
        for (setting, variables, expected) in [
            ("a", "TRACES_EXPORTER=none", "https://a:4317/"),
            ("a:4318", "", "POST https://a:4318/v1/logs"),
            ("http://a/x/v1/traces", "", "POST http://a/x/v1/logs"),
            (
                "a",
                "LOGS_ENDPOINT=http://b/otlp/v1/logs",
                "POST http://b/otlp/v1/logs",
            ),
            ("a", "LOGS_EXPORTER=none", "off"),
        ] {
            assert_eq!(
                resolve_for(Signal::Logs, Some(setting), variables),
                expected
            );
        }
    }

    #[test]
    fn an_invalid_address_is_rejected_with_the_valid_forms() {
        for setting in ["", "ftp://jaeger", "http://", "jaeger:port", "a b"] {
            assert!(
                resolve(Some(setting), "").contains("https://HOST:4317"),
                "{setting}"
            );
        }
    }
}

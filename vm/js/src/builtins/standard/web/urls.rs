//! URLs and query strings, as the URL standard defines them.

use url::{Url, form_urlencoded, quirks};

use super::bytes::{pay, utf8_of};
use crate::builtins::support::{argument, natives};
use crate::data::value::Value;
use crate::error::Trap;
use crate::machine::Machine;
use crate::machine::natives::Family;
use crate::machine::standard::Completion;
use crate::text::Text;

pub(super) static FAMILY: Family = Family {
    natives: natives! {
        "runtime.parseUrl" / 2 => parse_url;
        "runtime.updateUrl" / 3 => update_url;
        "runtime.parseQuery" / 1 => parse_query;
        "runtime.encodeQueryPart" / 1 => encode_query_part;
    },
    constants: &[],
};

/// The length up to which the `idna` crate converts a label of a host name. The conversion takes quadratic time.
const LABEL_LENGTH_MAX: u64 = 2000;

/// The length from which the parser is worth avoiding.
const LONG_UNITS_MIN: usize = 4096;

/// The schemes whose hosts are domain names.
const SPECIAL_SCHEMES: [&str; 6] = ["file", "ftp", "http", "https", "ws", "wss"];

/// Converts an argument to a string, and pays for parsing it as a URL or a part of one.
fn url_text<'p>(machine: &mut Machine<'p>, value: &Value<'p>) -> Result<String, Trap> {
    let text = utf8_of(machine, value)?;
    machine.spend(50 + text.len() as u64 * 2)?;
    machine.charge(text.len() * 3)?;
    pay_for_domain(machine, domain_length(&text))?;
    Ok(text)
}

fn pay_for_domain(machine: &mut Machine<'_>, length: usize) -> Result<(), Trap> {
    let length = length as u64;
    machine.spend(length * length.min(LABEL_LENGTH_MAX) / 8)
}

/// Returns an upper bound on the length of the domain name in an absolute or relative URL.
fn domain_length(text: &str) -> usize {
    let text = text.replace(|character| character <= ' ', "");
    let is_special = |scheme: &str| {
        SPECIAL_SCHEMES
            .iter()
            .any(|special| special.eq_ignore_ascii_case(scheme))
    };
    let authority = match text.split_once(':') {
        Some((scheme, rest)) if is_special(scheme) => rest,
        _ if text.starts_with(['/', '\\']) => &text,
        _ => "",
    };
    let authority = authority.trim_start_matches(['/', '\\']);
    authority.find(['/', '?', '#']).unwrap_or(authority.len())
}

fn parse_url<'p>(
    machine: &mut Machine<'p>,
    _: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    if let (Value::Text(text), Value::Undefined) = (argument(arguments, 0), argument(arguments, 1))
        && let Some(parts) = parse_long(machine, text)?
    {
        return Ok(parts);
    }
    let input = url_text(machine, argument(arguments, 0))?;
    let url = match argument(arguments, 1) {
        Value::Undefined => Url::parse(&input),
        base => Url::parse(&url_text(machine, base)?).and_then(|base| base.join(&input)),
    };
    parts_of(machine, url.ok().as_ref())
}

/// Handles a long string without a scheme, and a long `data:` URL that needs no escapes, which are files in Base64.
fn parse_long<'p>(machine: &mut Machine<'p>, text: &Text) -> Result<Option<Value<'p>>, Trap> {
    let is_long = text.len() >= LONG_UNITS_MIN && machine.semantics.skips_url_parser();
    let Some(bytes) = is_long.then(|| text.as_ascii_bytes()).flatten() else {
        return Ok(None);
    };
    machine.spend(bytes.len() as u64 / 8)?;
    if !bytes.contains(&b':') {
        return Ok(Some(Value::Undefined));
    }
    let is_plain = |byte: &u8| byte.is_ascii_graphic() && !matches!(byte, b'?' | b'#');
    if !bytes.starts_with(b"data:") || bytes.starts_with(b"data:/") || !bytes.iter().all(is_plain) {
        return Ok(None);
    }
    let parts = parts_of(machine, Url::parse("data:").ok().as_ref())?;
    if let Some(parts) = parts.as_node() {
        machine.charge(bytes.len())?;
        let path = text.slice("data:".len(), bytes.len());
        machine.set(parts, "href", machine.text(text.clone()))?;
        machine.set(parts, "pathname", machine.text(path))?;
    }
    Ok(Some(parts))
}

fn update_url<'p>(
    machine: &mut Machine<'p>,
    _: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let href = url_text(machine, argument(arguments, 0))?;
    let part = utf8_of(machine, argument(arguments, 1))?;
    let value = url_text(machine, argument(arguments, 2))?;
    if part.starts_with("host") {
        pay_for_domain(machine, value.len())?;
    }
    parts_of(machine, updated(&href, &part, &value).as_ref())
}

fn updated(href: &str, part: &str, value: &str) -> Option<Url> {
    let mut url = Url::parse(href).ok()?;
    match part {
        "protocol" => quirks::set_protocol(&mut url, value).ok()?,
        "username" => quirks::set_username(&mut url, value).ok()?,
        "password" => quirks::set_password(&mut url, value).ok()?,
        "host" => quirks::set_host(&mut url, value).ok()?,
        "hostname" => quirks::set_hostname(&mut url, value).ok()?,
        "port" => quirks::set_port(&mut url, value).ok()?,
        "pathname" => quirks::set_pathname(&mut url, value),
        "search" => quirks::set_search(&mut url, value),
        "hash" => quirks::set_hash(&mut url, value),
        _ => return None,
    }
    Some(url)
}

/// Returns the properties of a URL as an object, or `undefined` if there is no URL.
fn parts_of<'p>(machine: &mut Machine<'p>, url: Option<&Url>) -> Completion<'p> {
    let Some(url) = url else {
        return Ok(Value::Undefined);
    };
    let origin = origin_of(machine, url)?;
    let parts = [
        ("href", quirks::href(url)),
        ("origin", origin.as_str()),
        ("protocol", quirks::protocol(url)),
        ("username", quirks::username(url)),
        ("password", quirks::password(url)),
        ("host", quirks::host(url)),
        ("hostname", quirks::hostname(url)),
        ("port", quirks::port(url)),
        ("pathname", quirks::pathname(url)),
        ("search", quirks::search(url)),
        ("hash", quirks::hash(url)),
    ];
    let mut properties = Vec::with_capacity(parts.len());
    for (name, text) in parts {
        properties.push((name, machine.new_text(text)?));
    }
    machine.object_of(properties).map(Value::Node)
}

/// Returns the serialized origin. `Url::origin` would recurse without bound on `blob:blob:…`.
fn origin_of(machine: &mut Machine<'_>, url: &Url) -> Result<String, Trap> {
    if url.scheme() != "blob" {
        return Ok(quirks::origin(url));
    }
    let path = machine.new_text(url.path())?;
    let inner = Url::parse(&url_text(machine, &path)?).ok();
    let inner = inner.filter(|inner| matches!(inner.scheme(), "http" | "https"));
    Ok(inner
        .as_ref()
        .map_or_else(|| "null".to_owned(), quirks::origin))
}

fn parse_query<'p>(
    machine: &mut Machine<'p>,
    _: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let query = utf8_of(machine, argument(arguments, 0))?;
    pay(machine, query.len(), 2)?;
    let pairs = machine.array_of::<Value<'p>>([])?;
    for (name, value) in form_urlencoded::parse(query.as_bytes()) {
        machine.spend(16)?;
        let pair = [machine.new_text(&*name)?, machine.new_text(&*value)?];
        let pair = machine.array_of(pair)?;
        machine.append(pairs, pair)?;
    }
    Ok(Value::Node(pairs))
}

fn encode_query_part<'p>(
    machine: &mut Machine<'p>,
    _: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let text = utf8_of(machine, argument(arguments, 0))?;
    pay(machine, text.len(), 3)?;
    machine.new_text(form_urlencoded::byte_serialize(text.as_bytes()).collect::<String>())
}

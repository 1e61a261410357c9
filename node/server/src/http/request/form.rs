//! Parses `application/x-www-form-urlencoded` bodies without losing a value.

use std::collections::BTreeMap;

use cluster_raft::ports::http::charset;
use percent_encoding::percent_decode;
use vm::Data;

/// Parses a form into an object of strings. A repeated name maps to an array of its values.
pub(super) fn parse(body: &[u8], declared: Option<&str>) -> Result<Data, String> {
    let pairs = body.split(|byte| *byte == b'&');
    let pairs = pairs.filter(|pair| !pair.is_empty()).map(|pair| {
        let mut parts = pair.splitn(2, |byte| *byte == b'=').map(unescape);
        (
            parts.next().unwrap_or_default(),
            parts.next().unwrap_or_default(),
        )
    });
    let pairs: Vec<(Vec<u8>, Vec<u8>)> = pairs.collect();
    // Browsers and some payment providers name the charset in a field.
    let field = pairs
        .iter()
        .find(|(name, _)| name == b"_charset_" || name == b"charset");
    let field = field.and_then(|(_, value)| std::str::from_utf8(value).ok());
    let declared = declared.or(field);

    let fields = pairs.iter().map(|(name, value)| {
        let decode = |bytes| {
            charset::decode(bytes, declared).map_err(|cause| {
                let name = String::from_utf8_lossy(name);
                format!("cannot decode the form field `{name}`: {cause}")
            })
        };
        Ok((decode(name)?.into_owned(), Data::text(&*decode(value)?)))
    });
    collect(fields.collect::<Result<_, String>>()?)
}

/// Builds an object from the fields of a form. A repeated name maps to an array of its values.
pub(super) fn collect(pairs: Vec<(String, Data)>) -> Result<Data, String> {
    let mut fields: Vec<(String, Vec<Data>)> = Vec::new();
    let mut positions = BTreeMap::new();
    for (name, value) in pairs {
        let position = *positions.entry(name.clone()).or_insert(fields.len());
        if position == fields.len() {
            fields.push((name, Vec::new()));
        }
        fields[position].1.push(value);
    }
    let properties = fields.into_iter().map(|(name, mut values)| {
        let value = match values.len() {
            1 => values.remove(0),
            _ => Data::array(values)?,
        };
        Ok((name.as_str().into(), value))
    });
    let form = properties.collect::<Result<_, _>>().and_then(Data::object);
    form.map_err(|error| error.to_string())
}

fn unescape(escaped: &[u8]) -> Vec<u8> {
    let space = |byte: &u8| if *byte == b'+' { b' ' } else { *byte };
    let spaced: Vec<u8> = escaped.iter().map(space).collect();
    percent_decode(&spaced).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn json(body: &str, charset: Option<&str>) -> Result<String, String> {
        parse(body.as_bytes(), charset).map(|form| form.to_json())
    }

    #[test]
    fn a_repeated_field_keeps_all_its_values_in_order() {
        assert_eq!(
            json("tag=b&to=a+b%2Bc=d&tag=a&&flag&tag=", None).unwrap(),
            r#"{"tag":["b","a",""],"to":"a b+c=d","flag":""}"#
        );
    }

    #[test]
    fn a_form_is_decoded_by_its_charset_or_refused() {
        let latin = Some("ISO-8859-1");
        assert_eq!(json("name=J%F6rg", latin).unwrap(), r#"{"name":"Jörg"}"#);
        let named = json("name=J%F6rg&charset=windows-1252", None).unwrap();
        assert!(named.contains("Jörg"), "{named}");
        let refused = json("name=J%F6rg", None).unwrap_err();
        assert!(refused.contains("`name`") && refused.contains("UTF-8"));
    }
}

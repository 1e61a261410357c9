//! Encodes an object as an HTML form, for a request whose content type names one.
//!
//! Nested values use the bracket notation of Stripe, Rails and PHP: `items[0][price]=5`.

use url::form_urlencoded;
use vm::Data;

use super::ServiceFault;

/// Encodes `body` if `content_type` is that of a form. Adds the boundary to a multipart content type.
pub(super) fn encode(
    content_type: &mut String,
    body: &Data,
) -> Result<Option<String>, ServiceFault> {
    let media_type = content_type.split(';').next().unwrap_or("").trim();
    match media_type.to_ascii_lowercase().as_str() {
        "application/x-www-form-urlencoded" => {
            let mut form = form_urlencoded::Serializer::new(String::new());
            Ok(Some(form.extend_pairs(fields(body)?).finish()))
        }
        "multipart/form-data" => {
            // No value can contain a hash of itself, and all attempts send the same bytes.
            let boundary = blake3::hash(&body.encode()).to_hex();
            let mut form = String::new();
            for (name, value) in fields(body)? {
                let name = name.replace('"', "%22");
                let name = name.replace('\r', "%0D").replace('\n', "%0A");
                form.push_str(&format!(
                    "--{boundary}\r\nContent-Disposition: form-data; name=\"{name}\"\r\n\r\n{value}\r\n"
                ));
            }
            *content_type = format!("multipart/form-data; boundary={boundary}");
            Ok(Some(format!("{form}--{boundary}--\r\n")))
        }
        _ => Ok(None),
    }
}

/// The maximum total size of a form's names and values. Each name repeats those of the enclosing objects, so a form
/// can be far larger than its message.
const FORM_BYTES_MAX: usize = 16 * 1024 * 1024;

#[derive(Default)]
struct Form {
    fields: Vec<(String, String)>,
    bytes: usize,
}

fn fields(body: &Data) -> Result<Vec<(String, String)>, ServiceFault> {
    let Data::Object(object) = body else {
        return Err(ServiceFault::request(
            "the `body` of a form must be an object, or a string that is already encoded",
        ));
    };
    let mut form = Form::default();
    for (name, value) in object.properties().iter() {
        form.add(name.to_string_lossy(), value)?;
    }
    Ok(form.fields)
}

impl Form {
    fn add(&mut self, name: String, value: &Data) -> Result<(), ServiceFault> {
        self.bytes += name.len();
        if self.bytes > FORM_BYTES_MAX {
            let reason = format!("the form exceeds {FORM_BYTES_MAX} bytes");
            return Err(ServiceFault::request(reason));
        }
        let text = match value {
            Data::Undefined => return Ok(()),
            Data::Null => String::new(),
            Data::Text(text) => text.to_string_lossy(),
            Data::Boolean(_) => value.to_json(),
            Data::Number(number) if number.is_finite() => value.to_json(),
            Data::Array(array) => {
                let mut items = array.items().iter().enumerate();
                return items.try_for_each(|(at, item)| self.add(format!("{name}[{at}]"), item));
            }
            Data::Object(object) => {
                return object.properties().iter().try_for_each(|(key, item)| {
                    self.add(format!("{name}[{}]", key.to_string_lossy()), item)
                });
            }
            _ => {
                return Err(ServiceFault::request(format!(
                    "the form field `{name}` has a value that a form cannot represent; convert it to a string"
                )));
            }
        };
        self.bytes += text.len();
        self.fields.push((name, text));
        Ok(())
    }
}

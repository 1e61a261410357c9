//! Keeps a caller's data from selecting a secret in a request to `Http`.
//!
//! The node replaces any placeholder and any `{ secret: NAME }`, because stored programs rely on that. A tree may use only
//! those that its program has recorded, and never one that the data behind the request selects. A tree's functions are pure,
//! so that data is known exactly. `runtime/api/secrets.ts` guards the placeholders of workflows and actors.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use js::codes;
use js::data::{Data, PropertyTable};
use js::error::ScriptError;
use js::limits::Limits;

use super::Run;
use crate::commands::instruction::{Operand, OperandIndex};
use crate::commands::rules::TreeRules;
use crate::placeholder::MARKER;
use crate::protocol::Target;

/// The field of a request that lists the only placeholders that the node replaces in the URL and the body.
const PLACEHOLDERS: &str = "placeholders";

/// [`MARKER`] in Base64, at each of the three alignments.
const ENCODED_MARKERS: [&str; 3] = ["dHJvdXBlX3NlY3Jl", "cm91cGVfc2VjcmV0", "b3VwZV9zZWNyZXRf"];

impl Run<'_> {
    /// Returns a message in which only the program's own secrets can be used, or an error if it names another.
    /// `inputs` returns the data from which the message was computed.
    pub(super) fn with_own_secrets(
        &self,
        to: &Target,
        message: Data,
        inputs: impl Fn() -> Vec<Data>,
    ) -> Result<Data, ScriptError> {
        let rules = match (to, self.definition.tree_rules(self.semantics)) {
            (Target::Address(to), Some(rules)) if to.name == "Http" => rules,
            _ => return Ok(message),
        };
        let limits = self.functions.limits();
        let is_foreign = |name: &str| {
            // A function may have decoded its input, with `JSON.parse` or with a parser of its own.
            let mut all = inputs()
                .into_iter()
                .chain(self.functions.host().parsed_texts());
            self.functions.has_computed_secret_key()
                || all.any(|it| selects(&it, name, rules, limits))
        };
        restricted(message, rules, is_foreign)
            .map_err(|problem| self.at_command(ScriptError::new(codes::NOT_A_MESSAGE, problem)))
    }

    /// Returns the messages, replies, states and `config` that an operand reads.
    pub(super) fn inputs_of(&self, operand: OperandIndex) -> Vec<Data> {
        let mut inputs = Vec::new();
        let mut unread = vec![operand];
        while let Some(next) = unread.pop() {
            match self.definition.code.operands.get(next.0 as usize) {
                Some(Operand::Handle(handle)) => inputs.extend(self.value_of(*handle)),
                Some(Operand::Config) => inputs.push(self.next.config.as_ref().clone()),
                Some(other) => unread.extend(other.parts()),
                None => {}
            }
        }
        inputs
    }
}

/// Returns whether a value contains `{ secret: name }`, also as JSON text that a function could parse. The name
/// alone is enough if the script computes names.
fn selects(data: &Data, name: &str, rules: &TreeRules, limits: &Limits) -> bool {
    let within = |part: &Data| selects(part, name, rules, limits);
    match data {
        Data::Object(object) => {
            text_of(data, "secret") == name || object.properties().iter().any(|(_, it)| within(it))
        }
        Data::Array(array) => array.items().iter().any(within),
        Data::Map(map) => (map.entries().iter()).any(|(key, it)| within(key) || within(it)),
        Data::Set(set) => set.values().iter().any(within),
        Data::Error(error) => error.properties().iter().any(|(_, it)| within(it)),
        Data::Text(text) if rules.computes_secret_names && *text == *name => true,
        Data::Text(text) => {
            let text = text.to_string_lossy();
            match js::data::parse_foreign_json(&text, limits, false) {
                Ok(parsed) => within(&parsed),
                // `JSON.parse` may accept what exceeds a limit here.
                Err(_) => {
                    text.contains('{') && (text.contains("\\u") || text.contains("\"secret\""))
                }
            }
        }
        _ => false,
    }
}

fn restricted(
    request: Data,
    rules: &TreeRules,
    is_foreign: impl Fn(&str) -> bool,
) -> Result<Data, String> {
    let Data::Object(fields) = &request else {
        return Ok(request);
    };
    if let Some(Data::Object(headers)) = request.property("headers") {
        for (name, value) in headers.properties().iter() {
            check_header(&name.to_string_lossy(), value, rules, &is_foreign)?;
        }
    }
    let url = text_of(&request, "url");
    if url.starts_with("secret:") {
        return Err("a URL must begin with `http:` or `https:`".to_owned());
    }
    // The node removes these characters from a URL.
    let may_have_other = has_other(&url.replace(['\t', '\n', '\r'], ""), rules)
        || ENCODED_MARKERS
            .iter()
            .any(|it| text_of(&request, "base64").contains(it))
        || request
            .property("body")
            .is_some_and(|it| has_other(&it.to_json(), rules));
    if !may_have_other {
        return Ok(request);
    }
    // Such text may come from a customer or a model, so it is sent as it is instead of failing the request.
    let own = rules.placeholders.iter().map(|it| Data::text(it.as_str()));
    let mut fields: PropertyTable<Data> = fields.properties().clone();
    fields.insert(
        PLACEHOLDERS.into(),
        Data::array(own.collect()).unwrap_or_default(),
    );
    Data::object(fields).map_err(|_| "the request is nested too deeply".to_owned())
}

fn check_header(
    name: &str,
    value: &Data,
    rules: &TreeRules,
    is_foreign: impl Fn(&str) -> bool,
) -> Result<(), String> {
    if value.property("secret").is_some() {
        let secret = text_of(value, "secret");
        if !rules.secret_names.contains(&secret) {
            return Err(format!(
                "the header `{name}` selects a secret that the script does not name; write the name in the script, as in \
                 `{{ secret: \"stripe\" }}`"
            ));
        }
        if is_foreign(&secret) {
            return Err(format!(
                "the header `{name}` selects a secret, and so does a message, state or `config` that the request reads; \
                 select secrets only in the request itself"
            ));
        }
    }
    let Some(text) = value.as_text().map(|it| it.to_string_lossy()) else {
        return Ok(());
    };
    // The node also looks inside the credentials of the scheme `Basic`.
    let decoded = (text.split_whitespace()).filter_map(|word| BASE64.decode(word).ok());
    let mut decoded = decoded.map(|bytes| String::from_utf8_lossy(&bytes).into_owned());
    if has_other(&text, rules) || decoded.any(|it| has_other(&it, rules)) {
        return Err(format!(
            "the header `{name}` has the placeholder of a secret that does not come from `process.env`"
        ));
    }
    Ok(())
}

/// Returns whether a text has a placeholder besides the program's own.
fn has_other(text: &str, rules: &TreeRules) -> bool {
    let without = |rest: String, own: &String| rest.replace(own, " ");
    text.contains(MARKER)
        && (rules.placeholders.iter().fold(text.to_owned(), without)).contains(MARKER)
}

fn text_of(object: &Data, field: &str) -> String {
    let text = object.property(field).and_then(Data::as_text);
    text.map(|it| it.to_string_lossy()).unwrap_or_default()
}

//! The rules of incoming webhooks, from a project manifest or `access.toml`. Each lets one provider post to one worker.

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::{Context, bail, ensure};
use compiler::modules::{MANIFEST, Project};
use hyper::header::{self, HeaderName};
use serde::Deserialize;
use transport::{Address, Namespace};
use vm::{Program, WorkerDefinition};

use super::namespaces::check_secret_name;
use super::one_or_more::OneOrMore;

/// The default `tolerance`, which the libraries of Stripe and Standard Webhooks use too.
const TOLERANCE: Duration = Duration::from_secs(5 * 60);

/// Headers with credentials, which must never reach a worker's history.
const CREDENTIALS: [HeaderName; 3] = [
    header::AUTHORIZATION,
    header::COOKIE,
    header::PROXY_AUTHORIZATION,
];

/// How a provider authenticates its deliveries.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Scheme {
    /// `Stripe-Signature`.
    Stripe,
    /// `X-Hub-Signature-256`.
    Github,
    /// Standard Webhooks, with `webhook-` or `svix-` headers.
    Standard,
    /// No signature: the credentials of a client that may send to the worker.
    Token,
}

/// Where the id of a delivery comes from.
#[derive(Clone, Debug, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum IdSource {
    /// A hash of the body.
    Body,
    /// A request header.
    Header(String),
    /// A dotted path in the parsed body.
    Field(String),
}

/// Where the key of the receiving instance comes from.
#[derive(Clone, Debug, Deserialize)]
#[serde(
    untagged,
    deny_unknown_fields,
    expecting = "expected a string or an object with the path in `field`"
)]
pub enum KeySource {
    /// One instance receives all deliveries.
    Fixed(String),
    /// The key is in the body.
    Field {
        /// A dotted path in the parsed body.
        field: String,
    },
}

/// A rule as it is written, before validation.
#[derive(Deserialize)]
#[serde(deny_unknown_fields, expecting = "a rule with `worker` and `scheme`")]
pub(super) struct Table {
    worker: String,
    scheme: Scheme,
    #[serde(default)]
    secret: OneOrMore,
    key: Option<KeySource>,
    id: Option<IdSource>,
    #[serde(rename = "type")]
    message_type: Option<String>,
    #[serde(default)]
    headers: Vec<String>,
    #[serde(default)]
    raw: bool,
    tolerance: Option<String>,
    events: Option<Vec<String>>,
}

/// A validated rule for incoming webhooks.
#[derive(Clone, Debug)]
pub struct Webhook {
    /// The receiving worker, without a key.
    pub worker: Address,
    /// How deliveries are authenticated.
    pub scheme: Scheme,
    /// The names of the signing secrets.
    pub secrets: Vec<String>,
    /// The instance's key; `None` leaves it to the worker's `key` option.
    pub key: Option<KeySource>,
    /// The delivery id; `None` for the scheme's own.
    pub id: Option<IdSource>,
    /// The `type` of the message.
    pub message_type: String,
    /// The headers that the worker receives.
    pub headers: Vec<HeaderName>,
    /// Whether the worker also receives the unparsed body.
    pub raw: bool,
    /// The largest accepted difference between a signed timestamp and the node's clock.
    pub tolerance: Duration,
    /// The text from which `tolerance` was read.
    pub tolerance_text: Option<String>,
    /// The events to deliver, each of which can end with `*`; `None` for all.
    pub events: Option<Vec<String>>,
}

impl Webhook {
    /// Reads the JSON of a rule in a manifest, whose worker is in the namespace of the deploy.
    ///
    /// # Errors
    /// If the rule is invalid.
    pub fn declared(namespace: &Namespace, name: &str, json: &str) -> anyhow::Result<Webhook> {
        // Positions in this JSON are not those in the manifest, and errors about a value have none.
        let mut table = Table::deserialize(json.parse::<serde_json::Value>()?)?;
        ensure!(
            !table.worker.contains('/'),
            "`worker` must be only a name, such as \"Payments\""
        );
        ensure!(
            !matches!(&table.key, Some(KeySource::Field { field }) if field.trim().is_empty())
                && !matches!(&table.id, Some(IdSource::Field(field)) if field.trim().is_empty()),
            "`field` must be a path in the body, such as \"data.order\""
        );
        table.worker = format!("{namespace}/{}", table.worker);
        table.read(name)
    }

    /// Reads all rules of a project.
    ///
    /// # Errors
    /// If a rule is invalid, or its worker cannot receive its events, or is neither in `programs` nor elsewhere.
    pub fn of_project(
        namespace: &Namespace,
        project: &Project,
        programs: &[&Program],
        is_elsewhere: &dyn Fn(&str) -> bool,
    ) -> anyhow::Result<BTreeMap<String, Webhook>> {
        let read = |name: &str, json: &str| {
            ensure!(project.name.is_some(), "the manifest needs a `name`");
            let rule = Webhook::declared(namespace, name, json)?;
            let worker = rule.worker.name();
            let mut definitions = programs
                .iter()
                .filter_map(|it| Some((*it, it.worker(worker)?)));
            match definitions.find(|(_, it)| it.exported) {
                Some((program, definition)) => rule.check_receiver(program, definition)?,
                None => ensure!(
                    is_elsewhere(worker),
                    "the project's `entries` define no worker `{worker}`"
                ),
            }
            Ok(rule)
        };
        let rules = project.webhooks.iter().map(|(name, json)| {
            let rule =
                read(name, json).with_context(|| format!("the webhook `{name}` in {MANIFEST}"))?;
            Ok((name.clone(), rule))
        });
        rules.collect()
    }

    /// Fails if every event would become a dead letter, which the provider would take for a success.
    fn check_receiver(&self, program: &Program, worker: &WorkerDefinition) -> anyhow::Result<()> {
        let (name, method) = (&worker.name, &self.message_type);
        ensure!(
            worker
                .class()
                .is_none_or(|class| class.handlers.contains(method)),
            "`{name}` has no method `{method}` to receive events; add it, or name another with `type`"
        );
        ensure!(
            !program.is_workflow(worker) || self.key.is_some() || worker.options.keyed(),
            "`{name}` is a workflow, so `key` must select the run, as in {{ \"field\": \"data.order\" }}"
        );
        if let Some(KeySource::Fixed(key)) = &self.key {
            // An actor of that key would be visible at once, but these events would only wait.
            ensure!(
                !program.is_workflow(worker) || !key.contains('.'),
                "all events would wait for the run `{name}/{key}`; to read the key from the body, write {{ \"field\": \"{key}\" }}"
            );
        }
        Ok(())
    }

    /// Returns whether the worker receives events of this name.
    #[must_use]
    pub fn selects(&self, event: &str) -> bool {
        let matches = |pattern: &String| match pattern.strip_suffix('*') {
            Some(prefix) => event.starts_with(prefix),
            None => event == pattern,
        };
        self.events
            .as_ref()
            .is_none_or(|patterns| patterns.iter().any(matches))
    }
}

impl Table {
    pub(super) fn read(self, name: &str) -> anyhow::Result<Webhook> {
        let plain = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_');
        ensure!(
            !name.is_empty() && name.bytes().all(plain),
            "invalid name; use only letters, digits, `-` and `_`"
        );
        let worker = match self.worker.split('/').collect::<Vec<_>>()[..] {
            [namespace, worker] => Address::bare(Namespace::new(namespace)?, worker)?,
            _ => {
                bail!("`worker` must have the form NAMESPACE/WORKER, such as \"default/Payments\"")
            }
        };
        if let Some(KeySource::Fixed(key)) = &self.key {
            worker.with_key(key).context("`key`")?;
        }
        if let Some(IdSource::Header(name)) = &self.id {
            header_name(name).context("`id`")?;
        }
        let secrets = Vec::from(self.secret);
        match self.scheme {
            Scheme::Token => ensure!(
                secrets.is_empty(),
                "the scheme `token` has no `secret`; create a client with `troupe secrets token`"
            ),
            _ => ensure!(
                !secrets.is_empty(),
                "`secret` must name the signing secret: a file in the secrets directory, or for `troupe dev` a variable in .env"
            ),
        }
        for secret in &secrets {
            // The message does not quote the value, which is probably the secret itself.
            ensure!(
                !secret.starts_with("whsec_") && check_secret_name(secret).is_ok(),
                "`secret` must be the name of a file or variable that holds the secret, not the secret itself; a name has only letters, digits, `-` and `_`"
            );
        }
        let is_pattern = |it: &String| {
            !it.is_empty() && !it.contains(',') && !it.strip_suffix('*').unwrap_or(it).contains('*')
        };
        ensure!(
            self.events
                .as_ref()
                .is_none_or(|all| !all.is_empty() && all.iter().all(is_pattern)),
            "`events` must list names such as \"invoice.paid\", with a `*` only at the end; omit it to receive all events"
        );
        let headers = self.headers.iter().map(|name| header_name(name));
        Ok(Webhook {
            worker,
            scheme: self.scheme,
            secrets,
            key: self.key,
            id: self.id,
            message_type: self.message_type.unwrap_or_else(|| "webhook".to_owned()),
            headers: headers.collect::<anyhow::Result<_>>()?,
            raw: self.raw,
            events: self.events,
            tolerance: tolerance(self.tolerance.as_deref(), self.scheme)?,
            tolerance_text: self.tolerance.clone(),
        })
    }
}

fn tolerance(text: Option<&str>, scheme: Scheme) -> anyhow::Result<Duration> {
    let Some(text) = text else {
        return Ok(TOLERANCE);
    };
    ensure!(
        matches!(scheme, Scheme::Stripe | Scheme::Standard),
        "`tolerance` has no effect, because this scheme has no timestamp"
    );
    let time_ms = vm::duration_ms(text).filter(|time_ms| *time_ms > 0);
    let time_ms = time_ms.context("`tolerance` must be a positive duration such as \"5m\"")?;
    Ok(Duration::from_millis(time_ms))
}

fn header_name(name: &str) -> anyhow::Result<HeaderName> {
    let parsed = HeaderName::try_from(name).with_context(|| format!("`{name}`"))?;
    ensure!(
        !CREDENTIALS.contains(&parsed),
        "the header `{name}` holds credentials, so workers cannot receive it"
    );
    Ok(parsed)
}

#[cfg(test)]
mod tests {
    use crate::access::Rules;

    #[test]
    fn mistakes_are_named_and_secrets_are_not() {
        let signed = "worker = 'shop/Pay'\nscheme = 'github'";
        let valid = format!("{signed}\nsecret = 'file'");
        Rules::read(&format!("[webhook.a]\n{valid}\nid = 'body'")).unwrap();
        for (table, named) in [
            (
                "worker = 'Pay'\nscheme = 'token'".to_owned(),
                "NAMESPACE/WORKER",
            ),
            (
                "worker = 'shop/Pay'\nscheme = 'none'".to_owned(),
                "`stripe`",
            ),
            (signed.to_owned(), "`secret` must name"),
            (format!("{signed}\nsecret = '../file'"), "name of a file"),
            (
                format!("{signed}\nsecret = 'whsec_hidden'"),
                "name of a file",
            ),
            (
                format!("{valid}\nheaders = ['Authorization']"),
                "credentials",
            ),
            (
                format!("{valid}\nid = {{ header = 'cookie' }}"),
                "credentials",
            ),
            (format!("{valid}\nevents = []"), "omit it"),
            (format!("{valid}\nevents = ['*.paid']"), "only at the end"),
            (format!("{valid}\ntolerance = '1m'"), "no timestamp"),
            (format!("{valid}\nkey = {{ header = 'a' }}"), "in `field`"),
        ] {
            let error = Rules::read(&format!("[webhook.a]\n{table}")).unwrap_err();
            let error = format!("{error:#}");
            assert!(
                error.contains(named) && !error.contains("hidden"),
                "{error}"
            );
        }
    }
}

//! Prepares the secrets of a deploy: the salt of its placeholders, the readable values that nodes must hide, and the
//! secrets that they must replace in messages.

use std::collections::BTreeSet;

use cluster::system::{ComparedSecrets, Secrets, SystemCommand};
use compiler::modules::{MANIFEST, Project, Required};
use transport::Namespace;
use vm::Semantics;

use super::{Deployed, Deployment, Scripts};
use crate::gateway::GatewayError;

const READABLE_BYTES_MAX: usize = 16 << 10;

impl Deployment {
    /// Returns the salt of placeholders. The cluster's id stands in during an upgrade, when none can be stored.
    pub(crate) fn salt(&self) -> [u8; 16] {
        let system = self.gateway.system();
        let stored = system.secrets.as_ref().map(|secrets| secrets.salt);
        stored.or(system.cluster.map(|id| id.0)).unwrap_or_default()
    }

    /// Records what the system group lacks for these scripts, and returns the salt.
    pub(super) async fn record_secrets(&self, scripts: &Scripts) -> Result<[u8; 16], GatewayError> {
        let (readable, has_placeholders) = survey(scripts)?;
        let system = self.gateway.system();
        let is_known = |known: &Secrets| readable.iter().all(|it| known.readable.contains(it));
        let is_needed = has_placeholders || !readable.is_empty();
        if !is_needed || system.secrets.as_ref().is_some_and(is_known) {
            return Ok(self.salt());
        }
        if !self.gateway.supports(Semantics::records_secrets) {
            let salt = readable.is_empty().then(|| self.salt());
            return salt.ok_or_else(|| self.gateway.needs_upgrade("a readable secret"));
        }
        let mut salt = [0; 16];
        getrandom::fill(&mut salt).map_err(|error| GatewayError::Unavailable {
            detail: format!("cannot generate a salt: {error}"),
            unknown: false,
        })?;
        crate::known_secrets::hide(&readable);
        let encrypts = self.gateway.supports(Semantics::encrypts_credentials);
        if encrypts && !readable.is_empty() && !system.holds_credentials {
            // Nodes start to encrypt at this entry, so it must precede the values.
            self.record_and_apply(SystemCommand::RecordCredentials)
                .await?;
        }
        self.record_and_apply(SystemCommand::RecordSecrets(Secrets { salt, readable }))
            .await?;
        Ok(self.salt())
    }

    /// Lists the secrets that these programs compare, before any caller can send a token to them.
    pub(super) async fn record_compared_secrets(
        &self,
        namespace: &Namespace,
        programs: &[Deployed],
    ) -> Result<(), GatewayError> {
        let names = programs.iter().flat_map(|each| &each.compared_secrets);
        let compared: ComparedSecrets = names
            .map(|name| (namespace.clone(), name.clone()))
            .collect();
        if compared.is_subset(&self.gateway.system().compared_secrets) {
            return Ok(());
        }
        self.record_and_apply(SystemCommand::RecordComparedSecrets(compared))
            .await
    }
}

/// Returns the values of the readable secrets, and whether there are others. Fails if a required value is missing,
/// or if a plain variable holds a key.
fn survey(scripts: &Scripts) -> Result<(Vec<String>, bool), GatewayError> {
    let given = &scripts.files.variables;
    // The compiler reports an invalid manifest.
    let projects = scripts
        .entries
        .iter()
        .filter_map(|entry| Project::of(entry, &scripts.files).ok()?);
    let projects = Vec::from_iter(projects);
    let mut readable = Vec::new();
    let required = || projects.iter().flat_map(|project| &project.required);
    for (name, kind) in required() {
        let Some(value) = given.get(name) else {
            let names = required().map(|(name, _)| name.as_str());
            let missing = BTreeSet::from_iter(names.filter(|name| !given.contains_key(*name)));
            return Err(GatewayError::BadRequest(format!(
                "{MANIFEST} declares `{}` without a value; set each in `.env`, which `troupe dev` and `--env-file .env` \
                 read, or pass `--env {name}=…`",
                Vec::from_iter(missing).join("`, `")
            )));
        };
        if *kind == Required::ReadableSecret && !readable.contains(value) {
            if value.len() > READABLE_BYTES_MAX || crate::known_secrets::parts(value).is_empty() {
                return Err(GatewayError::BadRequest(format!(
                    "the readable secret `{name}` cannot be hidden; it must have 8 bytes to 16 KiB, and not be a number or \
                     a JSON document without a key"
                )));
            }
            readable.push(value.clone());
        }
    }
    let variables = || projects.iter().flat_map(|it| &it.variables).chain(given);
    let is_exposed = |value: &String| compiler::has_private_key(value) && !readable.contains(value);
    if let Some((name, _)) = variables().find(|(_, value)| is_exposed(value)) {
        return Err(GatewayError::BadRequest(format!(
            "the variable `{name}` looks like an API key, which every reader of the program and every backup would \
             get; declare it in {MANIFEST} as `{{ \"secret\": NAME }}`"
        )));
    }
    let has_placeholders = variables().any(|(_, value)| vm::placeholder::find(value).is_some());
    Ok((readable, has_placeholders))
}

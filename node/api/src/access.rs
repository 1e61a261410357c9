//! The responses of `GET /v1/whoami`, `/v1/sign-in`, `/v1/namespaces` and `/v1/info`.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The identity and permissions of the calling client.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct IdentityView {
    /// The names of the client's entries in `access.toml`, joined with `+`. Absent on an unsecured node, which allows
    /// every request.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// The `sub` claim, if the client presented a token from an identity provider.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub subject: Option<String>,
    /// The client's permissions, as written in `access.toml`.
    pub may: Vec<String>,
}

/// The namespaces in which the calling client has a permission.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct NamespacePage {
    /// The names, in order. A permission for all namespaces lists `default` and those with deployed workers.
    pub namespaces: Vec<String>,
}

/// A description of the responding node.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct InfoView {
    /// The version of Troupe.
    pub version: String,
    /// The cluster's name.
    pub cluster: String,
    /// The node's name.
    pub node: String,
    /// The URL of a trace in the trace viewer, with `{trace}` in place of the trace id.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub trace_url: Option<String>,
}

/// The identity providers at which the console can sign users in.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct SignInView {
    /// The issuers that have a `console` client in `access.toml`, in order of name. Empty on an unsecured node.
    pub providers: Vec<SignInProvider>,
}

/// An OpenID Connect provider, and the client that the console uses there.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct SignInProvider {
    /// The issuer's name in `access.toml`.
    pub name: String,
    /// The name to show to users.
    pub label: String,
    /// The issuer's URL.
    pub issuer: String,
    /// The id of the OAuth client.
    pub client_id: String,
    /// The scopes to request, separated by spaces.
    pub scope: String,
    /// The token to send to Troupe.
    pub token: SignInToken,
    /// The audience to request for an access token.
    pub audience: String,
    /// Further parameters of the authorization request.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub parameters: BTreeMap<String, String>,
    /// The URL at which a user signs in. Absent if there is an `error`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub authorization_endpoint: Option<String>,
    /// The URL at which a code is exchanged for tokens: a path on this node if the client has a secret. Absent if
    /// there is an `error`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub token_endpoint: Option<String>,
    /// The URL at which a user signs out, if the provider has one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub end_session_endpoint: Option<String>,
    /// Why the provider's endpoints could not be discovered.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
}

/// Which of a provider's tokens the console sends to Troupe.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum SignInToken {
    /// The access token.
    #[default]
    Access,
    /// The ID token.
    Id,
}

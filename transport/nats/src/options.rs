//! Connection settings for the NATS server. Secrets never appear in `Debug` output.

use std::fmt;
use std::net::IpAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use async_nats::{ConnectOptions, ServerAddr};
use transport::BusError;

use crate::auth::NatsAuth;
use crate::credentials;
use crate::limits::{
    CALL_DEADLINE, CLIENT_QUEUE_MESSAGES, CONNECT_DEADLINE, PING_INTERVAL, SEND_QUEUE_MESSAGES,
};
use crate::probe;
use crate::state::Shared;
use crate::tls;

/// Settings of a connection.
#[derive(Clone)]
pub struct NatsOptions {
    /// One or more comma-separated URLs: `nats://host:port` or `tls://host:port`, optionally with `user:password@` or
    /// `token@` before the host.
    pub url: String,
    /// The client name that the NATS server shows in its list of connections.
    pub client_name: String,
    /// The credentials.
    pub auth: NatsAuth,
    /// Whether to reject a server without TLS.
    pub tls_required: bool,
    /// PEM file with authorities that are trusted in addition to the system's.
    pub tls_authority_file: Option<PathBuf>,
    /// PEM files with this node's certificate and key, if the server requires them.
    pub tls_client_files: Option<(PathBuf, PathBuf)>,
    /// Timeout for queueing a publish or establishing a subscription.
    pub call_deadline: Duration,
    /// The prefix of this connection's reply subjects.
    pub inbox: String,
}

/// Properties of the server URLs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Server {
    /// Whether all hosts are loopback addresses.
    pub is_local: bool,
    /// Whether the URLs contain no credentials.
    pub is_anonymous: bool,
}

impl NatsOptions {
    /// Returns the default options for `url`.
    #[must_use]
    pub fn new(url: impl Into<String>) -> Self {
        Self {
            url: url.into(),
            client_name: "troupe".to_owned(),
            auth: NatsAuth::None,
            tls_required: false,
            tls_authority_file: None,
            tls_client_files: None,
            call_deadline: CALL_DEADLINE,
            inbox: "_INBOX".to_owned(),
        }
    }

    /// Returns the properties of the server URLs.
    ///
    /// # Errors
    /// Fails if a URL is invalid.
    pub fn server(&self) -> Result<Server, BusError> {
        let (servers, auth) = credentials::read(&self.url)?;
        let is_local = |server: &ServerAddr| {
            let host = server.host().trim_matches(['[', ']']);
            host == "localhost" || host.parse().is_ok_and(|ip: IpAddr| ip.is_loopback())
        };
        Ok(Server {
            is_local: servers.iter().all(is_local),
            is_anonymous: auth == NatsAuth::None,
        })
    }

    pub(crate) fn servers(&self) -> Result<Vec<ServerAddr>, BusError> {
        Ok(credentials::read(&self.url)?.0)
    }

    /// Builds the options for the client library.
    pub(crate) fn connect_options(&self, shared: &Arc<Shared>) -> Result<ConnectOptions, BusError> {
        let [events, delays, reach] = [(); 3].map(|()| Arc::clone(shared));
        let mut options = self
            .authenticated()?
            .name(&self.client_name)
            .custom_inbox_prefix(&self.inbox)
            .retry_on_initial_connect()
            .connection_timeout(CONNECT_DEADLINE)
            .ping_interval(PING_INTERVAL)
            .subscription_capacity(CLIENT_QUEUE_MESSAGES)
            .client_capacity(SEND_QUEUE_MESSAGES)
            // `Subject` and `Pattern` are valid by construction.
            .skip_subject_validation(true)
            .require_tls(self.tls_required)
            .reconnect_to_server_callback(move |servers, _| {
                let reached = probe::wait_until_reached(servers, Arc::clone(&reach));
                // Spawn a task, because the probe's future does not meet the library's trait bounds.
                let reached = tokio::spawn(reached);
                async move {
                    let _ = reached.await;
                    // `None` lets the library choose which server to connect to.
                    None
                }
            })
            .reconnect_delay_callback(move |attempt| delays.reconnect_delay(attempt))
            .event_callback(move |event| {
                events.on_event(&event);
                std::future::ready(())
            });
        if let Some(file) = &self.tls_authority_file {
            let config = tls::config(file, self.tls_client_files.as_ref());
            options = options.tls_client_config(config.map_err(|error| BusError::Refused {
                reason: error.to_string(),
            })?);
        } else if let Some((certificate, key)) = &self.tls_client_files {
            options = options.add_client_certificate(certificate.clone(), key.clone());
        }
        Ok(options)
    }

    /// Returns options that load the credentials on each connection attempt.
    fn authenticated(&self) -> Result<ConnectOptions, BusError> {
        let auth = match &self.auth {
            NatsAuth::None => credentials::read(&self.url)?.1,
            configured => configured.clone(),
        };
        // Report invalid credentials before the first connection.
        auth.to_auth(b"").map_err(|error| BusError::Refused {
            reason: error.to_string(),
        })?;
        Ok(ConnectOptions::with_auth_callback(move |nonce| {
            std::future::ready(auth.to_auth(&nonce))
        }))
    }
}

impl fmt::Debug for NatsOptions {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut fields = out.debug_struct("NatsOptions");
        fields.field("url", &credentials::redact_urls(&self.url));
        fields.field("client_name", &self.client_name);
        fields.field("auth", &self.auth);
        fields.field("tls_required", &self.tls_required);
        fields.finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn several_urls_are_read_and_a_bad_one_is_named() {
        let several = NatsOptions::new("nats://a:4222, tls://b:4223");
        assert_eq!(several.servers().unwrap().len(), 2);
        let bad = NatsOptions::new("nats://a:4222,nats://b:no-port").servers();
        assert!(bad.unwrap_err().to_string().contains("nats://b:no-port"));
    }

    #[test]
    fn secrets_are_not_printed() {
        let mut options = NatsOptions::new("nats://hidden:hidden@a:4222");
        let secrets = [
            NatsAuth::Token("hidden".to_owned()),
            NatsAuth::Password {
                user: "hidden".to_owned(),
                password: "hidden".to_owned(),
            },
            NatsAuth::NKey {
                seed: "hidden".to_owned(),
            },
            NatsAuth::Credentials {
                text: "hidden".to_owned(),
            },
        ];
        for secret in secrets {
            options.auth = secret;
            assert!(!format!("{options:?}").contains("hidden"));
        }
    }

    #[test]
    fn unreadable_credentials_are_rejected() {
        let mut options = NatsOptions::new("nats://a:4222");
        options.auth = NatsAuth::Credentials {
            text: "none".to_owned(),
        };
        let refused = options.connect_options(&Arc::default());
        assert_eq!(
            refused.err().map(|error| error.code()),
            Some("E-bus-refused")
        );
    }
}

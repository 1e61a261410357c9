//! Arguments of `troupe secrets`.

use std::path::PathBuf;

use clap::{Subcommand, ValueHint};

/// `troupe secrets`
#[derive(Debug, Subcommand)]
pub enum SecretsCommand {
    /// Create a secrets directory and print the token of its first administrator
    New {
        /// Directory to create; copy it to every node and pass it to `troupe node --secrets`
        #[arg(value_name = "DIR", value_hint = ValueHint::DirPath)]
        folder: PathBuf,
        /// Name of the administrator
        #[arg(long, value_name = "NAME")]
        admin: String,
    },
    /// Create and print a token with which a new or existing client authenticates to the HTTP API
    Token {
        /// Secrets directory
        #[arg(value_name = "DIR", value_hint = ValueHint::DirPath)]
        folder: PathBuf,
        /// Name of the client
        name: String,
        /// Permission to grant a new client, such as 'send shop/Order' (send to the worker Order in the namespace
        /// shop), 'read shop', 'deploy shop', status or admin; repeat for several
        #[arg(long, value_name = "PERMISSION")]
        may: Vec<String>,
    },
    /// Create and print a key (NKey) with which a new or existing client authenticates to NATS
    Key {
        /// Secrets directory
        #[arg(value_name = "DIR", value_hint = ValueHint::DirPath)]
        folder: PathBuf,
        /// Name of the client
        name: String,
        /// Permission to grant a new client, such as 'serve shop/Billing' (implement the service Billing in the
        /// namespace shop), 'send shop/Invoice' or node; repeat for several
        #[arg(long, value_name = "PERMISSION")]
        may: Vec<String>,
    },
    /// Print the users and permissions for the NATS server's configuration
    ///
    /// Run `troupe secrets nats ./secrets --cluster shop > troupe.conf`, then add `include troupe.conf` to the server's
    /// configuration.
    Nats {
        /// Secrets directory
        #[arg(value_name = "DIR", value_hint = ValueHint::DirPath)]
        folder: PathBuf,
        /// Cluster name
        #[arg(long, env = "TROUPE_CLUSTER", default_value = "troupe")]
        cluster: String,
    },
}

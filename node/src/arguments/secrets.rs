//! Arguments of `troupe secrets`.

use std::path::PathBuf;

use clap::{Subcommand, ValueHint};

/// `troupe secrets`
#[derive(Debug, Subcommand)]
pub enum SecretsCommand {
    /// Create a secrets directory and print the token of its first administrator
    New {
        /// Directory to create; copy it to every node and pass it as --secrets
        #[arg(value_name = "DIR", value_hint = ValueHint::DirPath)]
        folder: PathBuf,
        /// Name of the administrator
        #[arg(long, value_name = "NAME")]
        admin: String,
    },
    /// Create and print a token for a new or existing client
    Token {
        /// Secrets directory
        #[arg(value_name = "DIR", value_hint = ValueHint::DirPath)]
        folder: PathBuf,
        /// Name of the client
        name: String,
        /// Permission of a new client, such as 'send shop/Order', 'read shop', 'deploy shop', status or admin
        #[arg(long, value_name = "PERMISSION")]
        may: Vec<String>,
    },
    /// Create and print a bus key (NKey) for a new or existing client
    Key {
        /// Secrets directory
        #[arg(value_name = "DIR", value_hint = ValueHint::DirPath)]
        folder: PathBuf,
        /// Name of the client
        name: String,
        /// Permission of a new client, such as 'serve shop/Billing', 'send shop/Invoice' or node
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

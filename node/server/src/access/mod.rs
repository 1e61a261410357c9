//! Who may do what over HTTP, as the file `access.toml` in a node's folder of secrets says.
//!
//! Before it: a request with a token. After it: the handler, or a refusal. Guarantees: what nobody allowed is refused, and
//! before anything is looked up, so a refusal tells nothing of what exists; a changed file counts within seconds, and one
//! with a mistake not at all. Leaves to others: encryption, and who connects to the bus.

mod bus;
mod grants;
pub mod hosts;
mod jwt;
mod namespaces;
mod one_or_more;
mod rules;
pub mod text_file;
pub mod tokens;
mod under_way;

use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

use anyhow::Context;
use tokio::sync::watch;

pub use bus::BusUser;
pub use grants::{Need, Wanted};
pub use hosts::{Addresses, AllowList, BadHost};
pub use namespaces::Reached;
pub use rules::{Client, Rules};
pub use under_way::UnderWay;

/// The file in the folder of secrets.
pub const FILE: &str = "access.toml";

/// How often the file is looked at.
const LOOK_EVERY: Duration = Duration::from_secs(2);

/// The rules that hold now.
#[derive(Debug)]
pub struct Access {
    path: PathBuf,
    rules: watch::Sender<Arc<Rules>>,
    is_refused: AtomicBool,
    issued: jwt::Checker,
    /// Requests of namespaces that have a limit.
    pub under_way: UnderWay,
}

impl Access {
    /// Reads the file of a folder, and reads it again whenever it changes.
    ///
    /// # Errors
    /// It is not there, or has a mistake.
    pub fn open(folder: &Path) -> anyhow::Result<Arc<Access>> {
        let path = folder.join(FILE);
        let text = text_file::read(&path);
        let text = text.with_context(|| {
            format!(
                "cannot read `{}`: `troupe secrets new {}` makes it",
                path.display(),
                folder.display()
            )
        })?;
        let rules = Rules::read(&text).with_context(|| format!("`{}`", path.display()))?;
        let access = Arc::new(Access {
            path,
            rules: watch::Sender::new(Arc::new(rules)),
            is_refused: AtomicBool::new(false),
            issued: jwt::Checker::default(),
            under_way: UnderWay::default(),
        });
        drop(tokio::spawn(look(Arc::downgrade(&access), text)));
        Ok(access)
    }

    /// The rules that hold now.
    #[must_use]
    pub fn rules(&self) -> Arc<Rules> {
        Arc::clone(&self.rules.borrow())
    }

    /// Notifies of each later change of the rules.
    #[must_use]
    pub fn watch(&self) -> watch::Receiver<Arc<Rules>> {
        self.rules.subscribe()
    }

    /// Whether the file has a mistake, so that the old rules hold.
    #[must_use]
    pub fn is_refused(&self) -> bool {
        self.is_refused.load(Ordering::Relaxed)
    }

    /// Who a token belongs to: one of this cluster, or one that somebody else issued.
    pub async fn who(&self, rules: &Rules, token: &str) -> Option<Client> {
        if let Some(client) = rules.who(token) {
            return Some(client.clone());
        }
        if rules.issuers.is_empty() {
            return None;
        }
        let folder = self.path.parent()?;
        let said = self.issued.claims(folder, &rules.issuers, token).await?;
        rules.whose(&said).cloned()
    }

    /// The text of a secret that scripts may name: the file of that name in the folder.
    #[must_use]
    pub fn secret(&self, name: &str) -> Option<String> {
        let text = text_file::read(&self.path.with_file_name(name));
        text.ok().map(|text| text.trim().to_owned())
    }

    fn replace(&self, text: &Result<String, String>) {
        let path = self.path.display();
        let read = match text {
            Ok(text) => Rules::read(text),
            Err(error) => Err(anyhow::anyhow!("cannot read the file: {error}")),
        };
        self.is_refused.store(read.is_err(), Ordering::Relaxed);
        match read {
            Ok(rules) => {
                tracing::info!(%path, clients = rules.clients.len(), "access rules have changed");
                self.rules.send_replace(Arc::new(rules));
            }
            Err(error) => {
                tracing::error!(%path, "access rules are not taken, and the old ones hold: {error:#}");
            }
        }
    }
}

/// Takes the file again whenever its text is another.
async fn look(access: Weak<Access>, text: String) {
    let mut known = Ok(text);
    loop {
        tokio::time::sleep(LOOK_EVERY).await;
        let Some(access) = access.upgrade() else {
            return;
        };
        // An unreadable file is reported like an invalid one: it may hold a revocation that is not in force.
        let text = text_file::read(&access.path).map_err(|error| error.to_string());
        if text != known {
            access.replace(&text);
            known = text;
        }
    }
}

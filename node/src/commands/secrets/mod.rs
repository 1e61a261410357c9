//! `troupe secrets`: makes a node's folder of secrets, tokens and keys of clients, and the users of the bus.

mod file;
mod nats;

use std::io::Write;
use std::path::Path;

use anyhow::{Context, ensure};
use file::Proof;
use nkeys::KeyPair;
use server::access::{FILE, Rules, text_file, tokens};
use server::secrets::BUS_KEY;

use crate::arguments::SecretsCommand;
use crate::output;

/// Carries out one of its commands. A token is printed once, and kept as a hash only.
///
/// # Errors
/// The folder cannot be written, or the file in it has a mistake.
pub(super) fn run(command: &SecretsCommand) -> anyhow::Result<()> {
    match command {
        SecretsCommand::New { folder, admin } => {
            make_private(folder)?;
            let path = folder.join(FILE);
            ensure!(
                !path.exists(),
                "`{}` is there already: `troupe secrets token` adds a client to it",
                path.display()
            );
            add_nodes(folder)?;
            add_token(folder, admin, &["admin".to_owned()])
        }
        SecretsCommand::Token { folder, name, may } => add_token(folder, name, may),
        SecretsCommand::Key { folder, name, may } => {
            let seed = add_key(folder, name, may)?;
            output::line(&seed);
            eprintln!(
                "this is {name}'s key for the bus, and it is shown this once: keep it in a file. The server of the bus knows it \
                 once it has what `troupe secrets nats` prints"
            );
            Ok(())
        }
        SecretsCommand::Nats { folder, cluster } => {
            let rules = Rules::read(&text(folder)?)?;
            output::line(nats::configuration(&rules, cluster)?.trim_end());
            Ok(())
        }
    }
}

/// Makes the key by which all nodes connect to the bus.
fn add_nodes(folder: &Path) -> anyhow::Result<()> {
    let path = folder.join(BUS_KEY);
    let seed = add_key(folder, "nodes", &["node".to_owned()])?;
    write(&path, &format!("{seed}\n")).with_context(|| format!("cannot write `{}`", path.display()))
}

fn add_token(folder: &Path, name: &str, may: &[String]) -> anyhow::Result<()> {
    let token = tokens::new();
    add(
        folder,
        name,
        (Proof::Token, &tokens::shown(&tokens::hash(&token))),
        may,
    )?;
    output::line(&token);
    eprintln!(
        "this is {name}'s token, and it is shown this once: keep it in a file, and name the file in TROUPE_TOKEN_FILE"
    );
    Ok(())
}

/// Gives the seed of the new key.
fn add_key(folder: &Path, name: &str, may: &[String]) -> anyhow::Result<String> {
    let key = KeyPair::new_user();
    let seed = key.seed().context("cannot make a key")?;
    add(folder, name, (Proof::Key, &key.public_key()), may)?;
    Ok(seed)
}

fn add(folder: &Path, name: &str, proof: (Proof, &str), may: &[String]) -> anyhow::Result<()> {
    let path = folder.join(FILE);
    let after = file::with_proof(&text(folder)?, name, proof, may)?;
    Rules::read(&after).with_context(|| format!("`{}` would have a mistake", path.display()))?;
    write(&path, &after).with_context(|| format!("cannot write `{}`", path.display()))
}

/// The text of the rules; empty where there are none yet.
fn text(folder: &Path) -> anyhow::Result<String> {
    let path = folder.join(FILE);
    match text_file::read(&path) {
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(String::new()),
        read => read.with_context(|| format!("cannot read `{}`", path.display())),
    }
}

/// Replaces the file in one step: a node that reads it meanwhile sees the old one or the new one.
fn write(path: &Path, text: &str) -> anyhow::Result<()> {
    let folder = path.parent().context("it has no folder")?;
    let mut file = tempfile::NamedTempFile::new_in(folder)?;
    file.write_all(text.as_bytes())?;
    file.as_file().sync_all()?;
    file.persist(path)?;
    Ok(())
}

fn make_private(folder: &Path) -> anyhow::Result<()> {
    let mut made = std::fs::DirBuilder::new();
    made.recursive(true);
    #[cfg(unix)]
    std::os::unix::fs::DirBuilderExt::mode(&mut made, 0o700);
    made.create(folder)
        .with_context(|| format!("cannot make `{}`", folder.display()))
}

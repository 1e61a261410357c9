//! `troupe secrets`: creates the secrets directory, client tokens, bus keys and the NATS user configuration.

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

/// Runs the subcommand. A token is printed once, and only its hash is stored.
pub(super) fn run(command: &SecretsCommand) -> anyhow::Result<()> {
    match command {
        SecretsCommand::New { folder, admin } => {
            make_private(folder)?;
            let path = folder.join(FILE);
            ensure!(
                !path.exists(),
                "`{}` already exists; add a client to it with `troupe secrets token`",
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
                "this is the bus key of {name}, and it will not be shown again; save it in a file, then update \
                 the NATS server with the output of `troupe secrets nats`"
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

/// Creates the bus key that all nodes share.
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
        "this is the token of {name}, and it will not be shown again; save it in a file and set TROUPE_TOKEN_FILE \
         to its path"
    );
    Ok(())
}

/// Creates a bus key and returns its seed.
fn add_key(folder: &Path, name: &str, may: &[String]) -> anyhow::Result<String> {
    let key = KeyPair::new_user();
    let seed = key.seed().context("cannot generate a key")?;
    add(folder, name, (Proof::Key, &key.public_key()), may)?;
    Ok(seed)
}

fn add(folder: &Path, name: &str, proof: (Proof, &str), may: &[String]) -> anyhow::Result<()> {
    let path = folder.join(FILE);
    let after = file::with_proof(&text(folder)?, name, proof, may)?;
    Rules::read(&after)
        .with_context(|| format!("this change would make `{}` invalid", path.display()))?;
    write(&path, &after).with_context(|| format!("cannot write `{}`", path.display()))
}

/// Reads the access rules, or returns an empty string if the file does not exist.
fn text(folder: &Path) -> anyhow::Result<String> {
    let path = folder.join(FILE);
    match text_file::read(&path) {
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(String::new()),
        read => read.with_context(|| format!("cannot read `{}`", path.display())),
    }
}

/// Replaces a file atomically, since running nodes may read it at any time.
fn write(path: &Path, text: &str) -> anyhow::Result<()> {
    let folder = path.parent().context("the path has no parent directory")?;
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
        .with_context(|| format!("cannot create `{}`", folder.display()))
}

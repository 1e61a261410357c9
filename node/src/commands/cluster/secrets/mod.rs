//! `troupe secrets`: creates the secrets directory, client tokens, bus keys and the NATS user configuration.

mod file;
mod nats;

use std::fs::File;
use std::io::Write;
use std::path::Path;

use anyhow::{Context, ensure};
use file::Credential;
use nkeys::KeyPair;
use server::access::{FILE, Rules, text_file, tokens};
use server::secrets::{BUS_KEY, STORAGE_KEY};

use crate::arguments::SecretsCommand;
use crate::output;

/// Runs the subcommand. A token is printed once, and only its hash is stored.
pub(in crate::commands) fn run(command: &SecretsCommand) -> anyhow::Result<()> {
    match command {
        SecretsCommand::New {
            folder: directory,
            admin,
        } => {
            make_private(directory)?;
            let path = directory.join(FILE);
            ensure!(
                !path.exists(),
                "`{}` already exists; add a client to it with `troupe secrets token`",
                path.display()
            );
            keep_out_of_git(directory)?;
            add_nodes(directory)?;
            add_storage_key(directory)?;
            add_token(directory, admin, &["admin".to_owned()])
        }
        SecretsCommand::Token {
            folder: directory,
            name,
            may,
        } => add_token(directory, name, may),
        SecretsCommand::Key {
            folder: directory,
            name,
            may,
        } => {
            let seed = add_key(directory, name, may)?;
            output::line(&seed);
            eprintln!(
                "this is the bus key of {name}, and it will not be shown again; save it in a file, then update \
                 the NATS server with the output of `troupe secrets nats`"
            );
            if !may.iter().any(|it| it == "node") {
                eprintln!(
                    "to receive replies, the program must set its inbox prefix to `troupe.CLUSTER.inbox.client.{name}`"
                );
            }
            Ok(())
        }
        SecretsCommand::Nats {
            folder: directory,
            cluster,
        } => {
            let rules = Rules::read(&text(directory)?)?;
            output::lines(nats::configuration(&rules, cluster)?.trim_end());
            Ok(())
        }
    }
}

/// Makes Git ignore the directory. If it already has files, which may be a project's, only the new keys are ignored.
fn keep_out_of_git(directory: &Path) -> anyhow::Result<()> {
    let is_empty = directory.read_dir()?.next().is_none();
    let rule = if is_empty {
        "*\n".to_owned()
    } else {
        format!("\n/{BUS_KEY}\n/{STORAGE_KEY}\n")
    };
    let path = directory.join(".gitignore");
    let file = File::options().append(true).create(true).open(&path);
    file.and_then(|mut file| file.write_all(rule.as_bytes()))
        .with_context(|| format!("cannot write `{}`", path.display()))
}

/// Creates the bus key that all nodes share.
fn add_nodes(directory: &Path) -> anyhow::Result<()> {
    let path = directory.join(BUS_KEY);
    let seed = add_key(directory, "nodes", &["node".to_owned()])?;
    write(&path, &format!("{seed}\n")).with_context(|| format!("cannot write `{}`", path.display()))
}

/// Creates the key that protects the nodes' files, unless the directory has one, on which nodes may depend.
fn add_storage_key(directory: &Path) -> anyhow::Result<()> {
    let path = directory.join(STORAGE_KEY);
    if path.exists() {
        return Ok(());
    }
    let text = format!(
        "# Keep this key: nodes may need it to open their data directories.\n{}\n",
        tokens::new()
    );
    write(&path, &text).with_context(|| format!("cannot write `{}`", path.display()))
}

fn add_token(directory: &Path, name: &str, may: &[String]) -> anyhow::Result<()> {
    let token = tokens::new();
    add(
        directory,
        name,
        (
            Credential::Token,
            &tokens::format_hash(&tokens::hash(&token)),
        ),
        may,
    )?;
    output::line(&token);
    eprintln!(
        "this is the token of {name}, and it will not be shown again; save it in a file and set TROUPE_TOKEN_FILE \
         to its path"
    );
    Ok(())
}

/// Creates a NATS key pair, adds its public key to the client `name`, and returns the private seed.
fn add_key(directory: &Path, name: &str, may: &[String]) -> anyhow::Result<String> {
    let key = KeyPair::new_user();
    let seed = key.seed().context("cannot generate a key")?;
    let credential = if may.iter().any(|it| it == "node") {
        Credential::NodeKey
    } else {
        Credential::Key
    };
    add(directory, name, (credential, &key.public_key()), may)?;
    Ok(seed)
}

fn add(
    directory: &Path,
    name: &str,
    credential: (Credential, &str),
    may: &[String],
) -> anyhow::Result<()> {
    let path = directory.join(FILE);
    let after = file::with_credential(&text(directory)?, name, credential, may)?;
    Rules::read(&after)
        .with_context(|| format!("this change would make `{}` invalid", path.display()))?;
    write(&path, &after).with_context(|| format!("cannot write `{}`", path.display()))
}

/// Reads the access rules, or returns an empty string if the file does not exist.
fn text(directory: &Path) -> anyhow::Result<String> {
    let path = directory.join(FILE);
    match text_file::read(&path) {
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(String::new()),
        read => read.with_context(|| format!("cannot read `{}`", path.display())),
    }
}

/// Replaces a file atomically, since running nodes may read it at any time.
fn write(path: &Path, text: &str) -> anyhow::Result<()> {
    let directory = path.parent().context("the path has no parent directory")?;
    let mut file = tempfile::NamedTempFile::new_in(directory)?;
    file.write_all(text.as_bytes())?;
    file.as_file().sync_all()?;
    file.persist(path)?;
    Ok(())
}

fn make_private(directory: &Path) -> anyhow::Result<()> {
    let mut made = std::fs::DirBuilder::new();
    made.recursive(true);
    #[cfg(unix)]
    std::os::unix::fs::DirBuilderExt::mode(&mut made, 0o700);
    made.create(directory)
        .with_context(|| format!("cannot create `{}`", directory.display()))
}

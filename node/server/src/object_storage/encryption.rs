//! Encrypts and decrypts backups in the age format, so that the `age` command can decrypt them too.

use std::io::{self, BufReader, Cursor, Read, Write};
use std::path::Path;

use age::stream::StreamWriter;
use age::{DecryptError, Decryptor, Encryptor, IdentityFile, x25519};
use anyhow::{Context, anyhow, bail};

const MAGIC: &[u8] = b"age-encryption.org/";
const SECRET_KEY_PREFIX: &str = "AGE-SECRET-KEY-";
const NO_ENCRYPTION: &str = "none";

/// The public keys for which a backup is encrypted. If there are none, it is not encrypted.
#[derive(Clone, Debug)]
pub struct Recipients {
    keys: Vec<x25519::Recipient>,
    /// Whether the operator has asked for no encryption, as opposed to saying nothing.
    is_waived: bool,
}

impl Recipients {
    /// Parses age public keys, or the single word `none`.
    ///
    /// # Errors
    /// `E-backup-key` if one is invalid. The error never quotes a key, which could be a private one.
    pub fn parse(keys: &[String]) -> anyhow::Result<Recipients> {
        let parse = |(number, key): (usize, &str)| {
            if key.contains(SECRET_KEY_PREFIX) {
                bail!(
                    "E-backup-key: key {number} is a private key; pass its public key, which `age-keygen -y` prints"
                );
            }
            let invalid = |why| {
                anyhow!(
                    "E-backup-key: key {number} is not an age public key of the form age1…: {why}"
                )
            };
            key.parse().map_err(invalid)
        };
        let is_waived = keys == [NO_ENCRYPTION];
        let keys = keys
            .iter()
            .map(|key| key.trim())
            .filter(|key| !key.is_empty() && !is_waived);
        let keys = (1..).zip(keys).map(parse).collect::<Result<_, _>>()?;
        Ok(Recipients { keys, is_waived })
    }

    /// Returns whether the operator has neither given a key nor waived encryption.
    #[must_use]
    pub fn is_undecided(&self) -> bool {
        !self.encrypts() && !self.is_waived
    }

    /// Returns whether backups are encrypted.
    #[must_use]
    pub fn encrypts(&self) -> bool {
        !self.keys.is_empty()
    }

    /// Wraps a writer.
    ///
    /// # Errors
    /// If the header cannot be written.
    pub fn encrypt<W: Write>(&self, to: W) -> io::Result<Encrypter<W>> {
        if !self.encrypts() {
            return Ok(Encrypter::Plain(to));
        }
        let recipients = self.keys.iter().map(|key| key as &dyn age::Recipient);
        let encryptor = Encryptor::with_recipients(recipients).map_err(io::Error::other)?;
        encryptor.wrap_output(to).map(Encrypter::Age)
    }
}

/// A writer that encrypts if there are recipients. Its output is incomplete until [`Encrypter::finish`].
pub enum Encrypter<W> {
    /// Writes the bytes unchanged.
    Plain(W),
    /// Encrypts.
    Age(StreamWriter<W>),
}

impl<W: Write> Encrypter<W> {
    /// Writes the last chunk and returns the inner writer.
    ///
    /// # Errors
    /// If the inner writer fails.
    pub fn finish(self) -> io::Result<W> {
        match self {
            Encrypter::Plain(to) => Ok(to),
            Encrypter::Age(to) => to.finish(),
        }
    }

    fn writer(&mut self) -> &mut dyn Write {
        match self {
            Encrypter::Plain(to) => to,
            Encrypter::Age(to) => to,
        }
    }
}

impl<W: Write> Write for Encrypter<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.writer().write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.writer().flush()
    }
}

/// Returns the plain bytes of a backup, decrypting it with the keys in the file `identity` if it is encrypted.
///
/// # Errors
/// `E-backup-key` if it is encrypted and no key matches.
pub fn decrypted<'a>(
    mut from: impl Read + 'a,
    identity: Option<&Path>,
) -> anyhow::Result<Box<dyn Read + 'a>> {
    let mut start = Vec::new();
    let read = from
        .by_ref()
        .take(MAGIC.len() as u64)
        .read_to_end(&mut start);
    read.context("cannot read the backup")?;
    let is_encrypted = start == MAGIC;
    let from = BufReader::with_capacity(1 << 20, Cursor::new(start).chain(from));
    if !is_encrypted {
        return Ok(Box::new(from));
    }
    let path = identity.context("E-backup-key: the backup is encrypted; pass the file with its private key as --identity FILE")?;
    let unusable = || {
        format!(
            "E-backup-key: cannot read an age private key from `{}`",
            path.display()
        )
    };
    // Editors may add a byte order mark or spaces, which age rejects.
    let bytes = std::fs::read(path).with_context(unusable)?;
    let text = vm::data::decode_text(&bytes).with_context(unusable)?;
    let text = Vec::from_iter(
        text.lines()
            .flat_map(|line| line.split('\r'))
            .map(str::trim),
    )
    .join("\n");
    let keys = IdentityFile::from_buffer(text.as_bytes()).with_context(unusable)?;
    let keys = keys.into_identities().with_context(unusable)?;
    let plain =
        Decryptor::new_buffered(from).and_then(|from| from.decrypt(keys.iter().map(|key| &**key)));
    match plain {
        Ok(plain) => Ok(Box::new(Authenticated(plain))),
        Err(DecryptError::NoMatchingKeys) => bail!(
            "E-backup-key: the backup is not encrypted for any key in `{}`",
            path.display()
        ),
        Err(error) => bail!("E-backup-damaged: cannot decrypt the backup's header: {error}"),
    }
}

/// Explains the errors with which age reports modified and truncated files.
struct Authenticated<R>(R);

impl<R: Read> Read for Authenticated<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.0.read(buffer).map_err(|error| match error.kind() {
            io::ErrorKind::InvalidData | io::ErrorKind::UnexpectedEof => io::Error::other(format!(
                "E-backup-damaged: the encrypted data is damaged or truncated ({error})"
            )),
            _ => error,
        })
    }
}

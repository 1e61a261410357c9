//! The key with which a node encrypts its files, and the operator's keys that protect it.
//!
//! Each node draws its own data key, so no key is ever sent, and a backup needs none. The data key is stored in the data
//! directory, encrypted with `storage.key` if the secrets directory has that file. Its file is a format byte, followed
//! by the key or by its encryption. Everything is encrypted with ChaCha20-Poly1305, as nonce, text and tag.

use std::fs::File;
use std::io::{self, ErrorKind, Write};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};

use anyhow::{Context, bail, ensure};
use cluster::store::DataKey;
use ring::aead::{Aad, CHACHA20_POLY1305, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};

use crate::access::text_file;
use crate::secrets::STORAGE_KEY;

const DIRECTORY: &str = "identity";
const FILE: &str = "data-key";
const PLAIN: u8 = 1;
const PROTECTED: u8 = 2;
/// The shortest line of `storage.key`. It must be random, because deriving a key from it is fast.
const LINE_BYTES_MIN: usize = 32;

type KeyBytes = [u8; 32];

/// A key, and the nonces that this process uses with it.
struct Key {
    key: LessSafeKey,
    /// Nonces count up from a random one. Unlike random nonces, they stay unique for billions of values, and compress.
    first_nonce: u128,
    used_nonces: AtomicU64,
}

impl Key {
    fn new(bytes: &KeyBytes) -> io::Result<Key> {
        let key = UnboundKey::new(&CHACHA20_POLY1305, bytes).expect("the key has 32 bytes");
        Ok(Key {
            key: LessSafeKey::new(key),
            first_nonce: u128::from_be_bytes(random()?),
            used_nonces: AtomicU64::new(0),
        })
    }

    fn encrypt(&self, plain: &[u8], to: &mut Vec<u8>) {
        let count = self.used_nonces.fetch_add(1, Ordering::Relaxed);
        let number = self.first_nonce.wrapping_add(count.into()).to_be_bytes();
        let nonce = *number
            .last_chunk::<NONCE_LEN>()
            .expect("a nonce has 12 bytes");
        to.extend_from_slice(&nonce);
        let start = to.len();
        to.extend_from_slice(plain);
        let nonce = Nonce::assume_unique_for_key(nonce);
        let tag = self
            .key
            .seal_in_place_separate_tag(nonce, Aad::empty(), &mut to[start..]);
        to.extend_from_slice(tag.expect("a value is far below 256 GiB").as_ref());
    }

    fn decrypt(&self, encrypted: &[u8]) -> Option<Vec<u8>> {
        let (nonce, rest) = encrypted.split_first_chunk()?;
        let nonce = Nonce::assume_unique_for_key(*nonce);
        let mut bytes = rest.to_vec();
        let length = self
            .key
            .open_in_place(nonce, Aad::empty(), &mut bytes)
            .ok()?
            .len();
        bytes.truncate(length);
        Some(bytes)
    }
}

fn random<const BYTES: usize>() -> io::Result<[u8; BYTES]> {
    let mut bytes = [0; BYTES];
    getrandom::fill(&mut bytes).map_err(|error| io::Error::other(error.to_string()))?;
    Ok(bytes)
}

/// The data key of a node.
pub(crate) struct NodeKey {
    directory: PathBuf,
    /// The lines of `storage.key`. The first encrypts the data key, and the others remain from a rotation.
    storage_keys: Vec<Key>,
    key: OnceLock<Key>,
    creating: Mutex<()>,
}

impl NodeKey {
    /// Reads the data key if there is one, and stores it again if the first storage key does not protect it yet.
    ///
    /// # Errors
    /// `E-storage-key` if a key is invalid, or the one that protects the data key is missing.
    pub(crate) fn open(data: &Path, secrets: Option<&Path>) -> anyhow::Result<Arc<NodeKey>> {
        let node_key = NodeKey {
            directory: data.join(DIRECTORY),
            storage_keys: secrets.map(storage_keys).transpose()?.unwrap_or_default(),
            key: OnceLock::new(),
            creating: Mutex::default(),
        };
        let path = node_key.directory.join(FILE);
        let unusable = || format!("E-storage-key: cannot use `{}`", path.display());
        match std::fs::read(&path) {
            Err(error) if error.kind() == ErrorKind::NotFound => {}
            stored => node_key
                .load(&stored.with_context(unusable)?)
                .with_context(unusable)?,
        }
        Ok(Arc::new(node_key))
    }

    /// Returns whether files are encrypted, and a copy of the data directory is enough to decrypt them.
    pub(crate) fn is_unprotected(&self) -> bool {
        self.exists() && self.storage_keys.is_empty()
    }

    fn load(&self, stored: &[u8]) -> anyhow::Result<()> {
        let (bytes, is_current) = match stored.split_first() {
            Some((&PLAIN, bytes)) => (bytes.to_vec(), self.storage_keys.is_empty()),
            Some((&PROTECTED, encrypted)) => {
                let mut keys = self.storage_keys.iter().enumerate();
                let opened = keys.find_map(|(at, key)| Some((key.decrypt(encrypted)?, at == 0)));
                opened.with_context(|| format!(
                    "it needs a key that `{STORAGE_KEY}` in the secrets directory does not have; put that key back, or \
                     start with an empty data directory and join the cluster or restore a backup, which needs no such key"
                ))?
            }
            _ => bail!("the file has an unknown format"),
        };
        let bytes: KeyBytes = bytes.try_into().ok().context("the file is damaged")?;
        if !is_current {
            self.save(&bytes)?;
        }
        Ok(self.adopt(&bytes)?)
    }

    fn adopt(&self, bytes: &KeyBytes) -> io::Result<()> {
        let key = Key::new(bytes)?;
        self.key.get_or_init(|| key);
        Ok(())
    }

    fn save(&self, bytes: &KeyBytes) -> io::Result<()> {
        let mut stored = Vec::new();
        if let Some(key) = self.storage_keys.first() {
            stored.push(PROTECTED);
            key.encrypt(bytes, &mut stored);
        } else {
            stored.push(PLAIN);
            stored.extend_from_slice(bytes);
        }
        let mut file = tempfile::NamedTempFile::new_in(&self.directory)?;
        file.write_all(&stored)?;
        file.as_file().sync_all()?;
        file.persist(self.directory.join(FILE))?;
        File::open(&self.directory)?.sync_all()
    }
}

impl DataKey for NodeKey {
    fn exists(&self) -> bool {
        self.key.get().is_some()
    }

    fn create(&self) -> io::Result<()> {
        let _creating = self.creating.lock().unwrap_or_else(PoisonError::into_inner);
        if self.exists() {
            return Ok(());
        }
        let bytes = random()?;
        self.save(&bytes)?;
        tracing::info!(
            "the cluster holds credentials, so this node encrypts its files from now on"
        );
        self.adopt(&bytes)
    }

    fn encrypt(&self, plain: &[u8], to: &mut Vec<u8>) {
        let key = self
            .key
            .get()
            .expect("the caller has checked that the key exists");
        key.encrypt(plain, to);
    }

    fn decrypt(&self, encrypted: &[u8]) -> Option<Vec<u8>> {
        self.key.get()?.decrypt(encrypted)
    }
}

/// Reads `storage.key`. If the file exists, it must have a key, so that a failed export does not go unnoticed.
fn storage_keys(secrets: &Path) -> anyhow::Result<Vec<Key>> {
    let path = secrets.join(STORAGE_KEY);
    let text = match text_file::read(&path) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(Vec::new()),
        text => text.with_context(|| format!("E-storage-key: cannot read `{}`", path.display()))?,
    };
    let lines = text.split(['\r', '\n']).map(str::trim);
    let lines = Vec::from_iter(lines.filter(|line| !line.is_empty() && !line.starts_with('#')));
    ensure!(
        !lines.is_empty() && lines.iter().all(|line| line.len() >= LINE_BYTES_MIN),
        "E-storage-key: each key in `{}` must have at least {LINE_BYTES_MIN} characters; create one with `openssl rand -hex 32`",
        path.display()
    );
    let derive = |line: &str| Key::new(&blake3::derive_key("troupe storage key", line.as_bytes()));
    Ok(lines.into_iter().map(derive).collect::<io::Result<_>>()?)
}

#[cfg(test)]
mod tests {
    use cluster::store::Cipher;

    use super::*;

    const PLAIN_TEXT: &[u8] = b"planted-4c1f9e27";

    fn open(directory: &Path, storage_key: Option<&str>) -> anyhow::Result<Cipher> {
        std::fs::create_dir_all(directory.join(DIRECTORY))?;
        if let Some(text) = storage_key {
            std::fs::write(directory.join(STORAGE_KEY), text)?;
        }
        Ok(Cipher::new(NodeKey::open(
            directory,
            storage_key.map(|_| directory),
        )?))
    }

    #[test]
    fn bytes_are_encrypted_once_the_key_exists_and_changes_are_detected() {
        let directory = tempfile::tempdir().unwrap();
        let cipher = open(directory.path(), None).unwrap();
        assert_eq!(cipher.encrypt(PLAIN_TEXT), PLAIN_TEXT);
        cipher.activate().unwrap();
        let mut stored = cipher.encrypt(PLAIN_TEXT).into_owned();
        assert_eq!(stored.len(), PLAIN_TEXT.len() + Cipher::OVERHEAD_BYTES);
        assert!(!stored.windows(7).any(|part| part == b"planted"));
        let restarted = open(directory.path(), None).unwrap();
        for cipher in [&cipher, &restarted] {
            assert_ne!(cipher.encrypt(PLAIN_TEXT), stored, "a nonce was used twice");
            assert_eq!(cipher.decrypt(&stored).unwrap(), PLAIN_TEXT);
            assert_eq!(cipher.decrypt(PLAIN_TEXT).unwrap(), PLAIN_TEXT);
        }
        assert_eq!(
            Cipher::default().decrypt(&stored).unwrap_err().kind(),
            ErrorKind::Other
        );
        stored[30] ^= 1;
        assert_eq!(
            cipher.decrypt(&stored).unwrap_err().kind(),
            ErrorKind::InvalidData
        );
    }

    #[test]
    fn a_storage_key_can_be_added_and_rotated_but_not_left_out() {
        let directory = tempfile::tempdir().unwrap();
        let cipher = open(directory.path(), None).unwrap();
        cipher.activate().unwrap();
        let stored = cipher.encrypt(PLAIN_TEXT);
        let (old, new) = ("1".repeat(32), "2".repeat(32));
        for keys in [&old, &format!("# rotated\r\n{new}\r\n{old}\r\n"), &new] {
            let cipher = open(directory.path(), Some(keys)).unwrap();
            assert_eq!(cipher.decrypt(&stored).unwrap(), PLAIN_TEXT);
        }
        for keys in [Some(old.as_str()), Some("short"), Some(""), None] {
            let error = open(directory.path(), keys).unwrap_err().to_string();
            assert!(error.starts_with("E-storage-key: "), "{error}");
        }
    }
}

//! Hash functions, HMAC and comparison in constant time.

use hmac::{Hmac, Mac};
use sha2::digest::DynDigest;
use subtle::ConstantTimeEq;

use crate::error::Error;
use crate::meter::Meter;

/// A hash function.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(missing_docs, reason = "the names are standard")]
pub enum Hash {
    Md5,
    Sha1,
    Sha224,
    Sha256,
    Sha384,
    Sha512,
}

/// Evaluates `$body` with `$name` as the type of a hash function.
macro_rules! with_hash {
    ($hash:expr, $name:ident => $body:expr) => {
        match $hash {
            Hash::Md5 => {
                type $name = md5::Md5;
                $body
            }
            Hash::Sha1 => {
                type $name = sha1::Sha1;
                $body
            }
            Hash::Sha224 => {
                type $name = sha2::Sha224;
                $body
            }
            Hash::Sha256 => {
                type $name = sha2::Sha256;
                $body
            }
            Hash::Sha384 => {
                type $name = sha2::Sha384;
                $body
            }
            Hash::Sha512 => {
                type $name = sha2::Sha512;
                $body
            }
        }
    };
}
pub(crate) use with_hash;

/// The cost of a hash apart from two instructions per byte: padding and finalization.
pub(crate) const HASH_INSTRUCTIONS: u64 = 200;

impl Hash {
    /// Accepts `MD5` and the names of WebCrypto, such as `SHA-256`.
    pub fn from_name(name: &str) -> Result<Hash, Error> {
        match name {
            "MD5" => Ok(Hash::Md5),
            "SHA-1" => Ok(Hash::Sha1),
            "SHA-224" => Ok(Hash::Sha224),
            "SHA-256" => Ok(Hash::Sha256),
            "SHA-384" => Ok(Hash::Sha384),
            "SHA-512" => Ok(Hash::Sha512),
            _ => Err(Error::InvalidArgument("hash")),
        }
    }

    /// Returns the digest of `data`.
    pub fn digest(self, meter: &mut dyn Meter, data: &[u8]) -> Result<Vec<u8>, Error> {
        meter.spend(HASH_INSTRUCTIONS + 2 * data.len() as u64)?;
        Ok(self.start(data).finalize().into_vec())
    }

    /// Returns the HMAC of `data`.
    pub fn hmac(self, meter: &mut dyn Meter, key: &[u8], data: &[u8]) -> Result<Vec<u8>, Error> {
        meter.spend(2 * HASH_INSTRUCTIONS + 2 * (key.len() + data.len()) as u64)?;
        with_hash!(self, Function => {
            let mac = Hmac::<Function>::new_from_slice(key).map_err(|_| Error::InvalidKey)?;
            Ok(mac.chain_update(data).finalize().into_bytes().to_vec())
        })
    }

    /// Returns a hasher that has consumed `prefix`.
    pub(crate) fn start(self, prefix: &[u8]) -> Box<dyn DynDigest + Send + Sync> {
        let mut hasher: Box<dyn DynDigest + Send + Sync> =
            with_hash!(self, Function => Box::new(Function::default()));
        hasher.update(prefix);
        hasher
    }

    pub(crate) fn output_bytes(self) -> usize {
        self.start(&[]).output_size()
    }
}

/// Compares in a time that depends only on the lengths.
pub fn are_equal(meter: &mut dyn Meter, left: &[u8], right: &[u8]) -> Result<bool, Error> {
    meter.spend(left.len() as u64)?;
    Ok(left.ct_eq(right).into())
}

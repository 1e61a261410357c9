//! RSA: key generation, and signatures and encryption with the paddings of RFC 8017.
//!
//! Private operations are blinded, with a factor derived from the key and the input if they take no seed.

use rsa::traits::{PrivateKeyParts, PublicKeyParts};
use rsa::{BigUint, Oaep, Pkcs1v15Encrypt, Pkcs1v15Sign, Pss, RsaPrivateKey, RsaPublicKey};

use crate::error::Error;
use crate::generator::Generator;
use crate::hash::{Hash, with_hash};
use crate::key::{Key, KeyType};
use crate::limits::RSA_BITS;
use crate::meter::Meter;
use crate::primes::{self, power_instructions};

/// The padding of a signature.
#[derive(Clone, Copy)]
pub enum SignaturePadding {
    /// RSASSA-PKCS1-v1_5.
    Pkcs1,
    /// RSASSA-PSS.
    Pss {
        /// If absent, signing uses the longest possible salt, and verification accepts any.
        salt_bytes: Option<usize>,
    },
}

/// The padding of an encrypted message.
#[derive(Clone, Copy)]
pub enum EncryptionPadding<'a> {
    /// RSAES-PKCS1-v1_5.
    Pkcs1,
    /// RSAES-OAEP.
    Oaep {
        /// Hashes the label and generates the mask.
        hash: Hash,
        /// Can be empty.
        label: &'a [u8],
    },
}

fn number(key: &Key, index: usize) -> Result<BigUint, Error> {
    let bytes = key.part(index)?;
    if key.key_type != KeyType::Rsa {
        return Err(Error::WrongKeyType);
    }
    // Some encoders keep the zero byte that DER puts before a positive number.
    if bytes.len() > RSA_BITS.end() / 8 + 1 {
        return Err(Error::UnsupportedKeySize);
    }
    Ok(BigUint::from_bytes_be(bytes))
}

fn public_key(key: &Key) -> Result<RsaPublicKey, Error> {
    let modulus = number(key, 0)?;
    if !RSA_BITS.contains(&modulus.bits()) {
        return Err(Error::UnsupportedKeySize);
    }
    RsaPublicKey::new(modulus, number(key, 1)?).map_err(|_| Error::InvalidKey)
}

/// The library processes a whole word of the exponent, after preparing a table.
fn public_instructions(key: &impl PublicKeyParts) -> u64 {
    power_instructions(key.n().bits(), 96)
}

fn private_instructions(key: &RsaPrivateKey) -> u64 {
    let powers = key
        .primes()
        .iter()
        .map(|prime| power_instructions(prime.bits(), prime.bits()));
    // Blinding, its inverse and the check of the result.
    powers.sum::<u64>() + 3 * public_instructions(key)
}

fn private_key(meter: &mut dyn Meter, key: &Key) -> Result<RsaPrivateKey, Error> {
    let public = public_key(key)?;
    meter.spend(public_instructions(&public) / 2)?;
    let (modulus, exponent) = (public.n().clone(), public.e().clone());
    let primes = vec![number(key, 3)?, number(key, 4)?];
    let private = RsaPrivateKey::from_components(modulus, exponent, number(key, 2)?, primes);
    private
        .ok()
        .filter(|key| key.qinv().is_some())
        .ok_or(Error::InvalidKey)
}

fn key_of(numbers: &[&BigUint]) -> Key {
    Key {
        key_type: KeyType::Rsa,
        parts: numbers.iter().map(|number| number.to_bytes_be()).collect(),
    }
}

fn export(key: &RsaPrivateKey) -> Result<Key, Error> {
    match (key.primes(), key.dp(), key.dq(), key.crt_coefficient()) {
        ([p, q], Some(dp), Some(dq), Some(qi)) => {
            Ok(key_of(&[key.n(), key.e(), key.d(), p, q, dp, dq, &qi]))
        }
        _ => Err(Error::InvalidKey),
    }
}

pub(crate) fn normalize(meter: &mut dyn Meter, key: &Key) -> Result<Key, Error> {
    let public = public_key(key)?;
    if key.parts.len() == 2 {
        return Ok(key_of(&[public.n(), public.e()]));
    }
    meter.spend(public_instructions(&public) / 2)?;
    export(&private_key(meter, key)?)
}

/// Generates a private key. The exponent must be 3, 17 or 65537. The cost depends on the seed.
pub fn generate(
    meter: &mut dyn Meter,
    seed: &[u8],
    bits: usize,
    exponent: u32,
) -> Result<Key, Error> {
    if !RSA_BITS.contains(&bits) {
        return Err(Error::UnsupportedKeySize);
    }
    if !matches!(exponent, 3 | 17 | 65537) {
        return Err(Error::InvalidArgument("public exponent"));
    }
    let mut generator = Generator::new(&[b"RSA key", seed]);
    let p = primes::generate(meter, &mut generator, bits.div_ceil(2), exponent)?;
    let q = primes::generate(meter, &mut generator, bits / 2, exponent)?;
    meter.spend(power_instructions(bits, 400))?;
    export(&RsaPrivateKey::from_p_q(p, q, exponent.into()).map_err(|_| Error::InvalidKey)?)
}

fn pkcs1(hash: Hash) -> Pkcs1v15Sign {
    with_hash!(hash, Function => Pkcs1v15Sign::new::<Function>())
}

fn pss(hash: Hash, salt_len: usize) -> Pss {
    Pss {
        blinded: true,
        digest: hash.start(&[]),
        salt_len,
    }
}

/// Returns the length of the part of a PSS block that ends with the salt.
fn masked_bytes(key: &impl PublicKeyParts, hash: Hash) -> usize {
    (key.n().bits() - 1)
        .div_ceil(8)
        .saturating_sub(hash.output_bytes() + 1)
}

/// Signs a message. Only PSS needs a seed.
pub fn sign(
    meter: &mut dyn Meter,
    key: &Key,
    hash: Hash,
    padding: SignaturePadding,
    seed: &[u8],
    message: &[u8],
) -> Result<Vec<u8>, Error> {
    let (private, digest) = (private_key(meter, key)?, hash.digest(meter, message)?);
    meter.spend(private_instructions(&private))?;
    let mut generator = Generator::new(&[b"RSA signature", seed, key.part(2)?, &digest]);
    let signature = match padding {
        SignaturePadding::Pkcs1 => private.sign_with_rng(&mut generator, pkcs1(hash), &digest),
        SignaturePadding::Pss { salt_bytes } => {
            let longest = masked_bytes(&private, hash).saturating_sub(1);
            let salt_bytes = salt_bytes.unwrap_or(longest);
            if salt_bytes > longest {
                return Err(Error::InvalidArgument("length of the salt"));
            }
            private.sign_with_rng(&mut generator, pss(hash, salt_bytes), &digest)
        }
    };
    signature.map_err(|_| Error::DataTooLong)
}

/// Reads the length of the salt from a PSS signature, which the library cannot do. It does not verify anything.
fn salt_bytes_of(key: &RsaPublicKey, hash: Hash, signature: &[u8]) -> Option<usize> {
    let (masked, digest_bytes) = (masked_bytes(key, hash), hash.output_bytes());
    let number = BigUint::from_bytes_be(signature)
        .modpow(key.e(), key.n())
        .to_bytes_be();
    let block = [
        vec![0; (masked + digest_bytes + 1).checked_sub(number.len())?],
        number,
    ]
    .concat();
    let mask = (0u32..).flat_map(|counter| {
        let seed = [
            &block[masked..masked + digest_bytes],
            &counter.to_be_bytes(),
        ]
        .concat();
        hash.start(&seed).finalize().into_vec()
    });
    let mut data: Vec<u8> = block[..masked]
        .iter()
        .zip(mask)
        .map(|(byte, mask)| byte ^ mask)
        .collect();
    *data.first_mut()? &= 0xff >> (block.len() * 8 + 1 - key.n().bits());
    Some(masked - 1 - data.iter().position(|byte| *byte != 0)?)
}

/// Returns whether a signature is valid.
pub fn verify(
    meter: &mut dyn Meter,
    key: &Key,
    hash: Hash,
    padding: SignaturePadding,
    signature: &[u8],
    message: &[u8],
) -> Result<bool, Error> {
    let (public, digest) = (public_key(key)?, hash.digest(meter, message)?);
    meter.spend(public_instructions(&public))?;
    if signature.len() != public.size() || BigUint::from_bytes_be(signature) >= *public.n() {
        return Ok(false);
    }
    let salt_bytes = match padding {
        SignaturePadding::Pkcs1 => {
            return Ok(public.verify(pkcs1(hash), &digest, signature).is_ok());
        }
        SignaturePadding::Pss { salt_bytes: None } => {
            meter.spend(public_instructions(&public))?;
            salt_bytes_of(&public, hash, signature)
        }
        SignaturePadding::Pss { salt_bytes } => salt_bytes.filter(|bytes| *bytes < public.size()),
    };
    Ok(salt_bytes.is_some_and(|bytes| public.verify(pss(hash, bytes), &digest, signature).is_ok()))
}

fn oaep(meter: &mut dyn Meter, hash: Hash, label: &[u8]) -> Result<Oaep, Error> {
    meter.spend(label.len() as u64)?;
    // The library takes only a text as the label. It uses `digest` for nothing else, so that can hold the bytes.
    Ok(Oaep {
        digest: hash.start(label),
        mgf_digest: hash.start(&[]),
        label: None,
    })
}

/// Encrypts a message that fits into one block.
pub fn encrypt(
    meter: &mut dyn Meter,
    key: &Key,
    padding: EncryptionPadding<'_>,
    seed: &[u8],
    message: &[u8],
) -> Result<Vec<u8>, Error> {
    let public = public_key(key)?;
    meter.spend(public_instructions(&public))?;
    let mut generator = Generator::new(&[b"RSA encryption", seed]);
    let encrypted = match padding {
        EncryptionPadding::Pkcs1 => public.encrypt(&mut generator, Pkcs1v15Encrypt, message),
        EncryptionPadding::Oaep { hash, label } => {
            public.encrypt(&mut generator, oaep(meter, hash, label)?, message)
        }
    };
    encrypted.map_err(|_| Error::DataTooLong)
}

/// Decrypts one block.
pub fn decrypt(
    meter: &mut dyn Meter,
    key: &Key,
    padding: EncryptionPadding<'_>,
    data: &[u8],
) -> Result<Vec<u8>, Error> {
    let private = private_key(meter, key)?;
    if data.len() != private.size() {
        return Err(Error::Decryption);
    }
    meter.spend(private_instructions(&private))?;
    let mut generator = Generator::new(&[b"RSA decryption", key.part(2)?, data]);
    let decrypted = match padding {
        EncryptionPadding::Pkcs1 => private.decrypt_blinded(&mut generator, Pkcs1v15Encrypt, data),
        EncryptionPadding::Oaep { hash, label } => {
            private.decrypt_blinded(&mut generator, oaep(meter, hash, label)?, data)
        }
    };
    decrypted.map_err(|_| Error::Decryption)
}

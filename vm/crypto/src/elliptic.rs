//! Key generation, signatures (ECDSA, Ed25519) and key agreement (ECDH, X25519) on elliptic curves.
//!
//! Signatures are deterministic. The `message` of ECDSA is a digest, and its signature is `r` and `s` at full width.

use crate::curves::curve_of;
use crate::error::Error;
use crate::generator::Generator;
use crate::key::{Key, KeyType};
use crate::meter::Meter;

/// Generates a private key.
pub fn generate(meter: &mut dyn Meter, key_type: KeyType, seed: &[u8]) -> Result<Key, Error> {
    let curve = curve_of(key_type)?;
    meter.spend(curve.instructions())?;
    let secret = curve.generate_secret(&mut Generator::new(&[key_type.name().as_bytes(), seed]));
    let parts = vec![curve.point_of(&secret)?, secret];
    Ok(Key { key_type, parts })
}

pub(crate) fn normalize(meter: &mut dyn Meter, key: &Key) -> Result<Key, Error> {
    let curve = curve_of(key.key_type)?;
    meter.spend(curve.instructions() / 4)?;
    let parts = match key.parts.as_slice() {
        [point] => vec![curve.normalize(point)?],
        [point, secret] => {
            meter.spend(curve.instructions())?;
            let derived = curve.point_of(secret)?;
            if !point.is_empty() && curve.normalize(point)? != derived {
                return Err(Error::InvalidKey);
            }
            vec![derived, secret.clone()]
        }
        _ => return Err(Error::InvalidKey),
    };
    Ok(Key { parts, ..*key })
}

/// Signs a message.
pub fn sign(meter: &mut dyn Meter, key: &Key, message: &[u8]) -> Result<Vec<u8>, Error> {
    let curve = curve_of(key.key_type)?;
    meter.spend(curve.instructions() * 3 / 2 + 2 * message.len() as u64)?;
    curve.sign(key.part(1)?, message)
}

/// Returns whether a signature is valid.
pub fn verify(
    meter: &mut dyn Meter,
    key: &Key,
    signature: &[u8],
    message: &[u8],
) -> Result<bool, Error> {
    let curve = curve_of(key.key_type)?;
    meter.spend(2 * curve.instructions() + message.len() as u64)?;
    curve.verify(key.part(0)?, message, signature)
}

/// Returns the secret that a private key shares with the owner of a point on the same curve.
pub fn agree(meter: &mut dyn Meter, key: &Key, point: &[u8]) -> Result<Vec<u8>, Error> {
    let curve = curve_of(key.key_type)?;
    meter.spend(curve.instructions())?;
    curve.agree(key.part(1)?, point)
}

//! Checks keys, and converts them to and from DER.

use rsa::pkcs1::{RsaPrivateKey, RsaPublicKey, UintRef};
use rsa::pkcs8::der::asn1::{AnyRef, BitStringRef, OctetStringRef};
use rsa::pkcs8::der::{self, Decode, Encode, Tagged};
use rsa::pkcs8::{
    AlgorithmIdentifierRef, ObjectIdentifier, PrivateKeyInfo, SubjectPublicKeyInfoRef,
};
use sec1::{EcParameters, EcPrivateKey};

use crate::error::Error;
use crate::key::{Key, KeyType};
use crate::meter::Meter;

const ELLIPTIC_CURVE: ObjectIdentifier = ObjectIdentifier::new_unwrap("1.2.840.10045.2.1");
const BASE_INSTRUCTIONS: u64 = 2_000;

/// A DER structure that holds a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Format {
    /// Any public key.
    Spki,
    /// Any private key, without encryption.
    Pkcs8,
    /// A public or private RSA key.
    Pkcs1,
    /// A private key on a NIST curve.
    Sec1,
    /// A certificate. Only its public key is read; nothing is verified.
    X509,
}

impl Format {
    /// Accepts the name of a variant in lower case.
    pub fn from_name(name: &str) -> Result<Format, Error> {
        match name {
            "spki" => Ok(Format::Spki),
            "pkcs8" => Ok(Format::Pkcs8),
            "pkcs1" => Ok(Format::Pkcs1),
            "sec1" => Ok(Format::Sec1),
            "x509" => Ok(Format::X509),
            _ => Err(Error::InvalidArgument("format")),
        }
    }
}

impl From<der::Error> for Error {
    fn from(_: der::Error) -> Error {
        Error::InvalidKey
    }
}

/// Returns the identifier of the algorithm, or of the NIST curve.
fn identifier_of(key_type: KeyType) -> ObjectIdentifier {
    ObjectIdentifier::new_unwrap(match key_type {
        KeyType::Rsa => "1.2.840.113549.1.1.1",
        KeyType::P256 => "1.2.840.10045.3.1.7",
        KeyType::P384 => "1.3.132.0.34",
        KeyType::P521 => "1.3.132.0.35",
        KeyType::Ed25519 => "1.3.101.112",
        KeyType::X25519 => "1.3.101.110",
    })
}

fn is_nist(key_type: KeyType) -> bool {
    matches!(key_type, KeyType::P256 | KeyType::P384 | KeyType::P521)
}

fn find_type(identifier: ObjectIdentifier, is_curve_name: bool) -> Result<KeyType, Error> {
    let matches =
        |known: &KeyType| identifier_of(*known) == identifier && is_nist(*known) == is_curve_name;
    KeyType::ALL
        .into_iter()
        .find(matches)
        .ok_or(Error::UnsupportedKeyType)
}

fn type_of(algorithm: AlgorithmIdentifierRef<'_>) -> Result<KeyType, Error> {
    if algorithm.oid == ELLIPTIC_CURVE {
        return find_type(
            algorithm
                .parameters_oid()
                .map_err(|_| Error::UnsupportedKeyType)?,
            true,
        );
    }
    find_type(algorithm.oid, false)
}

/// Checks a key and returns its canonical parts. A private key can leave its point empty, or end after `q`.
pub fn normalize(meter: &mut dyn Meter, key: &Key) -> Result<Key, Error> {
    meter.spend(BASE_INSTRUCTIONS)?;
    if key.key_type == KeyType::Rsa {
        return crate::rsa::normalize(meter, key);
    }
    crate::elliptic::normalize(meter, key)
}

/// Reads and checks a key.
pub fn decode(meter: &mut dyn Meter, format: Format, bytes: &[u8]) -> Result<Key, Error> {
    meter.spend(BASE_INSTRUCTIONS + 8 * bytes.len() as u64)?;
    let key = match format {
        Format::Spki => read_spki(bytes),
        Format::Pkcs8 => read_pkcs8(bytes),
        Format::Pkcs1 => read_rsa_private(bytes).or_else(|_| read_rsa_public(bytes)),
        Format::Sec1 => read_sec1(bytes, None),
        Format::X509 => read_certificate(bytes),
    };
    normalize(meter, &key?)
}

fn key_of(key_type: KeyType, parts: &[&[u8]]) -> Key {
    let parts = parts.iter().map(|part| part.to_vec()).collect();
    Key { key_type, parts }
}

fn read_rsa_public(bytes: &[u8]) -> Result<Key, Error> {
    let key = RsaPublicKey::from_der(bytes)?;
    Ok(key_of(
        KeyType::Rsa,
        &[key.modulus.as_bytes(), key.public_exponent.as_bytes()],
    ))
}

fn read_rsa_private(bytes: &[u8]) -> Result<Key, Error> {
    let key = RsaPrivateKey::from_der(bytes)?;
    let numbers = [
        key.modulus,
        key.public_exponent,
        key.private_exponent,
        key.prime1,
        key.prime2,
    ];
    Ok(key_of(
        KeyType::Rsa,
        &numbers.map(|number| number.as_bytes()),
    ))
}

fn read_sec1(bytes: &[u8], outer: Option<KeyType>) -> Result<Key, Error> {
    let key = EcPrivateKey::from_der(bytes)?;
    let named = key.parameters.and_then(EcParameters::named_curve);
    let inner = named.map(|curve| find_type(curve, true)).transpose()?;
    let key_type = inner
        .or(outer)
        .filter(|found| outer.is_none_or(|outer| outer == *found));
    let parts = [key.public_key.unwrap_or_default(), key.private_key];
    Ok(key_of(key_type.ok_or(Error::InvalidKey)?, &parts))
}

fn read_spki(bytes: &[u8]) -> Result<Key, Error> {
    let info = SubjectPublicKeyInfoRef::from_der(bytes)?;
    let content = info
        .subject_public_key
        .as_bytes()
        .ok_or(Error::InvalidKey)?;
    match type_of(info.algorithm)? {
        KeyType::Rsa => read_rsa_public(content),
        curve => Ok(key_of(curve, &[content])),
    }
}

fn read_pkcs8(bytes: &[u8]) -> Result<Key, Error> {
    let info = PrivateKeyInfo::from_der(bytes)?;
    match type_of(info.algorithm)? {
        KeyType::Rsa => read_rsa_private(info.private_key),
        curve if is_nist(curve) => read_sec1(info.private_key, Some(curve)),
        curve => {
            let secret = OctetStringRef::from_der(info.private_key)?;
            Ok(key_of(
                curve,
                &[info.public_key.unwrap_or_default(), secret.as_bytes()],
            ))
        }
    }
}

fn read_certificate(bytes: &[u8]) -> Result<Key, Error> {
    let certificate = Vec::<AnyRef<'_>>::from_der(bytes)?;
    let fields: Vec<AnyRef<'_>> = certificate.first().ok_or(Error::InvalidKey)?.decode_as()?;
    // The key follows the optional version, the serial number, the algorithm, the issuer, the validity and the subject.
    let mut required = fields
        .iter()
        .filter(|field| !field.tag().is_context_specific());
    read_spki(&required.nth(5).ok_or(Error::InvalidKey)?.to_der()?)
}

/// Writes a key. [`Format::Spki`] writes the public part of a private key.
pub fn encode(meter: &mut dyn Meter, format: Format, key: &Key) -> Result<Vec<u8>, Error> {
    meter.spend(BASE_INSTRUCTIONS + key.parts.iter().map(Vec::len).sum::<usize>() as u64)?;
    let (is_rsa, is_nist) = (key.key_type == KeyType::Rsa, is_nist(key.key_type));
    let identifier = identifier_of(key.key_type);
    let algorithm = AlgorithmIdentifierRef {
        oid: if is_nist { ELLIPTIC_CURVE } else { identifier },
        parameters: if is_nist {
            Some(AnyRef::from(&identifier))
        } else {
            is_rsa.then_some(AnyRef::NULL)
        },
    };
    match format {
        Format::Spki => {
            let content = if is_rsa {
                write_rsa_public(key)?
            } else {
                key.part(0)?.to_vec()
            };
            let subject_public_key = BitStringRef::from_bytes(&content)?;
            Ok(SubjectPublicKeyInfoRef {
                algorithm,
                subject_public_key,
            }
            .to_der()?)
        }
        Format::Pkcs8 => {
            let content = match key.key_type {
                KeyType::Rsa => write_rsa_private(key)?,
                _ if is_nist => write_sec1(key, None)?,
                _ => OctetStringRef::new(key.part(1)?)?.to_der()?,
            };
            Ok(PrivateKeyInfo::new(algorithm, &content).to_der()?)
        }
        Format::Pkcs1 if is_rsa && key.parts.len() == 2 => write_rsa_public(key),
        Format::Pkcs1 if is_rsa => write_rsa_private(key),
        Format::Sec1 if is_nist => write_sec1(key, Some(EcParameters::NamedCurve(identifier))),
        _ => Err(Error::WrongKeyType),
    }
}

fn number(key: &Key, index: usize) -> Result<UintRef<'_>, Error> {
    Ok(UintRef::new(key.part(index)?)?)
}

fn write_rsa_public(key: &Key) -> Result<Vec<u8>, Error> {
    let (modulus, public_exponent) = (number(key, 0)?, number(key, 1)?);
    Ok(RsaPublicKey {
        modulus,
        public_exponent,
    }
    .to_der()?)
}

fn write_rsa_private(key: &Key) -> Result<Vec<u8>, Error> {
    let structure = RsaPrivateKey {
        modulus: number(key, 0)?,
        public_exponent: number(key, 1)?,
        private_exponent: number(key, 2)?,
        prime1: number(key, 3)?,
        prime2: number(key, 4)?,
        exponent1: number(key, 5)?,
        exponent2: number(key, 6)?,
        coefficient: number(key, 7)?,
        other_prime_infos: None,
    };
    Ok(structure.to_der()?)
}

fn write_sec1(key: &Key, parameters: Option<EcParameters>) -> Result<Vec<u8>, Error> {
    let (public_key, private_key) = (Some(key.part(0)?), key.part(1)?);
    Ok(EcPrivateKey {
        private_key,
        parameters,
        public_key,
    }
    .to_der()?)
}

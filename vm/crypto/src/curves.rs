//! The elliptic curves, behind one interface of encoded points and secrets.

use ecdsa::elliptic_curve::generic_array::ArrayLength;
use ecdsa::elliptic_curve::ops::Invert;
use ecdsa::elliptic_curve::point::AffineCoordinates;
use ecdsa::elliptic_curve::sec1::{FromEncodedPoint, ModulusSize, ToEncodedPoint};
use ecdsa::elliptic_curve::subtle::CtOption;
use ecdsa::elliptic_curve::{
    AffinePoint, CurveArithmetic, FieldBytes, FieldBytesSize, NonZeroScalar, PrimeCurve, PublicKey,
    Scalar,
};
use ecdsa::{Signature, SignatureSize, hazmat};
use ed25519_dalek::{Signer, SigningKey, VerifyingKey};

use crate::error::Error;
use crate::generator::Generator;
use crate::key::KeyType;

pub(crate) trait Curve {
    /// Returns the price of one scalar multiplication.
    fn instructions(&self) -> u64;

    fn generate_secret(&self, generator: &mut Generator) -> Vec<u8> {
        generator.bytes(32)
    }

    fn point_of(&self, secret: &[u8]) -> Result<Vec<u8>, Error>;

    /// Checks a point, and returns its uncompressed form.
    fn normalize(&self, point: &[u8]) -> Result<Vec<u8>, Error> {
        Ok(array_of(point)?.to_vec())
    }

    fn sign(&self, _secret: &[u8], _message: &[u8]) -> Result<Vec<u8>, Error> {
        Err(Error::WrongKeyType)
    }

    fn verify(&self, _point: &[u8], _message: &[u8], _signature: &[u8]) -> Result<bool, Error> {
        Err(Error::WrongKeyType)
    }

    fn agree(&self, _secret: &[u8], _point: &[u8]) -> Result<Vec<u8>, Error> {
        Err(Error::WrongKeyType)
    }
}

pub(crate) fn curve_of(key_type: KeyType) -> Result<&'static dyn Curve, Error> {
    match key_type {
        KeyType::Rsa => Err(Error::WrongKeyType),
        KeyType::P256 => Ok(&Nist {
            _curve: p256::NistP256,
            bits: 256,
            instructions: 150_000,
        }),
        KeyType::P384 => Ok(&Nist {
            _curve: p384::NistP384,
            bits: 384,
            instructions: 500_000,
        }),
        KeyType::P521 => Ok(&Nist {
            _curve: p521::NistP521,
            bits: 521,
            instructions: 750_000,
        }),
        KeyType::Ed25519 => Ok(&Ed25519),
        KeyType::X25519 => Ok(&X25519),
    }
}

struct Nist<C> {
    _curve: C,
    bits: usize,
    instructions: u64,
}

fn scalar_of<C: CurveArithmetic>(secret: &[u8]) -> Result<NonZeroScalar<C>, Error> {
    NonZeroScalar::try_from(secret).map_err(|_| Error::InvalidKey)
}

/// Truncates or pads a digest to the size of the field. No digest is long enough to need a shift on P-521.
fn field_of<C: CurveArithmetic>(digest: &[u8]) -> FieldBytes<C> {
    let mut field = FieldBytes::<C>::default();
    let (size, used) = (field.len(), digest.len().min(field.len()));
    field[size - used..].copy_from_slice(&digest[..used]);
    field
}

impl<C> Curve for Nist<C>
where
    C: PrimeCurve + CurveArithmetic,
    AffinePoint<C>: FromEncodedPoint<C> + ToEncodedPoint<C>,
    FieldBytesSize<C>: ModulusSize,
    Scalar<C>: Invert<Output = CtOption<Scalar<C>>>,
    SignatureSize<C>: ArrayLength<u8>,
{
    fn instructions(&self) -> u64 {
        self.instructions
    }

    fn generate_secret(&self, generator: &mut Generator) -> Vec<u8> {
        loop {
            let mut secret = generator.bytes(self.bits.div_ceil(8));
            secret[0] >>= secret.len() * 8 - self.bits;
            if scalar_of::<C>(&secret).is_ok() {
                return secret;
            }
        }
    }

    fn point_of(&self, secret: &[u8]) -> Result<Vec<u8>, Error> {
        let point = PublicKey::<C>::from_secret_scalar(&scalar_of(secret)?);
        Ok(point.to_encoded_point(false).as_bytes().to_vec())
    }

    fn normalize(&self, point: &[u8]) -> Result<Vec<u8>, Error> {
        // The library also accepts a compact form with the tag 5, which is not standard.
        if !matches!(point.first(), Some(2..=4)) {
            return Err(Error::InvalidKey);
        }
        let point = PublicKey::<C>::from_sec1_bytes(point).map_err(|_| Error::InvalidKey)?;
        Ok(point.to_encoded_point(false).as_bytes().to_vec())
    }

    fn sign(&self, secret: &[u8], digest: &[u8]) -> Result<Vec<u8>, Error> {
        // As in Ed25519, the nonce is a hash of the secret and the message. A seed would be unsafe: a fork of an
        // instance can repeat it with another message, which reveals the key.
        let mut generator = Generator::new(&[b"ECDSA nonce", secret, digest]);
        let nonce = *scalar_of::<C>(&self.generate_secret(&mut generator))?;
        let secret = scalar_of::<C>(secret)?;
        let signed = hazmat::sign_prehashed::<C, Scalar<C>>(&secret, nonce, &field_of::<C>(digest));
        Ok(signed.map_err(|_| Error::InvalidKey)?.0.to_bytes().to_vec())
    }

    fn verify(&self, point: &[u8], digest: &[u8], signature: &[u8]) -> Result<bool, Error> {
        let point = PublicKey::<C>::from_sec1_bytes(point).map_err(|_| Error::InvalidKey)?;
        let checked = Signature::<C>::from_slice(signature).and_then(|signature| {
            hazmat::verify_prehashed(&point.to_projective(), &field_of::<C>(digest), &signature)
        });
        Ok(checked.is_ok())
    }

    fn agree(&self, secret: &[u8], point: &[u8]) -> Result<Vec<u8>, Error> {
        let point = PublicKey::<C>::from_sec1_bytes(point).map_err(|_| Error::InvalidKey)?;
        let shared: AffinePoint<C> = (point.to_projective() * *scalar_of::<C>(secret)?).into();
        Ok(shared.x().to_vec())
    }
}

const CURVE25519_INSTRUCTIONS: u64 = 40_000;

fn array_of(bytes: &[u8]) -> Result<[u8; 32], Error> {
    bytes.try_into().map_err(|_| Error::InvalidKey)
}

struct Ed25519;

impl Curve for Ed25519 {
    fn instructions(&self) -> u64 {
        CURVE25519_INSTRUCTIONS
    }

    fn point_of(&self, secret: &[u8]) -> Result<Vec<u8>, Error> {
        let key = SigningKey::from_bytes(&array_of(secret)?);
        Ok(key.verifying_key().to_bytes().to_vec())
    }

    fn sign(&self, secret: &[u8], message: &[u8]) -> Result<Vec<u8>, Error> {
        let key = SigningKey::from_bytes(&array_of(secret)?);
        Ok(key.sign(message).to_bytes().to_vec())
    }

    fn verify(&self, point: &[u8], message: &[u8], signature: &[u8]) -> Result<bool, Error> {
        let checked = VerifyingKey::from_bytes(&array_of(point)?).and_then(|key| {
            key.verify_strict(message, &ed25519_dalek::Signature::from_slice(signature)?)
        });
        Ok(checked.is_ok())
    }
}

struct X25519;

impl Curve for X25519 {
    fn instructions(&self) -> u64 {
        CURVE25519_INSTRUCTIONS
    }

    fn point_of(&self, secret: &[u8]) -> Result<Vec<u8>, Error> {
        self.agree(secret, &x25519_dalek::X25519_BASEPOINT_BYTES)
    }

    fn agree(&self, secret: &[u8], point: &[u8]) -> Result<Vec<u8>, Error> {
        let shared = x25519_dalek::x25519(array_of(secret)?, array_of(point)?);
        // A point of small order gives zero for every secret.
        let is_zero = shared.iter().fold(0, |all, byte| all | byte) == 0;
        (!is_zero).then(|| shared.to_vec()).ok_or(Error::InvalidKey)
    }
}

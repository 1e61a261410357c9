//! The functions of `troupe-crypto`, which pay for their own work. `crypto/natives.d.ts` describes them.
//!
//! A key is passed and returned as its type followed by its parts. Bad input throws a `TypeError`. A function that
//! needs randomness takes a seed, which the runtime's files draw with `runtime.randomBytes`.

use ::crypto::aes::{self, Direction};
use ::crypto::derivation::{self, Input, ScryptCost};
use ::crypto::formats::{self, Format};
use ::crypto::rsa::{self, EncryptionPadding, SignaturePadding};
use ::crypto::{Hash, KeyType, Meter, elliptic};

use super::primitive_calls::{Call, Outcome, run};
use crate::builtins::support::natives;
use crate::machine::natives::Family;

const SEARCHED_BYTES_PER_INSTRUCTION: u64 = 32;

pub(super) static FAMILY: Family = Family {
    natives: natives! {
        "#native.digest" / 2 => |machine, _, arguments| run(machine, arguments, digest);
        "#native.hmac" / 3 => |machine, _, arguments| run(machine, arguments, hmac);
        "#native.areBytesEqual" / 2 => |machine, _, arguments| run(machine, arguments, are_equal);
        "#native.containsText" / 2 => |machine, _, arguments| run(machine, arguments, contains_text);
        "#native.hkdf" / 5 => |machine, _, arguments| run(machine, arguments, hkdf);
        "#native.pbkdf2" / 5 => |machine, _, arguments| run(machine, arguments, pbkdf2);
        "#native.scrypt" / 6 => |machine, _, arguments| run(machine, arguments, scrypt);
        "#native.aesCbc" / 4 => |machine, _, arguments| run(machine, arguments, aes_cbc);
        "#native.aesCtr" / 5 => |machine, _, arguments| run(machine, arguments, aes_ctr);
        "#native.aesGcm" / 4 => |machine, _, arguments| run(machine, arguments, aes_gcm);
        "#native.aesGcmTag" / 4 => |machine, _, arguments| run(machine, arguments, aes_gcm_tag);
        "#native.aesKeyWrap" / 3 => |machine, _, arguments| run(machine, arguments, aes_key_wrap);
        "#native.normalizeKey" / 1 => |machine, _, arguments| run(machine, arguments, normalize_key);
        "#native.decodeKey" / 2 => |machine, _, arguments| run(machine, arguments, decode_key);
        "#native.encodeKey" / 2 => |machine, _, arguments| run(machine, arguments, encode_key);
        "#native.curveGenerate" / 2 => |machine, _, arguments| run(machine, arguments, curve_generate);
        "#native.curveSign" / 2 => |machine, _, arguments| run(machine, arguments, curve_sign);
        "#native.curveVerify" / 3 => |machine, _, arguments| run(machine, arguments, curve_verify);
        "#native.curveAgree" / 2 => |machine, _, arguments| run(machine, arguments, curve_agree);
        "#native.rsaGenerate" / 3 => |machine, _, arguments| run(machine, arguments, rsa_generate);
        "#native.rsaSign" / 5 => |machine, _, arguments| run(machine, arguments, rsa_sign);
        "#native.rsaVerify" / 5 => |machine, _, arguments| run(machine, arguments, rsa_verify);
        "#native.rsaEncrypt" / 5 => |machine, _, arguments| run(machine, arguments, rsa_encrypt);
        "#native.rsaDecrypt" / 4 => |machine, _, arguments| run(machine, arguments, rsa_decrypt);
    },
    constants: &[],
};

fn digest(call: &mut Call<'_, '_>) -> Outcome {
    let (hash, data) = (Hash::from_name(&call.text()?)?, call.bytes()?);
    Ok(hash.digest(call, &data)?.into())
}

fn hmac(call: &mut Call<'_, '_>) -> Outcome {
    let (hash, key, data) = (
        Hash::from_name(&call.text()?)?,
        call.bytes()?,
        call.bytes()?,
    );
    Ok(hash.hmac(call, &key, &data)?.into())
}

fn are_equal(call: &mut Call<'_, '_>) -> Outcome {
    let (left, right) = (call.bytes()?, call.bytes()?);
    Ok(::crypto::are_equal(call, &left, &right)?.into())
}

fn contains_text(call: &mut Call<'_, '_>) -> Outcome {
    let (data, text) = (call.bytes()?, call.text()?);
    call.spend(data.len() as u64 / SEARCHED_BYTES_PER_INSTRUCTION)?;
    Ok(memchr::memmem::find(&data, text.as_bytes())
        .is_some()
        .into())
}

fn hkdf(call: &mut Call<'_, '_>) -> Outcome {
    let (secret, salt, length) = (&call.bytes()?, &call.bytes()?, call.integer()? as usize);
    let (hash, info) = (Hash::from_name(&call.text()?)?, call.bytes()?);
    Ok(derivation::hkdf(
        call,
        hash,
        Input {
            secret,
            salt,
            length,
        },
        &info,
    )?
    .into())
}

fn pbkdf2(call: &mut Call<'_, '_>) -> Outcome {
    let (secret, salt, length) = (&call.bytes()?, &call.bytes()?, call.integer()? as usize);
    let (hash, iterations) = (Hash::from_name(&call.text()?)?, call.integer()?);
    Ok(derivation::pbkdf2(
        call,
        hash,
        Input {
            secret,
            salt,
            length,
        },
        iterations,
    )?
    .into())
}

fn scrypt(call: &mut Call<'_, '_>) -> Outcome {
    let (secret, salt, length) = (&call.bytes()?, &call.bytes()?, call.integer()? as usize);
    let cost = ScryptCost {
        blocks: call.integer()?,
        block_size: call.integer()?,
        parallelization: call.integer()?,
    };
    Ok(derivation::scrypt(
        call,
        Input {
            secret,
            salt,
            length,
        },
        cost,
    )?
    .into())
}

fn direction_of(name: &str) -> Direction {
    if name == "encrypt" {
        Direction::Encrypt
    } else {
        Direction::Decrypt
    }
}

fn aes_cbc(call: &mut Call<'_, '_>) -> Outcome {
    let direction = direction_of(&call.text()?);
    let (key, iv, data) = (call.bytes()?, call.bytes()?, call.bytes()?);
    Ok(aes::cbc(call, direction, &key, &iv, &data)?.into())
}

fn aes_ctr(call: &mut Call<'_, '_>) -> Outcome {
    let (key, counter, bits) = (call.bytes()?, call.bytes()?, call.integer()?);
    let (offset, data) = (call.integer()?, call.bytes()?);
    Ok(aes::ctr(call, &key, &counter, bits, offset.into(), &data)?.into())
}

fn aes_gcm(call: &mut Call<'_, '_>) -> Outcome {
    let (key, iv, offset, data) = (call.bytes()?, call.bytes()?, call.integer()?, call.bytes()?);
    Ok(aes::gcm_apply(call, &key, &iv, offset.into(), &data)?.into())
}

fn aes_gcm_tag(call: &mut Call<'_, '_>) -> Outcome {
    let (key, iv, additional, data) = (call.bytes()?, call.bytes()?, call.bytes()?, call.bytes()?);
    Ok(aes::gcm_tag(call, &key, &iv, &additional, &data)?.into())
}

fn aes_key_wrap(call: &mut Call<'_, '_>) -> Outcome {
    let (direction, key, data) = (direction_of(&call.text()?), call.bytes()?, call.bytes()?);
    Ok(aes::key_wrap(call, direction, &key, &data)?.into())
}

fn normalize_key(call: &mut Call<'_, '_>) -> Outcome {
    let key = call.key()?;
    Ok(formats::normalize(call, &key)?.into())
}

fn decode_key(call: &mut Call<'_, '_>) -> Outcome {
    let (format, data) = (Format::from_name(&call.text()?)?, call.bytes()?);
    Ok(formats::decode(call, format, &data)?.into())
}

fn encode_key(call: &mut Call<'_, '_>) -> Outcome {
    let (format, key) = (Format::from_name(&call.text()?)?, call.key()?);
    Ok(formats::encode(call, format, &key)?.into())
}

fn curve_generate(call: &mut Call<'_, '_>) -> Outcome {
    let (key_type, seed) = (KeyType::from_name(&call.text()?)?, call.bytes()?);
    Ok(elliptic::generate(call, key_type, &seed)?.into())
}

fn curve_sign(call: &mut Call<'_, '_>) -> Outcome {
    let (message, key) = (call.bytes()?, call.key()?);
    Ok(elliptic::sign(call, &key, &message)?.into())
}

fn curve_verify(call: &mut Call<'_, '_>) -> Outcome {
    let (signature, message, key) = (call.bytes()?, call.bytes()?, call.key()?);
    Ok(elliptic::verify(call, &key, &signature, &message)?.into())
}

fn curve_agree(call: &mut Call<'_, '_>) -> Outcome {
    let (point, key) = (call.bytes()?, call.key()?);
    Ok(elliptic::agree(call, &key, &point)?.into())
}

fn rsa_generate(call: &mut Call<'_, '_>) -> Outcome {
    let (bits, exponent, seed) = (call.integer()?, call.integer()?, call.bytes()?);
    Ok(rsa::generate(call, &seed, bits as usize, exponent)?.into())
}

/// Reads `pkcs1`, or else the length of the salt of PSS, for which `pss` leaves the choice to the operation.
fn signature_padding(name: &str) -> SignaturePadding {
    if name == "pkcs1" {
        return SignaturePadding::Pkcs1;
    }
    let salt_bytes = (name != "pss").then(|| name.parse().unwrap_or(usize::MAX));
    SignaturePadding::Pss { salt_bytes }
}

fn rsa_sign(call: &mut Call<'_, '_>) -> Outcome {
    let (hash, padding) = (
        Hash::from_name(&call.text()?)?,
        signature_padding(&call.text()?),
    );
    let (seed, message, key) = (call.bytes()?, call.bytes()?, call.key()?);
    Ok(rsa::sign(call, &key, hash, padding, &seed, &message)?.into())
}

fn rsa_verify(call: &mut Call<'_, '_>) -> Outcome {
    let (hash, padding) = (
        Hash::from_name(&call.text()?)?,
        signature_padding(&call.text()?),
    );
    let (signature, message, key) = (call.bytes()?, call.bytes()?, call.key()?);
    Ok(rsa::verify(call, &key, hash, padding, &signature, &message)?.into())
}

/// Reads `pkcs1`, or else the hash of OAEP.
fn encryption_padding<'a>(
    name: &str,
    label: &'a [u8],
) -> Result<EncryptionPadding<'a>, ::crypto::Error> {
    if name == "pkcs1" {
        return Ok(EncryptionPadding::Pkcs1);
    }
    Hash::from_name(name).map(|hash| EncryptionPadding::Oaep { hash, label })
}

fn rsa_encrypt(call: &mut Call<'_, '_>) -> Outcome {
    let (name, label) = (call.text()?, call.bytes()?);
    let (seed, message, key) = (call.bytes()?, call.bytes()?, call.key()?);
    Ok(rsa::encrypt(
        call,
        &key,
        encryption_padding(&name, &label)?,
        &seed,
        &message,
    )?
    .into())
}

fn rsa_decrypt(call: &mut Call<'_, '_>) -> Outcome {
    let (name, label, data, key) = (call.text()?, call.bytes()?, call.bytes()?, call.key()?);
    Ok(rsa::decrypt(call, &key, encryption_padding(&name, &label)?, &data)?.into())
}

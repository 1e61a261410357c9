//! AES with keys of 16, 24 or 32 bytes, in the modes CBC, CTR, GCM and KW of RustCrypto.
//!
//! The functions keep no state and add no padding, so a caller can process a message in pieces. GCM is composed of CTR
//! and GHASH, because `aes-gcm` takes only whole messages, and fixes the size of the nonce in a type.

use aes::cipher::{
    BlockDecryptMut, BlockEncryptMut, KeyInit, KeyIvInit, StreamCipher, StreamCipherSeek,
};
use aes::{Aes128, Aes192, Aes256, Block};
use aes_kw::Kek;
use ghash::GHash;
use ghash::universal_hash::UniversalHash;

use crate::error::Error;
use crate::meter::Meter;

const BLOCK_BYTES: usize = 16;
const SETUP_INSTRUCTIONS: u64 = 500;
const BYTE_INSTRUCTIONS: u64 = 2;

/// Whether to encrypt or to decrypt.
#[derive(Clone, Copy, PartialEq, Eq)]
#[expect(missing_docs, reason = "the names say it all")]
pub enum Direction {
    Encrypt,
    Decrypt,
}

/// Evaluates `$body` with `$cipher` as the variant of AES that has keys of this size.
macro_rules! with_cipher {
    ($key:expr, $cipher:ident => $body:expr) => {
        match $key.len() {
            16 => {
                type $cipher = Aes128;
                $body
            }
            24 => {
                type $cipher = Aes192;
                $body
            }
            _ => {
                type $cipher = Aes256;
                $body
            }
        }
    };
}

/// Pays for processing `bytes`, and checks the size of the key.
fn start(meter: &mut dyn Meter, key: &[u8], bytes: usize) -> Result<(), Error> {
    meter.spend(SETUP_INSTRUCTIONS + bytes as u64 * BYTE_INSTRUCTIONS)?;
    matches!(key.len(), 16 | 24 | 32)
        .then_some(())
        .ok_or(Error::InvalidKey)
}

/// Applies the key stream that begins `skipped` bytes into the block of `counter`.
fn apply_stream(key: &[u8], counter: u128, skipped: usize, data: &mut [u8]) {
    with_cipher!(key, Aes => {
        let mut stream = ctr::Ctr128BE::<Aes>::new(key.into(), &counter.to_be_bytes().into());
        stream.seek(skipped);
        stream.apply_keystream(data);
    });
}

fn block_of(bytes: &[u8], name: &'static str) -> Result<u128, Error> {
    let block = bytes.try_into().map_err(|_| Error::InvalidArgument(name))?;
    Ok(u128::from_be_bytes(block))
}

/// Applies CBC to whole blocks.
pub fn cbc(
    meter: &mut dyn Meter,
    direction: Direction,
    key: &[u8],
    iv: &[u8],
    data: &[u8],
) -> Result<Vec<u8>, Error> {
    start(meter, key, data.len())?;
    let iv = block_of(iv, "initialization vector")?.to_be_bytes().into();
    if !data.len().is_multiple_of(BLOCK_BYTES) {
        return Err(Error::InvalidArgument("length of the data"));
    }
    let mut output = data.to_vec();
    let blocks = output.chunks_mut(BLOCK_BYTES).map(Block::from_mut_slice);
    with_cipher!(key, Aes => match direction {
        Direction::Encrypt => {
            let mut mode = cbc::Encryptor::<Aes>::new(key.into(), &iv);
            blocks.for_each(|block| mode.encrypt_block_mut(block));
        }
        Direction::Decrypt => {
            let mut mode = cbc::Decryptor::<Aes>::new(key.into(), &iv);
            blocks.for_each(|block| mode.decrypt_block_mut(block));
        }
    });
    Ok(output)
}

/// Applies CTR to `data`, which starts `offset` bytes into the message. Only the last `bits` of the counter change, and
/// they must not repeat.
pub fn ctr(
    meter: &mut dyn Meter,
    key: &[u8],
    counter: &[u8],
    bits: u32,
    offset: u64,
    data: &[u8],
) -> Result<Vec<u8>, Error> {
    start(meter, key, data.len())?;
    let counter = block_of(counter, "counter")?;
    if !(1..=128).contains(&bits) {
        return Err(Error::InvalidArgument("length of the counter"));
    }
    let mask = u128::MAX >> (128 - bits);
    let last = (u128::from(offset) + data.len() as u128).saturating_sub(1) / 16;
    if !data.is_empty() && last > mask {
        return Err(Error::InvalidArgument("length of the counter"));
    }
    // The library's counter has all 128 bits, so the message is divided where a shorter one returns to zero.
    let (first, skipped) = (
        counter.wrapping_add(u128::from(offset) / 16) & mask,
        offset % 16,
    );
    let unwrapped = (mask - first).saturating_add(1).saturating_mul(16) - u128::from(skipped);
    let mut output = data.to_vec();
    let (before, after) = output.split_at_mut(unwrapped.min(data.len() as u128) as usize);
    apply_stream(key, counter & !mask | first, skipped as usize, before);
    apply_stream(key, counter & !mask, 0, after);
    Ok(output)
}

fn ghash(key: &[u8], first: &[u8], second: &[u8]) -> u128 {
    let mut hash_key = [0; BLOCK_BYTES];
    apply_stream(key, 0, 0, &mut hash_key);
    let mut hash = GHash::new(&hash_key.into());
    let lengths = ((first.len() as u128 * 8) << 64) | (second.len() as u128 * 8);
    for part in [first, second, &lengths.to_be_bytes()] {
        hash.update_padded(part);
    }
    u128::from_be_bytes(hash.finalize().into())
}

/// Returns the counter block that encrypts the tag. The message uses the following ones.
fn gcm_counter(key: &[u8], iv: &[u8]) -> Result<u128, Error> {
    match iv.len() {
        0 => Err(Error::InvalidArgument("initialization vector")),
        12 => block_of(&[iv, &[0, 0, 0, 1]].concat(), "initialization vector"),
        _ => Ok(ghash(key, &[], iv)),
    }
}

/// Encrypts or decrypts `data`, which starts `offset` bytes into a GCM message. Only [`gcm_tag`] authenticates it.
pub fn gcm_apply(
    meter: &mut dyn Meter,
    key: &[u8],
    iv: &[u8],
    offset: u64,
    data: &[u8],
) -> Result<Vec<u8>, Error> {
    start(meter, key, iv.len())?;
    let counter = gcm_counter(key, iv)?.to_be_bytes();
    ctr(meter, key, &counter, 32, offset.saturating_add(16), data)
}

/// Returns the 16 bytes that authenticate a GCM message.
pub fn gcm_tag(
    meter: &mut dyn Meter,
    key: &[u8],
    iv: &[u8],
    additional_data: &[u8],
    ciphertext: &[u8],
) -> Result<Vec<u8>, Error> {
    start(
        meter,
        key,
        iv.len() + additional_data.len() + ciphertext.len(),
    )?;
    let mut tag = ghash(key, additional_data, ciphertext).to_be_bytes();
    apply_stream(key, gcm_counter(key, iv)?, 0, &mut tag);
    Ok(tag.to_vec())
}

/// Wraps or unwraps a key of at least 16 bytes, in multiples of 8 (RFC 3394).
pub fn key_wrap(
    meter: &mut dyn Meter,
    direction: Direction,
    key: &[u8],
    data: &[u8],
) -> Result<Vec<u8>, Error> {
    // Each of the six rounds encrypts a block for every eight bytes.
    start(meter, key, 12 * data.len())?;
    let (bytes_min, output_bytes) = match direction {
        Direction::Encrypt => (16, data.len() + 8),
        Direction::Decrypt => (24, data.len().saturating_sub(8)),
    };
    if data.len() < bytes_min || !data.len().is_multiple_of(8) {
        return Err(Error::InvalidArgument("length of the data"));
    }
    let mut output = vec![0; output_bytes];
    let result = with_cipher!(key, Aes => match direction {
        Direction::Encrypt => Kek::<Aes>::new(key.into()).wrap(data, &mut output),
        Direction::Decrypt => Kek::<Aes>::new(key.into()).unwrap(data, &mut output),
    });
    result.map(|()| output).map_err(|_| Error::Decryption)
}

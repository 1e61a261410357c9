//! AES with keys of 16, 24 or 32 bytes, in the modes CBC, CTR, GCM and KW.
//!
//! The modes are written here because WebCrypto chooses the sizes of counters, nonces and tags at run time, while the
//! libraries fix them in types. They keep no state and add no padding, so a caller can process a message in pieces.

use aes::cipher::{BlockDecrypt, BlockEncrypt, KeyInit};
use aes::{Aes128, Aes192, Aes256, Block};
use ghash::GHash;
use ghash::universal_hash::UniversalHash;
use subtle::ConstantTimeEq;

use crate::error::Error;
use crate::meter::Meter;

const BLOCK_BYTES: usize = 16;
const SETUP_INSTRUCTIONS: u64 = 500;
const BYTE_INSTRUCTIONS: u64 = 2;
/// The initial value of RFC 3394.
const WRAP_CHECK: [u8; 8] = [0xa6; 8];

/// Whether to encrypt or to decrypt.
#[derive(Clone, Copy, PartialEq, Eq)]
#[expect(missing_docs, reason = "the names say it all")]
pub enum Direction {
    Encrypt,
    Decrypt,
}

trait Cipher {
    fn apply(&self, direction: Direction, block: u128) -> u128;
}

impl<T: BlockEncrypt<BlockSize = aes::cipher::consts::U16> + BlockDecrypt> Cipher for T {
    fn apply(&self, direction: Direction, block: u128) -> u128 {
        let mut block = Block::from(block.to_be_bytes());
        match direction {
            Direction::Encrypt => self.encrypt_block(&mut block),
            Direction::Decrypt => self.decrypt_block(&mut block),
        }
        u128::from_be_bytes(block.into())
    }
}

/// Pays for processing `bytes`, and expands the key.
fn start(meter: &mut dyn Meter, key: &[u8], bytes: usize) -> Result<Box<dyn Cipher>, Error> {
    meter.spend(SETUP_INSTRUCTIONS + bytes as u64 * BYTE_INSTRUCTIONS)?;
    match key.len() {
        16 => Ok(Box::new(Aes128::new(key.into()))),
        24 => Ok(Box::new(Aes192::new(key.into()))),
        32 => Ok(Box::new(Aes256::new(key.into()))),
        _ => Err(Error::InvalidKey),
    }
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
    let cipher = start(meter, key, data.len())?;
    let mut previous = block_of(iv, "initialization vector")?;
    let mut output = Vec::with_capacity(data.len());
    for chunk in data.chunks(BLOCK_BYTES) {
        let block = block_of(chunk, "length of the data")?;
        if direction == Direction::Encrypt {
            previous = cipher.apply(direction, block ^ previous);
            output.extend(previous.to_be_bytes());
        } else {
            output.extend((cipher.apply(direction, block) ^ previous).to_be_bytes());
            previous = block;
        }
    }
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
    let cipher = start(meter, key, data.len())?;
    let counter = block_of(counter, "counter")?;
    if !(1..=128).contains(&bits) {
        return Err(Error::InvalidArgument("length of the counter"));
    }
    let mask = u128::MAX >> (128 - bits);
    let mut output = data.to_vec();
    let (mut index, mut skipped) = (u128::from(offset) / 16, (offset % 16) as usize);
    let mut rest = output.as_mut_slice();
    while !rest.is_empty() {
        if index > mask {
            return Err(Error::InvalidArgument("length of the counter"));
        }
        let block = counter & !mask | counter.wrapping_add(index) & mask;
        let stream = cipher.apply(Direction::Encrypt, block).to_be_bytes();
        let (chunk, later) = rest.split_at_mut(rest.len().min(BLOCK_BYTES - skipped));
        for (byte, key) in chunk.iter_mut().zip(&stream[skipped..]) {
            *byte ^= key;
        }
        (rest, index, skipped) = (later, index + 1, 0);
    }
    Ok(output)
}

fn ghash(cipher: &dyn Cipher, first: &[u8], second: &[u8]) -> u128 {
    let mut hash = GHash::new(&cipher.apply(Direction::Encrypt, 0).to_be_bytes().into());
    let lengths = ((first.len() as u128 * 8) << 64) | (second.len() as u128 * 8);
    for part in [first, second, &lengths.to_be_bytes()] {
        hash.update_padded(part);
    }
    u128::from_be_bytes(hash.finalize().into())
}

/// Returns the counter block that encrypts the tag. The message uses the following ones.
fn gcm_counter(cipher: &dyn Cipher, iv: &[u8]) -> Result<u128, Error> {
    match iv.len() {
        0 => Err(Error::InvalidArgument("initialization vector")),
        12 => block_of(&[iv, &[0, 0, 0, 1]].concat(), "initialization vector"),
        _ => Ok(ghash(cipher, &[], iv)),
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
    let counter = gcm_counter(&*start(meter, key, iv.len())?, iv)?.to_be_bytes();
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
    let cipher = start(
        meter,
        key,
        iv.len() + additional_data.len() + ciphertext.len(),
    )?;
    let mask = cipher.apply(Direction::Encrypt, gcm_counter(&*cipher, iv)?);
    Ok((ghash(&*cipher, additional_data, ciphertext) ^ mask)
        .to_be_bytes()
        .to_vec())
}

/// Wraps or unwraps a key of at least 16 bytes, in multiples of 8 (RFC 3394).
pub fn key_wrap(
    meter: &mut dyn Meter,
    direction: Direction,
    key: &[u8],
    data: &[u8],
) -> Result<Vec<u8>, Error> {
    // Each of the six rounds encrypts a block for every eight bytes.
    let cipher = start(meter, key, 12 * data.len())?;
    let is_wrapping = direction == Direction::Encrypt;
    let mut bytes = if is_wrapping {
        [&WRAP_CHECK, data].concat()
    } else {
        data.to_vec()
    };
    let (words @ [_, _, _, ..], []) = bytes.as_chunks_mut::<8>() else {
        return Err(Error::InvalidArgument("length of the data"));
    };
    let count = words.len() - 1;
    for turn in 0..6 * count {
        let step = if is_wrapping {
            turn
        } else {
            6 * count - 1 - turn
        };
        let (at, tweak) = (1 + step % count, (step as u128 + 1) << 64);
        let block = block_of([words[0], words[at]].as_flattened(), "data")?;
        let block = if is_wrapping {
            cipher.apply(direction, block) ^ tweak
        } else {
            cipher.apply(direction, block ^ tweak)
        };
        words[0] = ((block >> 64) as u64).to_be_bytes();
        words[at] = (block as u64).to_be_bytes();
    }
    if is_wrapping {
        return Ok(bytes);
    }
    let is_intact = bool::from(bytes[..8].ct_eq(&WRAP_CHECK));
    is_intact
        .then(|| bytes.split_off(8))
        .ok_or(Error::Decryption)
}

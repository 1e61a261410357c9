//! Derives keys from secrets and passwords. Lengths are in bytes.

use hmac::Hmac;

use crate::error::Error;
use crate::hash::{HASH_INSTRUCTIONS, Hash, with_hash};
use crate::limits::SCRYPT_BYTES_MAX;
use crate::meter::Meter;

/// The cost of mixing 128 bytes twice, as scrypt does with every block of its table.
const SCRYPT_BLOCK_INSTRUCTIONS: u64 = 200;

/// The inputs that all derivations share.
#[derive(Clone, Copy)]
pub struct Input<'a> {
    /// The key material or password.
    pub secret: &'a [u8],
    /// Can be empty.
    pub salt: &'a [u8],
    /// The length of the result.
    pub length: usize,
}

impl Input<'_> {
    /// Pays for the result, each block of which takes `block_instructions` and a pass over the salt.
    fn reserve(
        self,
        meter: &mut dyn Meter,
        hash: Hash,
        block_instructions: u64,
    ) -> Result<Vec<u8>, Error> {
        let blocks = self.length.div_ceil(hash.output_bytes()).max(1) as u64;
        meter.spend(4 * HASH_INSTRUCTIONS + self.secret.len() as u64)?;
        meter.spend(blocks.saturating_mul(block_instructions + self.salt.len() as u64))?;
        meter.allocate(self.length)?;
        Ok(vec![0; self.length])
    }
}

/// HKDF (RFC 5869), for at most 255 digests of output.
pub fn hkdf(
    meter: &mut dyn Meter,
    hash: Hash,
    input: Input<'_>,
    info: &[u8],
) -> Result<Vec<u8>, Error> {
    if input.length > 255 * hash.output_bytes() {
        return Err(Error::InvalidArgument("length"));
    }
    let mut output = input.reserve(meter, hash, 2 * HASH_INSTRUCTIONS + info.len() as u64)?;
    with_hash!(hash, Function => {
        hkdf::Hkdf::<Function>::new(Some(input.salt), input.secret).expand(info, &mut output)
    })
    .map_err(|_| Error::InvalidArgument("length"))?;
    Ok(output)
}

/// PBKDF2 (RFC 8018) with HMAC.
pub fn pbkdf2(
    meter: &mut dyn Meter,
    hash: Hash,
    input: Input<'_>,
    iterations: u32,
) -> Result<Vec<u8>, Error> {
    if iterations == 0 {
        return Err(Error::InvalidArgument("number of iterations"));
    }
    // An iteration hashes two blocks.
    let per_iteration = if hash.output_bytes() > 20 { 512 } else { 256 };
    let mut output = input.reserve(meter, hash, u64::from(iterations) * per_iteration)?;
    with_hash!(hash, Function => {
        pbkdf2::pbkdf2::<Hmac<Function>>(input.secret, input.salt, iterations, &mut output)
    })
    .map_err(|_| Error::InvalidKey)?;
    Ok(output)
}

/// The parameters of scrypt.
#[derive(Clone, Copy)]
pub struct ScryptCost {
    /// `N`, a power of two above 1.
    pub blocks: u32,
    /// `r`.
    pub block_size: u32,
    /// `p`.
    pub parallelization: u32,
}

/// scrypt (RFC 7914).
pub fn scrypt(meter: &mut dyn Meter, input: Input<'_>, cost: ScryptCost) -> Result<Vec<u8>, Error> {
    let invalid = Error::InvalidArgument("cost of scrypt");
    let (blocks, lanes) = (u64::from(cost.blocks), u64::from(cost.parallelization));
    let block_bytes = 128 * u64::from(cost.block_size);
    let bytes = block_bytes.saturating_mul(blocks + lanes);
    if blocks < 2 || !blocks.is_power_of_two() || bytes > SCRYPT_BYTES_MAX {
        return Err(invalid);
    }
    let (logarithm, unused_length) = (blocks.ilog2() as u8, 32);
    let parameters = scrypt::Params::new(
        logarithm,
        cost.block_size,
        cost.parallelization,
        unused_length,
    )
    .map_err(|_| invalid)?;
    let lane_instructions =
        blocks * SCRYPT_BLOCK_INSTRUCTIONS + 4 * (HASH_INSTRUCTIONS + input.salt.len() as u64);
    meter.spend((lanes * u64::from(cost.block_size)).saturating_mul(lane_instructions))?;
    meter.allocate(bytes as usize)?;
    let mut output = input.reserve(meter, Hash::Sha256, HASH_INSTRUCTIONS + lanes * block_bytes)?;
    if !output.is_empty() {
        scrypt::scrypt(input.secret, input.salt, &parameters, &mut output)
            .map_err(|_| Error::InvalidArgument("length"))?;
    }
    Ok(output)
}

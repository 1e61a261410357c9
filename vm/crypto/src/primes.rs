//! Searches for the primes of an RSA key. The `rsa` crate's own search cannot pay for each candidate, or be stopped.

use num_bigint_dig::BigUint;
use num_bigint_dig::prime::probably_prime;

use crate::error::Error;
use crate::generator::Generator;
use crate::meter::Meter;

/// Trial division by the primes below this bound removes 87% of the odd candidates.
const SIEVE_BOUND: u32 = 6000;
const SIEVE_INSTRUCTIONS: u64 = 300_000;
const CANDIDATE_INSTRUCTIONS: u64 = 1_000;
/// The rounds of Miller-Rabin in addition to the Baillie-PSW test, which costs about as much as six more.
const ROUNDS: usize = 4;

/// Returns the price of a modular exponentiation.
pub(crate) fn power_instructions(modulus_bits: usize, exponent_bits: usize) -> u64 {
    let words = modulus_bits.div_ceil(64) as u64;
    (words * words + 64) * exponent_bits as u64 * 3 / 2
}

fn remainder(bytes: &[u8], divisor: u32) -> u32 {
    (bytes.iter()).fold(0, |rest, byte| ((rest << 8) | u32::from(*byte)) % divisor)
}

/// Returns a prime `p` of `bits` bits, of which the top two are set, such that the prime `exponent` does not divide
/// `p - 1`.
pub(crate) fn generate(
    meter: &mut dyn Meter,
    generator: &mut Generator,
    bits: usize,
    exponent: u32,
) -> Result<BigUint, Error> {
    meter.spend(SIEVE_INSTRUCTIONS)?;
    let is_prime = |number: &u32| (2..=number.isqrt()).all(|factor| !number.is_multiple_of(factor));
    let small_primes: Vec<u32> = (3..SIEVE_BOUND).filter(is_prime).collect();
    let (one, two) = (BigUint::from(1u8), BigUint::from(2u8));
    let fixed_bits = (BigUint::from(3u8) << (bits - 2)) | &one;
    'candidates: loop {
        meter.spend(CANDIDATE_INSTRUCTIONS)?;
        let random = BigUint::from_bytes_be(&generator.bytes(bits.div_ceil(8)));
        let candidate = (random >> (bits.next_multiple_of(8) - bits)) | &fixed_bits;
        let bytes = candidate.to_bytes_be();
        for prime in &small_primes {
            meter.spend(2 * bytes.len() as u64)?;
            if remainder(&bytes, *prime) == 0 {
                continue 'candidates;
            }
        }
        if remainder(&bytes, exponent) == 1 {
            continue;
        }
        meter.spend(power_instructions(bits, bits))?;
        if two.modpow(&(&candidate - &one), &candidate) == one {
            meter.spend((ROUNDS as u64 + 6) * power_instructions(bits, bits))?;
            if probably_prime(&candidate, ROUNDS) {
                return Ok(candidate);
            }
        }
    }
}

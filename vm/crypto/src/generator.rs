//! Expands a secret seed into random bytes, as SHA-512 of the seed and a counter.

use rsa::rand_core::{self, CryptoRng, RngCore, impls};
use sha2::{Digest, Sha512};

pub(crate) struct Generator {
    state: Sha512,
    counter: u64,
}

impl Generator {
    /// Different lists of inputs give unrelated streams.
    pub(crate) fn new(inputs: &[&[u8]]) -> Generator {
        let mut hash = Sha512::new();
        for input in inputs {
            hash.update((input.len() as u64).to_be_bytes());
            hash.update(input);
        }
        Generator {
            state: Sha512::new_with_prefix(hash.finalize()),
            counter: 0,
        }
    }

    pub(crate) fn bytes(&mut self, count: usize) -> Vec<u8> {
        let mut bytes = vec![0; count];
        self.fill_bytes(&mut bytes);
        bytes
    }
}

impl RngCore for Generator {
    fn next_u32(&mut self) -> u32 {
        impls::next_u32_via_fill(self)
    }

    fn next_u64(&mut self) -> u64 {
        impls::next_u64_via_fill(self)
    }

    fn fill_bytes(&mut self, bytes: &mut [u8]) {
        for chunk in bytes.chunks_mut(Sha512::output_size()) {
            self.counter += 1;
            let block = self.state.clone().chain_update(self.counter.to_be_bytes());
            chunk.copy_from_slice(&block.finalize()[..chunk.len()]);
        }
    }

    fn try_fill_bytes(&mut self, bytes: &mut [u8]) -> Result<(), rand_core::Error> {
        self.fill_bytes(bytes);
        Ok(())
    }
}

impl CryptoRng for Generator {}

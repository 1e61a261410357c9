//! Overrides `getrandom` in this test binary, so that the seed also determines the randomness of the standard library
//! and tokio: hash map order, `select!` and wake-ups.

use std::sync::OnceLock;

/// Fills every entropy request of this process with the same bytes, derived from the seed.
///
/// # Safety
///
/// As for the C function: `buffer` must have `length` writable bytes.
#[cfg(target_os = "linux")]
#[unsafe(no_mangle)]
pub(crate) unsafe extern "C" fn getrandom(buffer: *mut u8, length: usize, _flags: u32) -> isize {
    static SEED: OnceLock<[u8; 32]> = OnceLock::new();
    let seed = SEED.get_or_init(|| {
        let given = std::env::var("TROUPE_TEST_SEED").unwrap_or_default();
        *blake3::hash(given.as_bytes()).as_bytes()
    });
    for at in 0..length {
        // SAFETY: the caller promises `length` writable bytes.
        unsafe { buffer.add(at).write(seed[at % seed.len()]) };
    }
    isize::try_from(length).unwrap_or(-1)
}

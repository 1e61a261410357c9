//! Compares the primitives with OpenSSL's answers, and checks their handling of budgets and bad input.

#![expect(clippy::unwrap_used, reason = "a test fails by panicking")]

use crypto::aes::{self, Direction};
use crypto::derivation::{self, Input, ScryptCost};
use crypto::formats::{self, Format};
use crypto::rsa::{self, EncryptionPadding, SignaturePadding};
use crypto::{Error, Hash, KeyType, Meter, elliptic};

const MESSAGE: &[u8] = b"a message of 24 bytes...";

struct Budget(u64);

impl Meter for Budget {
    fn spend(&mut self, instructions: u64) -> Result<(), Error> {
        self.0 = self.0.checked_sub(instructions).ok_or(Error::Exhausted)?;
        Ok(())
    }

    fn allocate(&mut self, bytes: usize) -> Result<(), Error> {
        self.spend(bytes as u64)
    }
}

fn answer(name: &str) -> Vec<u8> {
    let mut lines = include_str!("answers.txt").lines();
    let hex = lines
        .find_map(|line| line.strip_prefix(name)?.strip_prefix(' '))
        .unwrap();
    let byte = |at| u8::from_str_radix(&hex[at..at + 2], 16).unwrap();
    (0..hex.len()).step_by(2).map(byte).collect()
}

#[test]
fn the_modes_of_aes_agree_with_openssl() {
    let (meter, key, iv) = (&mut Budget(u64::MAX), &[1; 24], &[255; 16]);
    let mut sealed = aes::gcm_apply(meter, key, iv, 0, &MESSAGE[..5]).unwrap();
    sealed.extend(aes::gcm_apply(meter, key, iv, 5, &MESSAGE[5..]).unwrap());
    sealed.extend(aes::gcm_tag(meter, key, iv, b"header", &sealed).unwrap());
    assert_eq!(sealed, answer("gcm"));
    assert_eq!(aes::ctr(meter, key, iv, 128, 0, MESSAGE), Ok(answer("ctr")));
    assert!(aes::ctr(meter, key, iv, 1, 0, &[0; 33]).is_err());
    assert_eq!(
        aes::cbc(meter, Direction::Encrypt, key, iv, &[0; 32]),
        Ok(answer("cbc"))
    );
    assert_eq!(
        aes::cbc(meter, Direction::Decrypt, key, iv, &answer("cbc")),
        Ok(vec![0; 32])
    );
    assert_eq!(
        aes::key_wrap(meter, Direction::Encrypt, key, MESSAGE),
        Ok(answer("kw"))
    );
    assert_eq!(
        aes::key_wrap(meter, Direction::Decrypt, key, &answer("kw")).unwrap(),
        MESSAGE
    );
    assert_eq!(
        aes::key_wrap(meter, Direction::Decrypt, key, MESSAGE),
        Err(Error::Decryption)
    );
}

#[test]
fn derivations_agree_with_openssl() {
    let meter = &mut Budget(1_000_000);
    let input = Input {
        secret: MESSAGE,
        salt: b"salt",
        length: 40,
    };
    let cost = ScryptCost {
        blocks: 16,
        block_size: 2,
        parallelization: 3,
    };
    assert_eq!(
        derivation::hkdf(meter, Hash::Sha224, input, b"info"),
        Ok(answer("hkdf"))
    );
    assert_eq!(
        derivation::pbkdf2(meter, Hash::Md5, input, 3),
        Ok(answer("pbkdf2"))
    );
    assert_eq!(derivation::scrypt(meter, input, cost), Ok(answer("scrypt")));
    assert_eq!(
        derivation::pbkdf2(meter, Hash::Md5, input, u32::MAX),
        Err(Error::Exhausted)
    );
}

#[test]
fn rsa_agrees_with_openssl() {
    let (meter, hash) = (&mut Budget(u64::MAX), Hash::Sha256);
    let key = &formats::decode(meter, Format::Pkcs8, &answer("rsa")).unwrap();
    assert_eq!(
        formats::encode(meter, Format::Pkcs8, key),
        Ok(answer("rsa"))
    );
    assert_eq!(
        rsa::sign(meter, key, hash, SignaturePadding::Pkcs1, &[], MESSAGE),
        Ok(answer("pkcs1"))
    );
    for (salt_bytes, is_valid) in [
        (Some(7), true),
        (None, true),
        (Some(8), false),
        (Some(usize::MAX), false),
    ] {
        let padding = SignaturePadding::Pss { salt_bytes };
        assert_eq!(
            rsa::verify(meter, key, hash, padding, &answer("pss"), MESSAGE),
            Ok(is_valid)
        );
    }
    let oaep = |label| EncryptionPadding::Oaep {
        hash: Hash::Sha1,
        label,
    };
    assert_eq!(
        rsa::decrypt(meter, key, oaep(&[255]), &answer("oaep")).unwrap(),
        b"hi"
    );
    assert_eq!(
        rsa::decrypt(meter, key, oaep(&[]), &answer("oaep")),
        Err(Error::Decryption)
    );
}

#[test]
fn every_curve_signs_or_agrees_and_survives_encoding() {
    let meter = &mut Budget(u64::MAX);
    let key = formats::decode(meter, Format::Sec1, &answer("ec")).unwrap();
    assert_eq!(formats::encode(meter, Format::Sec1, &key), Ok(answer("ec")));
    let digest = Hash::Sha1.digest(meter, MESSAGE).unwrap();
    assert_eq!(
        elliptic::verify(meter, &key, &answer("ecdsa"), &digest),
        Ok(true)
    );
    for key_type in [
        KeyType::P256,
        KeyType::P384,
        KeyType::P521,
        KeyType::Ed25519,
        KeyType::X25519,
    ] {
        let [key, other] =
            [b"1", b"2"].map(|seed| elliptic::generate(meter, key_type, seed).unwrap());
        let encoded = formats::encode(meter, Format::Pkcs8, &key).unwrap();
        assert_eq!(
            formats::decode(meter, Format::Pkcs8, &encoded).unwrap(),
            key
        );
        if key_type != KeyType::X25519 {
            let signature = elliptic::sign(meter, &key, &digest).unwrap();
            assert_eq!(elliptic::verify(meter, &key, &signature, &digest), Ok(true));
            assert_eq!(
                elliptic::verify(meter, &other, &signature, &digest),
                Ok(false)
            );
        }
        if key_type != KeyType::Ed25519 {
            let shared = elliptic::agree(meter, &key, &other.parts[0]).unwrap();
            assert_eq!(elliptic::agree(meter, &other, &key.parts[0]), Ok(shared));
            assert_eq!(
                elliptic::agree(meter, &key, &[0; 32]),
                Err(Error::InvalidKey)
            );
        }
    }
}

/// Replicas with different builds must agree, so an upgrade of a library must not change these results or their cost.
#[test]
fn results_from_a_seed_never_change() {
    let (meter, hash) = (&mut Budget(1 << 30), Hash::Sha256);
    let key = &rsa::generate(meter, b"seed", 521, 3).unwrap();
    let curve_key = &elliptic::generate(meter, KeyType::P256, b"seed").unwrap();
    let results = [
        formats::encode(meter, Format::Pkcs1, key),
        rsa::sign(
            meter,
            key,
            hash,
            SignaturePadding::Pss { salt_bytes: None },
            b"seed",
            MESSAGE,
        ),
        rsa::encrypt(meter, key, EncryptionPadding::Pkcs1, b"seed", MESSAGE),
        rsa::encrypt(
            meter,
            key,
            EncryptionPadding::Oaep {
                hash: Hash::Md5,
                label: &[],
            },
            b"seed",
            MESSAGE,
        ),
        elliptic::sign(meter, curve_key, MESSAGE),
    ];
    let digest = hash
        .digest(meter, &results.map(Result::unwrap).concat())
        .unwrap();
    assert_eq!(
        (&digest[..4], (1 << 30) - meter.0),
        (&[143, 55, 240, 184][..], 9_482_195)
    );
    assert_eq!(
        rsa::generate(&mut Budget(1_000_000), b"seed", 4096, 3),
        Err(Error::Exhausted)
    );
}

#[test]
fn a_damaged_key_is_an_error_or_the_same_key() {
    let (meter, valid) = (&mut Budget(u64::MAX), answer("rsa"));
    let key = formats::decode(meter, Format::Pkcs8, &valid).unwrap();
    for at in 0..valid.len() {
        let mut damaged = valid.clone();
        damaged[at] ^= 1;
        assert!(formats::decode(meter, Format::Pkcs8, &damaged[..at]).is_err());
        assert!(
            formats::decode(meter, Format::Pkcs8, &damaged)
                .ok()
                .is_none_or(|found| found == key)
        );
    }
    for at in 0..5 {
        for part in [vec![], vec![1], vec![255; 600]] {
            let mut damaged = key.clone();
            damaged.parts[at] = part;
            assert!(formats::normalize(meter, &damaged).is_err());
        }
    }
}

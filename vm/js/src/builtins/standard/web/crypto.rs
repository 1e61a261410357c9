//! Digests, HMAC and random values.

use hmac::digest::core_api::BlockSizeUser;
use hmac::{Mac, SimpleHmac};
use sha1::Sha1;
use sha2::{Digest, Sha256, Sha384, Sha512};

use super::bytes::{buffer, pay, source_of, utf8_of};
use crate::builtins::support::{argument, natives};
use crate::data::value::Value;
use crate::machine::Machine;
use crate::machine::host::DrawKind;
use crate::machine::natives::Family;
use crate::machine::standard::Completion;

pub(super) static FAMILY: Family = Family {
    natives: natives! {
        "runtime.digest" / 2 => |machine, _, arguments| {
            hash(machine, argument(arguments, 0), None, argument(arguments, 1))
        };
        "runtime.hmac" / 3 => |machine, _, arguments| {
            hash(machine, argument(arguments, 0), Some(argument(arguments, 1)), argument(arguments, 2))
        };
        "runtime.randomBytes" / 1 => random_bytes;
        "runtime.randomUuid" / 0 => random_uuid;
    },
    constants: &[],
};

/// The instructions that a hash costs regardless of its input, for padding and finalization.
const HASH_INSTRUCTIONS: u64 = 200;

/// Returns the digest of `data`, or its HMAC if there is a key.
fn hash<'p>(
    machine: &mut Machine<'p>,
    name: &Value<'p>,
    key: Option<&Value<'p>>,
    data: &Value<'p>,
) -> Completion<'p> {
    let name = utf8_of(machine, name)?;
    let key = key.map(|key| source_of(machine, key)).transpose()?;
    let data = source_of(machine, data)?;
    machine.spend(HASH_INSTRUCTIONS + (data.len() + key.as_ref().map_or(0, Vec::len)) as u64)?;
    let key = key.as_deref();
    let output = match name.as_str() {
        "SHA-1" => hash_with::<Sha1>(key, &data),
        "SHA-256" => hash_with::<Sha256>(key, &data),
        "SHA-384" => hash_with::<Sha384>(key, &data),
        "SHA-512" => hash_with::<Sha512>(key, &data),
        _ => None,
    };
    match output {
        Some(output) => buffer(machine, output),
        None => Err(machine.type_error("the hash must be SHA-1, SHA-256, SHA-384 or SHA-512")),
    }
}

fn hash_with<Hash: Digest + BlockSizeUser>(key: Option<&[u8]>, data: &[u8]) -> Option<Vec<u8>> {
    let Some(key) = key else {
        return Some(Hash::digest(data).to_vec());
    };
    let mac = SimpleHmac::<Hash>::new_from_slice(key).ok()?;
    Some(mac.chain_update(data).finalize().into_bytes().to_vec())
}

fn random_bytes<'p>(
    machine: &mut Machine<'p>,
    _: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let count = machine.to_index(argument(arguments, 0))? as usize;
    machine.spend(HASH_INSTRUCTIONS / 4)?;
    pay(machine, count, 1)?;
    let mut bytes = vec![0; count];
    if machine.is_deploying_package() {
        // A fixed value could become a key. A package that only tests for a generator can catch this.
        let message = "`crypto` gives random values only in a running worker";
        return Err(machine.coded_error(crate::codes::STAGE, message));
    }
    machine.host.secure_bytes(&mut bytes)?;
    machine.host.draw(machine, &mut bytes, true);
    let fresh = buffer(machine, bytes)?;
    (machine.host).replay_draw(machine, DrawKind::Bytes(count), fresh)
}

/// Returns a version 4 UUID.
fn random_uuid<'p>(machine: &mut Machine<'p>, _: &Value<'p>, _: &[Value<'p>]) -> Completion<'p> {
    machine.spend(HASH_INSTRUCTIONS / 4)?;
    let mut bytes = [0; 16];
    if machine.is_deploying_package() {
        // Packages name their singletons like this, which all instances share anyway.
        bytes.copy_from_slice(&Sha256::digest(machine.random_bits()?.to_be_bytes())[..16]);
    } else {
        machine.host.secure_bytes(&mut bytes)?;
    }
    machine.host.draw(machine, &mut bytes, true);
    bytes[6] = bytes[6] & 0x0f | 0x40;
    bytes[8] = bytes[8] & 0x3f | 0x80;
    let mut text = format!("{:032x}", u128::from_be_bytes(bytes));
    for at in [20, 16, 12, 8] {
        text.insert(at, '-');
    }
    let fresh = machine.new_text(text)?;
    machine.host.replay_draw(machine, DrawKind::Uuid, fresh)
}

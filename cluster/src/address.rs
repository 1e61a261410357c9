//! Maps addresses to shards.
//!
//! The hashed bytes are fixed, so all nodes and versions agree. Instances with the same key or key group share a shard,
//! regardless of their worker.

mod aliases;

use transport::{Address, ShardId};
use vm::worker::LIMITER_PREFIX;

use crate::hash;
pub use aliases::Aliases;

/// The key of the single instance of a worker without the `key` option.
pub(crate) const DEFAULT_KEY: &str = "default";

/// Returns the shard that owns an address.
///
/// A bare name and its `default` instance map to the name's home shard. Any other instance is placed by its key alone,
/// or by the key's group prefix if it has one (`{customer-7}/order-3`), so that related instances are co-located.
#[must_use]
pub fn shard_of(address: &Address, shard_count: u32) -> ShardId {
    assert!(shard_count > 0, "a cluster has at least one shard");
    let namespace = address.namespace();
    let hash = match address.key() {
        None | Some(DEFAULT_KEY) => hash::name(namespace, address.name()),
        Some(key) => hash::key(namespace, group_of(key)),
    };
    ShardId((hash % u64::from(shard_count)) as u32)
}

/// Returns whether the address is a limiter: the queue in which runs of a worker with `limit` wait to start.
pub fn is_limiter(address: &Address) -> bool {
    let key = address.key();
    key.and_then(|key| key.strip_prefix(LIMITER_PREFIX)) == Some(address.name())
}

/// Returns the part of a key that determines its shard.
pub(crate) fn group_of(key: &str) -> &str {
    let braced = key.strip_prefix('{').and_then(|rest| rest.split_once('}'));
    match braced {
        Some((group, _)) if !group.is_empty() => group,
        _ => key,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use transport::Namespace;

    const SHARDS: u32 = 1 << 20;

    fn at(text: &str) -> ShardId {
        shard_of(&Address::parse(Namespace::default(), text).unwrap(), SHARDS)
    }

    #[test]
    fn instances_of_one_key_are_in_one_shard() {
        assert_eq!(at("Cart/customer-7"), at("Account/customer-7"));
        assert_ne!(at("Cart/customer-7"), at("Cart/customer-8"));
        let elsewhere = Namespace::new("elsewhere").unwrap();
        let elsewhere = Address::parse(elsewhere, "Cart/customer-7").unwrap();
        assert_ne!(at("Cart/customer-7"), shard_of(&elsewhere, SHARDS));
    }

    #[test]
    fn a_key_with_a_group_maps_to_the_shard_of_the_group() {
        assert_eq!(at("Order/{customer-7}/3"), at("Account/customer-7"));
        assert_eq!(at("Order/{customer-7}/3"), at("Order/{customer-7}/4"));
        // A group must be a non-empty prefix.
        assert_ne!(at("Order/3{customer-7}"), at("Account/customer-7"));
        assert_ne!(at("Order/{}3"), at("Order/{}4"));
        assert_ne!(at("Order/{3"), at("Order/{4"));
    }

    #[test]
    fn the_default_instance_is_in_the_home_shard() {
        assert_eq!(at("Report/default"), at("Report"));
        assert_ne!(at("Report/default"), at("Monitor/default"));
        assert_ne!(at("Report"), at("Monitor/Report"));
    }
}

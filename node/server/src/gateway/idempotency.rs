//! Computes the request digest that a shard stores with an idempotency key, to detect reuse for a different request.
//!
//! From semantics version 2, JSON properties are sorted before hashing. A retry of a request from before that upgrade
//! is still recognised, because the gateway also tries the digest of the unsorted properties.

use cluster::codes;
use cluster::command::Idempotency;
use transport::Address;
use vm::Data;
use vm::Semantics;
use vm::text::Text;

use super::{Admitted, Delivery, Gateway, GatewayError};

/// The order in which object properties are hashed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum PropertyOrder {
    /// The order in which the client sent them.
    Sent,
    /// Sorted by name, at every depth.
    Sorted,
}

impl PropertyOrder {
    pub(super) fn other(self) -> PropertyOrder {
        match self {
            PropertyOrder::Sent => PropertyOrder::Sorted,
            PropertyOrder::Sorted => PropertyOrder::Sent,
        }
    }
}

impl Gateway {
    /// Returns the property order for the first attempt of a request.
    pub(super) fn order(&self) -> PropertyOrder {
        if self.supports(Semantics::sorts_request_properties) {
            PropertyOrder::Sorted
        } else {
            PropertyOrder::Sent
        }
    }
}

/// Returns whether a request was rejected for reusing an idempotency key. The caller then retries with the other
/// property order, because an upgrade may have changed the order since the original request was hashed.
pub(super) fn is_reused(result: &Result<Admitted, GatewayError>) -> bool {
    matches!(result, Err(GatewayError::Refused(refusal)) if refusal.code == codes::KEY_REUSED)
}

/// Returns the request's idempotency key and digest, if it has a key. Each hashed part is length-prefixed.
pub(super) fn idempotency(
    delivery: &Delivery,
    order: PropertyOrder,
    kind: &[u8],
    to: &Address,
    values: &[Option<&Data>],
) -> Option<Idempotency> {
    let key = delivery.idempotency_key.clone()?;
    let encoded = |value: &Option<&Data>| match (value, order) {
        (None, _) => Vec::new(),
        (Some(value), PropertyOrder::Sent) => value.encode(),
        (Some(value), PropertyOrder::Sorted) => sorted(value).encode(),
    };
    let to = to.to_string().into_bytes();
    let parts = [kind.to_vec(), to].into_iter();
    let mut hasher = blake3::Hasher::new();
    for part in parts.chain(values.iter().map(encoded)) {
        hasher.update(&(part.len() as u64).to_le_bytes());
        hasher.update(&part);
    }
    Some(Idempotency {
        key,
        digest: *hasher.finalize().as_bytes(),
    })
}

/// Returns `value` with the properties of every object sorted by name.
fn sorted(value: &Data) -> Data {
    let made = match value {
        Data::Array(array) => Data::array(array.items().iter().map(sorted).collect()),
        Data::Object(object) => {
            let properties = object.properties().iter();
            let mut properties: Vec<(Text, Data)> = properties
                .map(|(name, value)| (name.clone(), sorted(value)))
                .collect();
            properties.sort_by(|(one, _), (other, _)| one.iter_units().cmp(other.iter_units()));
            Data::object(properties.into_iter().collect())
        }
        other => return other.clone(),
    };
    made.expect("sorting does not change the nesting depth")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn digest(order: PropertyOrder, message: &str) -> [u8; 32] {
        let delivery = Delivery {
            idempotency_key: Some("pay-7".to_owned()),
            ..Delivery::default()
        };
        let to = Address::bare(transport::Namespace::default(), "Purse").unwrap();
        let value = Data::from_json(message, &vm::Limits::default()).unwrap();
        let made = idempotency(&delivery, order, b"send", &to, &[Some(&value)]);
        made.unwrap().digest
    }

    #[test]
    fn property_order_does_not_affect_the_digest() {
        let sent = "{\"from\":{\"a\":1,\"b\":[{\"x\":1,\"y\":2}]},\"amount\":5}";
        let again = "{\"amount\":5,\"from\":{\"b\":[{\"y\":2,\"x\":1}],\"a\":1}}";
        assert_eq!(
            digest(PropertyOrder::Sorted, sent),
            digest(PropertyOrder::Sorted, again)
        );
        assert_ne!(
            digest(PropertyOrder::Sent, sent),
            digest(PropertyOrder::Sent, again)
        );
        let other = "{\"amount\":6,\"from\":{\"b\":[{\"y\":2,\"x\":1}],\"a\":1}}";
        assert_ne!(
            digest(PropertyOrder::Sorted, sent),
            digest(PropertyOrder::Sorted, other)
        );
        assert_ne!(
            digest(PropertyOrder::Sorted, "[1,2]"),
            digest(PropertyOrder::Sorted, "[2,1]")
        );
    }

    #[test]
    fn stored_digests_are_stable() {
        let stored = "0afa10e79eb25eceab021f0bff6d7f0c4e9047e8330805c59a4ae14c89b19525";
        let hex: String = digest(PropertyOrder::Sent, "{\"from\":\"ann\",\"amount\":5}")
            .iter()
            .map(|byte| format!("{byte:02x}"))
            .collect();
        assert_eq!(hex, stored);
    }
}

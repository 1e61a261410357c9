//! Reads consecutively numbered items, such as history steps, in pages of either order, with a filter.

use std::ops::Range;

use serde::Deserialize;

use crate::gateway::GatewayError;

/// The number of items that one request examines. If the filter matches few, the page is short and has a cursor.
const EXAMINED_MAX: u64 = 10_000;
/// The number of items read at a time once a filter has left a page incomplete.
const CHUNK: u64 = 500;

/// The order of a page.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, utoipa::ToSchema)]
#[serde(rename_all = "lowercase")]
pub(in crate::http) enum Order {
    #[default]
    Oldest,
    Newest,
}

/// The condition that ends a stream.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, utoipa::ToSchema)]
#[serde(rename_all = "lowercase")]
pub(in crate::http) enum Until {
    End,
}

/// A source of numbered items.
pub(in crate::http) trait Items: Sync {
    type Item: Send;

    /// Returns up to `limit` items from number `from`, or fewer if they are large.
    fn read(
        &self,
        from: u64,
        limit: usize,
    ) -> impl Future<Output = Result<Vec<(u64, Self::Item)>, GatewayError>> + Send;

    /// Returns whether the item passes the request's filter.
    fn matches(&self, item: &Self::Item) -> bool;

    /// Returns the approximate size of the item in bytes.
    fn bytes(item: &Self::Item) -> usize;
}

/// Returns a page of the matching items in `range`, and the part of `range` that is left.
pub(in crate::http) async fn page<S: Items>(
    source: &S,
    mut range: Range<u64>,
    order: Order,
    limit: usize,
) -> Result<(Vec<(u64, S::Item)>, Range<u64>), GatewayError> {
    let (mut found, mut bytes, mut examined, mut count) = (Vec::new(), 0, 0, limit as u64);
    while !range.is_empty() && examined < EXAMINED_MAX {
        let items = match order {
            Order::Oldest => {
                source
                    .read(range.start, count.min(range.end - range.start) as usize)
                    .await?
            }
            Order::Newest => {
                read_last(
                    source,
                    range.end.saturating_sub(count).max(range.start)..range.end,
                )
                .await?
            }
        };
        if items.is_empty() {
            // The rest was pruned in the meantime.
            return Ok((found, 0..0));
        }
        for (number, item) in items {
            match order {
                Order::Oldest => range.start = number + 1,
                Order::Newest => range.end = number,
            }
            // Large items count for more, so that a filter does not read gigabytes.
            examined += 1 + S::bytes(&item) as u64 / 4096;
            if source.matches(&item) {
                bytes += S::bytes(&item);
                found.push((number, item));
            }
            if found.len() == limit || bytes >= cluster::limits::PAGE_BYTES_MAX {
                return Ok((found, range));
            }
        }
        count = CHUNK;
    }
    Ok((found, range))
}

/// Returns the last items of `range` that one read can hold, newest first.
async fn read_last<S: Items>(
    source: &S,
    mut range: Range<u64>,
) -> Result<Vec<(u64, S::Item)>, GatewayError> {
    loop {
        let mut items = source
            .read(range.start, (range.end - range.start) as usize)
            .await?;
        items.retain(|(number, _)| *number < range.end);
        match items.last() {
            // The size limit ended the read early. Skip ahead, since only the end of the range is wanted.
            Some((last, _)) if last + 1 < range.end => {
                range.start = (range.end - items.len() as u64).max(range.start + 1);
            }
            _ => {
                items.reverse();
                return Ok(items);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The items 5 to 99, of which a read returns at most three. The filter matches multiples of 10.
    struct Tens;

    impl Items for Tens {
        type Item = u64;

        async fn read(&self, from: u64, limit: usize) -> Result<Vec<(u64, u64)>, GatewayError> {
            Ok((from.max(5)..100)
                .take(limit.min(3))
                .map(|number| (number, number))
                .collect())
        }

        fn matches(&self, item: &u64) -> bool {
            item.is_multiple_of(10)
        }

        fn bytes(_: &u64) -> usize {
            1
        }
    }

    #[tokio::test]
    async fn pages_in_both_orders_list_each_match_once() {
        for order in [Order::Oldest, Order::Newest] {
            let (mut all, mut range) = (Vec::new(), 1..100);
            while !range.is_empty() {
                let (items, rest) = page(&Tens, range, order, 4).await.unwrap();
                assert!(items.len() <= 4);
                all.extend(items.into_iter().map(|(number, _)| number));
                range = rest;
            }
            if order == Order::Newest {
                all.reverse();
            }
            assert_eq!(all, [10, 20, 30, 40, 50, 60, 70, 80, 90]);
        }
    }
}

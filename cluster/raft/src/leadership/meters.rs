//! Measures the requests that a group's leader sends to each service or host with a rate.
//!
//! Permits are granted at even intervals, but an outage can hold their requests back and then let all go at once.

use cluster::dispatch::RatePermit;
use cluster::limits::RATE_CATCH_UP_MS;
use cluster::record::Rate;
use parking_lot::Mutex;
use transport::Address;

/// How far requests may be ahead of their rate: as far as their permits, plus the jitter of a commit.
const TOLERANCE_US: u64 = (RATE_CATCH_UP_MS + 150) * 1000;

/// The meters of the targets whose latest interval has not ended.
#[derive(Default)]
pub struct RateMeters(Mutex<Vec<Meter>>);

struct Meter {
    target: Address,
    rate: Rate,
    /// The end of the latest request's interval, in microseconds of shard time.
    end_us: u64,
}

impl Meter {
    /// A changed rate has its own meter, so that the interval of a lower one does not delay it.
    fn measures(&self, permit: &RatePermit) -> bool {
        self.rate == permit.rate && self.target == permit.target
    }
}

impl RateMeters {
    /// Counts a request and returns the end of its interval, or `None` if it would exceed the rate.
    pub(super) fn charge(&self, permit: &RatePermit, now_ms: u64) -> Option<u64> {
        let now_us = now_ms.saturating_mul(1000);
        let interval_us = permit.rate.interval_us();
        let mut meters = self.0.lock();
        meters.retain(|meter| meter.end_us > now_us);
        let Some(meter) = meters.iter_mut().find(|meter| meter.measures(permit)) else {
            let end_us = now_us.saturating_add(interval_us);
            meters.push(Meter {
                target: permit.target.clone(),
                rate: permit.rate,
                end_us,
            });
            return Some(end_us);
        };
        if meter.end_us - now_us > TOLERANCE_US {
            return None;
        }
        meter.end_us = meter.end_us.saturating_add(interval_us);
        Some(meter.end_us)
    }

    /// Takes back the charge of a request that has reached no receiver, if it is the latest. With refunds for all, any
    /// number of requests could circulate through the queue of a busy host, which would then get them at once.
    pub(super) fn refund(&self, permit: &RatePermit, end_us: u64) {
        let mut meters = self.0.lock();
        if let Some(meter) = meters.iter_mut().find(|meter| meter.measures(permit))
            && meter.end_us == end_us
        {
            meter.end_us = end_us.saturating_sub(permit.rate.interval_us());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn permit(per_second: u64) -> RatePermit {
        RatePermit {
            target: Address::parse(transport::Namespace::default(), "Mail").unwrap(),
            rate: Rate {
                requests: per_second.try_into().unwrap(),
                per_ms: 1000_u64.try_into().unwrap(),
            },
            number: 1,
            is_used: false,
        }
    }

    #[test]
    fn a_burst_is_cut_but_jitter_passes() {
        let meters = RateMeters::default();
        let passes = |now_ms| meters.charge(&permit(5), now_ms).is_some();
        assert!([190, 200, 400, 790, 800].into_iter().all(passes));
        assert_eq!((0..100).filter(|_| passes(60_000)).count(), 2);
        assert!(meters.charge(&permit(50), 60_000).is_some());
    }

    #[test]
    fn only_the_latest_charge_is_refunded() {
        let meters = RateMeters::default();
        let permit = permit(1);
        let first = meters.charge(&permit, 0).unwrap();
        let second = meters.charge(&permit, 1000).unwrap();
        meters.refund(&permit, first);
        assert_eq!(meters.charge(&permit, 1010), None);
        meters.refund(&permit, second);
        assert!(meters.charge(&permit, 1010).is_some());
    }
}

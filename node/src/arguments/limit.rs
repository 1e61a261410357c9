//! Arguments of `troupe limit`.

use clap::{Args, Subcommand};

use super::ClientArguments;
use super::quota::{Limit, count};

/// `troupe limit`
#[derive(Debug, Subcommand)]
pub enum LimitCommand {
    /// List the limits of services and hosts, and their use
    List(ClientArguments),
    /// Set the given limits of a service or host, and leave its other limit unchanged
    Set(LimitArguments),
    /// Remove the limits of a service or host
    Clear(LimitTargetArguments),
}

/// `troupe limit clear`, and the target of `troupe limit set`
#[derive(Debug, Args)]
pub struct LimitTargetArguments {
    /// The service
    #[arg(required_unless_present = "host", conflicts_with = "host")]
    pub service: Option<String>,
    /// An HTTP host instead of a service, such as `api.example.com`
    #[arg(long, value_name = "HOST")]
    pub host: Option<String>,
    #[command(flatten)]
    pub client: ClientArguments,
}

/// `troupe limit set`
#[derive(Debug, Args)]
#[command(group = clap::ArgGroup::new("limits").required(true).multiple(true))]
pub struct LimitArguments {
    /// Maximum number of requests in progress in the whole cluster, or `none` for no limit
    #[arg(long, value_name = "N", group = "limits", value_parser = count)]
    pub concurrency: Option<Limit>,
    /// Maximum number of requests per period in the whole cluster, such as `10/s` or `500/15m`, or `none`
    #[arg(long, value_name = "N/PERIOD", group = "limits", value_parser = rate)]
    pub rate: Option<RateLimit>,
    #[command(flatten)]
    pub target: LimitTargetArguments,
}

/// A rate; both fields are `None` if it is unlimited.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RateLimit {
    pub requests: Option<u64>,
    pub per_ms: Option<u64>,
}

fn rate(text: &str) -> Result<RateLimit, String> {
    if text == "none" {
        return Ok(RateLimit::default());
    }
    let parsed = text.split_once('/').and_then(|(requests, period)| {
        let per_ms = if period.bytes().all(|it| it.is_ascii_alphabetic()) {
            vm::duration_ms(&format!("1{period}"))
        } else {
            vm::duration_ms(period)
        };
        Some((requests.parse().ok()?, per_ms?))
    });
    match parsed {
        Some((requests @ 1.., per_ms @ 1..)) => Ok(RateLimit {
            requests: Some(requests),
            per_ms: Some(per_ms),
        }),
        _ => Err(
            "expected a positive integer and a period, such as `10/s` or `500/15m`, or `none`"
                .to_owned(),
        ),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rate_has_a_count_and_a_period() {
        let parts = |text| rate(text).map(|rate| (rate.requests, rate.per_ms));
        assert_eq!(parts("10/s"), Ok((Some(10), Some(1_000))));
        assert_eq!(parts("500/15m"), Ok((Some(500), Some(900_000))));
        assert_eq!(parts("5/minute"), Ok((Some(5), Some(60_000))));
        assert_eq!(parts("5/1m 30s"), Ok((Some(5), Some(90_000))));
        assert_eq!(parts("5/.5s"), Ok((Some(5), Some(500))));
        assert_eq!(parts("none"), Ok((None, None)));
        for bad in [
            "", "10", "10/", "10/5", "0/s", "1/0s", "-1/s", "1.5/s", "1/apple",
        ] {
            assert!(rate(bad).is_err(), "{bad}");
        }
    }
}

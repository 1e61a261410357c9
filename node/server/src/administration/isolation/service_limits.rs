//! Sets and lists the limits of services and HTTP hosts.
//!
//! Every shard stores each limit, because any of them may send requests to it.

use std::collections::BTreeMap;
use std::num::NonZeroU64;

use api::{ServiceLimitPage, ServiceLimitView, ServiceLimits};
use cluster::BuiltIn;
use cluster::command::Command;
use cluster::outcome::Outcome;
use cluster::record::{GateRecord, Rate, ServiceLimit};
use futures::future::try_join_all;
use transport::{Address, Namespace};
use vm::Semantics;

use crate::administration::Administration;
use crate::gateway::GatewayError;
use crate::gateway::queries::Gates;

const DEFAULT_PERIOD_MS: u64 = 1_000;
const PERIOD_MAX_MS: u64 = 24 * 60 * 60 * 1_000;

/// The receiver of the requests that a limit applies to.
#[derive(Clone, Copy, Debug)]
pub enum LimitTarget<'a> {
    /// A service that is not built in.
    Service(&'a str),
    /// A host name or IP address, with all its ports.
    Host(&'a str),
}

impl LimitTarget<'_> {
    fn address(self, namespace: &Namespace) -> Result<Address, GatewayError> {
        match self {
            LimitTarget::Service(name) if BuiltIn::of(name).is_some() => Err(bad_request(format!(
                "the built-in service {name} cannot have a limit; for `Http`, limit a host"
            ))),
            LimitTarget::Service(name) => Ok(Address::bare(namespace.clone(), name)?),
            LimitTarget::Host(host) => {
                let name = host.trim_end_matches('.').to_ascii_lowercase();
                let is_in_name = |it: char| it.is_ascii_alphanumeric() || "-._".contains(it);
                let bracketed = name.strip_prefix('[').and_then(|it| it.strip_suffix(']'));
                let is_valid = match bracketed {
                    Some(address) => address.parse::<std::net::Ipv6Addr>().is_ok(),
                    None => !name.is_empty() && name.chars().all(is_in_name),
                };
                if !is_valid {
                    return Err(bad_request(format!(
                        "`{host}` is not a host; give a name such as `api.example.com`, without scheme, port or wildcard"
                    )));
                }
                Ok(Address::instance(namespace.clone(), "Http", name)?)
            }
        }
    }
}

fn bad_request(detail: impl Into<String>) -> GatewayError {
    GatewayError::BadRequest(detail.into())
}

fn checked(limits: ServiceLimits) -> Result<ServiceLimit, GatewayError> {
    let positive = |value: u64| {
        NonZeroU64::new(value)
            .ok_or_else(|| bad_request("a limit must be at least 1; omit it for no limit"))
    };
    let rate = match (limits.rate, limits.per_ms) {
        (None, None) => None,
        (None, Some(_)) => return Err(bad_request("`per_ms` requires `rate`")),
        (_, Some(per_ms)) if !(1..=PERIOD_MAX_MS).contains(&per_ms) => {
            return Err(bad_request(
                "the period of a rate must be from a millisecond to a day",
            ));
        }
        (Some(requests), per_ms) => Some(Rate {
            requests: positive(requests)?,
            per_ms: positive(per_ms.unwrap_or(DEFAULT_PERIOD_MS))?,
        }),
    };
    let concurrency = limits.concurrency.map(positive).transpose()?;
    Ok(ServiceLimit { concurrency, rate })
}

fn view(target: &Address, record: &GateRecord) -> ServiceLimitView {
    let ServiceLimit { concurrency, rate } = record.limit;
    ServiceLimitView {
        service: target.name().to_owned(),
        host: target.key().map(str::to_owned),
        limits: ServiceLimits {
            concurrency: concurrency.map(NonZeroU64::get),
            rate: rate.map(|rate| rate.requests.get()),
            per_ms: rate.map(|rate| rate.per_ms.get()),
        },
        active: record.active,
        waiting: record.waiting,
    }
}

impl Administration {
    /// Returns the limits of a namespace's services and hosts.
    ///
    /// # Errors
    /// If a shard cannot be read or an upgrade is in progress.
    pub async fn service_limits(
        &self,
        namespace: &Namespace,
    ) -> Result<ServiceLimitPage, GatewayError> {
        if !self.gateway.supports(Semantics::shares_services) {
            return Err(self.gateway.upgrade_in_progress());
        }
        let shards = self.gateway.shards();
        let read = |shard: &_| self.gateway.read(*shard, Gates(namespace.clone()));
        let mut limits = BTreeMap::new();
        for (shard, gates) in shards
            .iter()
            .zip(try_join_all(shards.iter().map(read)).await?)
        {
            for (target, record) in gates {
                // The home shard's record is the one in force, but the others show a change that was interrupted.
                let is_home = cluster::shard_of(&target, shards.len() as u32) == *shard;
                if is_home || !limits.contains_key(&target) {
                    limits.insert(target.clone(), view(&target, &record));
                }
            }
        }
        let limits = limits.into_values().collect();
        Ok(ServiceLimitPage { limits })
    }

    /// Replaces the limits of a service or host, or removes them if `limits` sets none.
    ///
    /// # Errors
    /// If the target or a limit is invalid, or a shard has no leader in time. Repeating the request updates the remaining
    /// shards.
    pub async fn set_service_limits(
        &self,
        namespace: &Namespace,
        target: LimitTarget<'_>,
        limits: ServiceLimits,
    ) -> Result<(), GatewayError> {
        if !self.gateway.supports(Semantics::shares_services) {
            return Err(self.gateway.upgrade_in_progress());
        }
        let command = Command::LimitService(target.address(namespace)?, checked(limits)?);
        let set = |shard| self.gateway.propose(shard, command.clone());
        for outcome in try_join_all(self.gateway.shards().into_iter().map(set)).await? {
            if let Outcome::Rejected(refusal) = outcome {
                return Err(GatewayError::Refused(refusal));
            }
        }
        Ok(())
    }
}

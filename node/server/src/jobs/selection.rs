//! The instances of a batch, which its job stores before it acts.

use std::collections::{BTreeMap, BTreeSet};

use api::InstanceFilter;
use bytes::Bytes;
use cluster::command::Suspension;
use cluster::query::InstanceView;
use futures::{StreamExt, TryStreamExt, stream};
use serde::{Deserialize, Serialize};
use transport::{Address, Namespace, RunId};

use super::checkpoint::encode;
use super::{CONCURRENT, Jobs};
use crate::gateway::{Consistency, GatewayError, undecided_suspension};

/// Limits on a selection, which every node holds in memory.
const SELECTED_MAX: usize = 50_000;
const SELECTION_BYTES_MAX: usize = 4 << 20;
const LISTED_MAX: usize = 1000;

/// An item of a selection. An instance is given as `NAME/KEY`.
#[derive(Serialize, Deserialize)]
#[serde(untagged)]
pub(super) enum Selected {
    Instance(String),
    /// For a decision. Stored since semantics version 7.
    Suspended(String, Suspension),
    /// For an erasure, which must spare a later run with the same key. Stored since semantics version 7.
    Run {
        instance: String,
        run: RunId,
    },
}

/// The use of a selection, which determines the data that it stores for each instance.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Purpose {
    Decision,
    Erasure,
    Other,
}

impl Selected {
    pub(super) fn instance(&self) -> &str {
        match self {
            Selected::Instance(instance)
            | Selected::Suspended(instance, _)
            | Selected::Run { instance, .. } => instance,
        }
    }

    fn of(view: &InstanceView, purpose: Purpose) -> Option<Selected> {
        let instance = plain(&view.address);
        Some(match purpose {
            Purpose::Decision => Selected::Suspended(instance, undecided_suspension(view)?),
            Purpose::Erasure => Selected::Run {
                instance,
                run: view.run,
            },
            Purpose::Other => Selected::Instance(instance),
        })
    }
}

impl Jobs {
    /// Encodes the instances that match a filter.
    pub(super) async fn select(
        &self,
        namespace: &Namespace,
        filter: &InstanceFilter,
        purpose: Purpose,
    ) -> Result<Bytes, GatewayError> {
        let mut selected = BTreeMap::new();
        let mut cursor = None;
        loop {
            let (page, next) = self
                .gateway
                .find_instances(namespace, filter, cursor.as_deref())
                .await?;
            let items = page.iter().filter_map(|view| Selected::of(view, purpose));
            selected.extend(items.map(|item| (item.instance().to_owned(), item)));
            cursor = next;
            if cursor.is_none() || selected.len() > SELECTED_MAX {
                break;
            }
        }
        let selection = encode(&Vec::from_iter(selected.values()));
        if selected.len() > SELECTED_MAX || selection.len() > SELECTION_BYTES_MAX {
            return Err(GatewayError::BadRequest(format!(
                "the filter matches more than a batch can hold ({SELECTED_MAX} instances or {} MiB of keys); narrow \
                 it, or act on a whole worker with `--all`",
                SELECTION_BYTES_MAX >> 20
            )));
        }
        Ok(selection)
    }

    /// Validates and encodes the instances that a request lists.
    pub(super) async fn select_listed(
        &self,
        namespace: &Namespace,
        instances: &[String],
        purpose: Purpose,
    ) -> Result<Bytes, GatewayError> {
        if instances.len() > LISTED_MAX {
            let detail =
                format!("a batch can list at most {LISTED_MAX} instances; use a filter for more");
            return Err(GatewayError::BadRequest(detail));
        }
        let parse = |text: &String| {
            Ok(plain(
                &self
                    .gateway
                    .stored(Address::parse(namespace.clone(), text)?),
            ))
        };
        let instances: BTreeSet<String> = instances
            .iter()
            .map(parse)
            .collect::<Result<_, GatewayError>>()?;
        if purpose != Purpose::Decision {
            return Ok(encode(&instances));
        }
        let reads = stream::iter(instances).map(|instance| async move {
            let target = Address::parse(namespace.clone(), &instance)?;
            let view = self
                .gateway
                .latest_run(&target, Consistency::Linearisable)
                .await?;
            Ok::<_, GatewayError>(view.and_then(|view| Selected::of(&view, purpose)))
        });
        let found: Vec<Option<Selected>> = reads.buffered(CONCURRENT).try_collect().await?;
        Ok(encode(&Vec::from_iter(found.into_iter().flatten())))
    }
}

pub(super) fn decode(selection: &[u8]) -> Result<Vec<Selected>, GatewayError> {
    serde_json::from_slice(selection)
        .map_err(|error| GatewayError::BadRequest(format!("cannot read the selection: {error}")))
}

pub(super) fn plain(address: &Address) -> String {
    format!("{}/{}", address.name(), address.key().unwrap_or("default"))
}

//! Continues the runs that wait for a decision about a write, once the deployed program declares its host as idempotent.
//!
//! A run keeps its own program, which may lack the declaration, and so can also stop long after that deploy. The leader of the
//! system group therefore looks for such runs regularly, and gives each the declaration as its decision.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use api::{InstanceFilter, ProblemGroup};
use cluster::query::InstanceView;
use serde_json::json;
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep};
use transport::{Address, Namespace};

use crate::gateway::{Gateway, GatewayError};

const POLL_EVERY: Duration = Duration::from_secs(1);
/// The longest time between two searches if nothing is deployed.
const SEARCH_EVERY: Duration = Duration::from_secs(10);

/// The deployed program, the size and the latest stop of each problem group at its last search, by its id.
type Searched = BTreeMap<String, (vm::ProgramHash, u64, u64)>;

/// Starts the task that continues such runs.
pub fn continue_declared_writes(gateway: &Arc<Gateway>) -> JoinHandle<()> {
    let gateway = Arc::clone(gateway);
    tokio::spawn(async move {
        let mut searched = Searched::new();
        let mut names = BTreeMap::new();
        let mut due = Instant::now();
        loop {
            sleep(POLL_EVERY).await;
            let system = gateway.system();
            if !gateway.groups().leads_system() || (system.names == names && Instant::now() < due) {
                continue;
            }
            names.clone_from(&system.names);
            let earlier = std::mem::take(&mut searched);
            for namespace in names.keys().map(|(it, _)| it).collect::<BTreeSet<_>>() {
                if let Err(error) = search(&gateway, namespace, &earlier, &mut searched).await {
                    tracing::debug!(%error, %namespace, "cannot continue the writes to declared hosts; retrying");
                }
            }
            due = Instant::now() + SEARCH_EVERY;
        }
    })
}

async fn search(
    gateway: &Gateway,
    namespace: &Namespace,
    earlier: &Searched,
    searched: &mut Searched,
) -> Result<(), GatewayError> {
    let groups = gateway.problem_groups(namespace, None).await?;
    for group in groups
        .all
        .iter()
        .filter(|it| it.code == vm::codes::IN_DOUBT.code)
    {
        let worker = Address::bare(namespace.clone(), &group.worker)?;
        let Some(program) = gateway.deployed_program_of(&worker).await? else {
            continue;
        };
        let state = (program.hash(), group.instances, group.last_ms);
        let hosts = compiler::declared_hosts(&program);
        if earlier.get(&group.id) != Some(&state) && hosts.values().any(|it| it.idempotent) {
            continue_group(gateway, namespace, group, &hosts).await?;
        }
        searched.insert(group.id.clone(), state);
    }
    Ok(())
}

async fn continue_group(
    gateway: &Gateway,
    namespace: &Namespace,
    group: &ProblemGroup,
    hosts: &compiler::Hosts,
) -> Result<(), GatewayError> {
    let filter = InstanceFilter {
        problem: Some(group.id.clone()),
        ..InstanceFilter::default()
    };
    let decision = json!({ "action": "declare", "hosts": hosts });
    let mut cursor = None;
    loop {
        let (views, next) = gateway
            .find_instances(namespace, &filter, cursor.as_deref())
            .await?;
        let is_declared = |host: String| hosts.get(&host).is_some_and(|it| it.idempotent);
        let waiting = views
            .iter()
            .filter(|it| undeclared_host_of(it).is_some_and(is_declared));
        futures::future::try_join_all(waiting.map(|view| gateway.decide(view, &decision))).await?;
        cursor = next;
        if cursor.is_none() {
            return Ok(());
        }
    }
}

/// Returns the host whose declaration would let a suspended run continue. The runtime puts it into the error.
fn undeclared_host_of(view: &InstanceView) -> Option<String> {
    let value: serde_json::Value =
        serde_json::from_str(view.error.as_ref()?.value.as_deref()?).ok()?;
    Some(value["undeclaredHost"].as_str()?.to_owned())
}

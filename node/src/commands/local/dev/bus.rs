//! Connects `troupe dev` to an embedded bus, or to a NATS server in order to use a cluster's services.
//!
//! A development node never joins an existing cluster.

use std::time::Duration;

use anyhow::ensure;
use cluster_raft::rpc::Buses;
use server::composition::embedded_buses;
use server::config::{Config, EMBEDDED};
use transport::{ClusterName, Subjects, SubscribeOptions};

use crate::commands::cluster::node::buses;

/// How long to listen for other nodes on the bus. A running node announces itself several times in this period.
const LISTEN: Duration = Duration::from_millis(1500);

/// Connects to the configured bus. Fails if nodes of the same cluster are running on it.
pub(super) async fn connect(config: &Config) -> anyhow::Result<Buses> {
    if config.bus == EMBEDDED {
        return Ok(embedded_buses());
    }
    let (buses, _) = buses::connect(config).await?;
    let hello = Subjects::new(&ClusterName::new(&config.cluster)?).hello();
    let options = SubscribeOptions::default();
    let mut others = buses.control.subscribe(hello.pattern(), options).await?;
    let received = tokio::time::timeout(LISTEN, others.receive()).await;
    ensure!(
        !matches!(received, Ok(Some(_))),
        "nodes of the cluster `{}` are running on that bus, and this node would join them; stop them, or choose \
         another --cluster and start the services you need for it",
        config.cluster
    );
    Ok(buses)
}

//! Connects a node to the other nodes through the bus and, if configured, through direct connections.
//!
//! Unless `--open` is set, a remote bus requires credentials, and direct connections between machines require TLS.

use std::net::SocketAddr;
use std::sync::Arc;

use anyhow::{Context, ensure};
use cluster_raft::rpc::Buses;
use server::composition::embedded_buses;
use server::config::{Config, EMBEDDED};
use server::secrets;
use transport::{Bus, ClusterName, Subjects};
use transport_direct::{Direct, LaneKind};
use transport_nats::{NatsAuth, NatsBus, NatsOptions};

/// Connects to the bus. Direct connections stay open until the returned [`Direct`] is dropped.
pub(in crate::commands) async fn connect(
    config: &Config,
) -> anyhow::Result<(Buses, Option<Direct>)> {
    let inner = buses(config).await?;
    let Some(options) = config.direct_options() else {
        return Ok((inner, None));
    };
    ensure!(
        config.open || options.tls.is_some() || is_local(&options.listen),
        "E-open: direct connections to `{}` would be unencrypted; put tls.crt, tls.key and ca.crt in the \
         --secrets directory, or pass --open",
        options.listen
    );
    let subjects = Subjects::new(&ClusterName::new(&config.cluster)?);
    let direct = Direct::start(&options, subjects, Arc::clone(&inner.control)).await?;
    let over = |kind, inner| Arc::new(direct.bus(kind, inner)) as Arc<dyn Bus>;
    let buses = Buses {
        control: over(LaneKind::Control, inner.control),
        log: over(LaneKind::Log, inner.log),
        traffic: over(LaneKind::Traffic, inner.traffic),
    };
    Ok((buses, Some(direct)))
}

fn is_local(address: &str) -> bool {
    let parsed = address.parse::<SocketAddr>();
    address.starts_with("localhost:") || parsed.is_ok_and(|address| address.ip().is_loopback())
}

/// Opens three connections, so that votes and heartbeats, log data and worker traffic do not block each other.
async fn buses(config: &Config) -> anyhow::Result<Buses> {
    if config.bus == EMBEDDED {
        return Ok(embedded_buses());
    }
    let options = options(config)?;
    let connect = |purpose: &str| {
        let options = NatsOptions {
            client_name: format!("troupe {} {purpose}", config.name),
            ..options.clone()
        };
        async move {
            let bus = NatsBus::connect(&options).await;
            let bus = bus.context("cannot connect to the bus")?;
            anyhow::Ok(Arc::new(bus) as Arc<dyn Bus>)
        }
    };
    Ok(Buses {
        control: connect("control").await?,
        log: connect("log").await?,
        traffic: connect("traffic").await?,
    })
}

/// Returns the node's NATS options. Fails if the bus is remote, there are no credentials and `open` is not set.
pub(in crate::commands) fn options(config: &Config) -> anyhow::Result<NatsOptions> {
    let subjects = Subjects::new(&ClusterName::new(&config.cluster)?);
    let mut options = NatsOptions {
        inbox: subjects.inbox().as_str().to_owned(),
        ..NatsOptions::new(&config.bus)
    };
    let server = options.server()?;
    if let Some(directory) = &config.secrets {
        if let Some(key) =
            secrets::find(directory, secrets::BUS_KEY).filter(|_| server.is_anonymous)
        {
            options.auth = NatsAuth::File(key);
        }
        options.tls_authority_file = secrets::authority(directory);
        let files = secrets::certificates(directory);
        options.tls_client_files = files.map(|files| (files.certificate, files.key));
    }
    let has_credentials = !server.is_anonymous || options.auth != NatsAuth::None;
    ensure!(
        config.open || server.is_local || has_credentials || options.tls_client_files.is_some(),
        "E-open: the bus `{}` is on another machine, and this node has no credentials for it; pass --secrets with \
         a directory from `troupe secrets new`, put credentials in the URL, or pass --open to connect anonymously",
        transport_nats::redact_urls(&config.bus)
    );
    Ok(options)
}

//! `troupe node`: runs a cluster node until it receives a signal, then hands its shards to other leaders and exits.

pub(in crate::commands) mod buses;

use anyhow::bail;
use cluster_raft::membership::rivals::DISSOLVED;
use server::composition::Node;
use server::config::Config;
use server::telemetry;
use transport_direct::Direct;

use crate::arguments::NodeArguments;
use crate::output;

pub(in crate::commands) fn run(arguments: &NodeArguments) -> anyhow::Result<()> {
    let config = settings(arguments)?;
    if arguments.print_config {
        let bus = transport_nats::redact_urls(&config.bus);
        output::lines(toml::to_string_pretty(&Config { bus, ..config })?.trim_end());
        return Ok(());
    }
    telemetry::start_logs(config.log_format, None);
    crate::commands::runtime()?.block_on(async {
        // Log rotation and closing terminals send this. Without a handler, it would end the node at once.
        let _hangup = tokio::signal::unix::signal(tokio::signal::unix::SignalKind::hangup())?;
        let mut signal = std::pin::pin!(crate::commands::signal());
        let start = async {
            let (buses, direct) = buses::connect(&config).await?;
            anyhow::Ok((Node::start(&config, buses).await?, direct))
        };
        let (node, direct) = tokio::select! {
            started = start => started?,
            signal = &mut signal => {
                signal?;
                tracing::info!("stopped before it had started");
                telemetry::flush_logs();
                // The runtime would wait for the threads of the unfinished start.
                std::process::exit(0);
            }
        };
        tracing::info!(
            name = %config.name, cluster = %config.cluster, http = %node.http,
            bus = %transport_nats::redact_urls(&config.bus), direct = direct.as_ref().map(Direct::address), "node started"
        );
        tokio::select! {
            signal = signal => signal?,
            reason = node.failed() => {
                node.crash().await;
                if reason.starts_with(DISSOLVED) {
                    telemetry::flush_logs();
                    restart()?;
                }
                bail!(reason);
            }
        }
        tracing::info!("leaving: transferring leadership");
        tokio::select! {
            () = node.stop() => tracing::info!("left"),
            _ = crate::commands::signal() => bail!("stopped at once by a second signal"),
        }
        Ok(())
    })
}

/// Restarts the node by replacing this process with the same command, so that no process supervisor is needed.
#[cfg(unix)]
fn restart() -> std::io::Result<()> {
    use std::os::unix::process::CommandExt;
    let mut command = std::process::Command::new(std::env::current_exe()?);
    Err(command.args(std::env::args_os().skip(1)).exec())
}

/// Does nothing: without `exec`, the node exits and relies on a process supervisor to restart it.
#[cfg(not(unix))]
fn restart() -> std::io::Result<()> {
    Ok(())
}

/// Merges the configuration file with the flags and environment variables, and validates the result.
pub(in crate::commands) fn settings(arguments: &NodeArguments) -> anyhow::Result<Config> {
    let mut config = match &arguments.config {
        Some(path) => Config::read(path)?,
        None => Config::default(),
    };
    macro_rules! take {
        ($($field:ident),*) => {$(
            if let Some(value) = &arguments.$field { config.$field = value.clone(); }
        )*};
    }
    take!(
        cluster,
        name,
        bus,
        data,
        http,
        expect,
        shards,
        split_after,
        round_trip_ms,
        log_format,
        console_logs,
        console,
        backup_schedule,
        backup_keep,
        backup_full_every,
        backup_recipients,
        http_allow,
        http_hosts
    );
    macro_rules! take_optional {
        ($($field:ident),*) => {$(
            if arguments.$field.is_some() { config.$field.clone_from(&arguments.$field); }
        )*};
    }
    take_optional!(
        zone,
        groups,
        backup_to,
        otlp,
        spans,
        trace_url,
        public_url,
        secrets,
        direct,
        direct_advertise,
        direct_certificate,
        direct_key,
        direct_authority
    );
    config.replace_member |= arguments.replace_member;
    config.hold_upgrade |= arguments.hold_upgrade;
    config.open |= arguments.open;
    config.plain_http |= arguments.plain_http;
    config.recover_system = arguments.recover_system;
    config.quarantine.clone_from(&arguments.quarantine);
    config.normalized()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_flag_wins_over_the_file() {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(file.path(), "cluster = \"a\"\nhttp = \"0.0.0.0:1\"\n").unwrap();
        let arguments = NodeArguments {
            config: Some(file.path().to_owned()),
            cluster: Some("b".to_owned()),
            ..NodeArguments::default()
        };
        let config = settings(&arguments).unwrap();
        assert_eq!(
            (config.cluster.as_str(), config.http.as_str()),
            ("b", "0.0.0.0:1")
        );
    }

    #[test]
    fn an_unknown_setting_is_named() {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(file.path(), "clutser = \"a\"\n").unwrap();
        let arguments = NodeArguments {
            config: Some(file.path().to_owned()),
            ..NodeArguments::default()
        };
        let error = format!("{:#}", settings(&arguments).unwrap_err());
        assert!(error.contains("clutser"), "{error}");
    }
}

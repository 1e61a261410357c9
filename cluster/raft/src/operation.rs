//! The `tracing` spans of a node's own work, such as snapshots, shard moves and backups.
//!
//! The server exports exactly the INFO spans with the target `troupe::operation`, so none may be created per message or
//! per entry. Each span is the root of its own trace.

use std::fmt::Display;

use cluster::store::GroupId;
use tracing::Span;
use tracing::field::{Empty, display};

use crate::types::{NodeId, SYSTEM};

/// Creates the root span of an operation. It is a macro because a span's name must be a constant.
macro_rules! root_span {
    ($name:literal) => {
        tracing::info_span!(
            target: "troupe::operation",
            parent: None,
            $name,
            troupe.group = Empty,
            troupe.shard = Empty,
            troupe.move_kind = Empty,
            troupe.from = Empty,
            troupe.to = Empty,
            troupe.bytes = Empty,
            otel.status_code = Empty,
            otel.status_description = Empty,
        )
    };
}

/// The kind of an operation, which determines the name of its span.
#[derive(Debug, Clone, Copy)]
pub(crate) enum OperationKind {
    SnapshotBuild,
    SnapshotSend,
    SnapshotInstall,
    ShardMove,
    ReplicaRebuild,
    BackupWrite,
}

/// The span of an operation in progress. If it is dropped before it is finished, it is marked as interrupted.
#[derive(Debug)]
pub(crate) struct Operation {
    span: Span,
    bytes: Option<u64>,
    error: Option<String>,
}

impl Operation {
    pub(crate) fn start(kind: OperationKind) -> Self {
        let span = match kind {
            OperationKind::SnapshotBuild => root_span!("snapshot.build"),
            OperationKind::SnapshotSend => root_span!("snapshot.send"),
            OperationKind::SnapshotInstall => root_span!("snapshot.install"),
            OperationKind::ShardMove => root_span!("shard.move"),
            OperationKind::ReplicaRebuild => root_span!("replica.rebuild"),
            OperationKind::BackupWrite => root_span!("backup.write"),
        };
        Self {
            span,
            bytes: None,
            error: Some("the operation was interrupted".to_owned()),
        }
    }

    /// Sets `troupe.group`, and `troupe.shard` unless it is the system group.
    pub(crate) fn with_group(self, group: GroupId) -> Self {
        self.span.record("troupe.group", i64::from(group.0));
        if group != SYSTEM {
            self.span.record("troupe.shard", i64::from(group.0 - 1));
        }
        self
    }

    /// Sets `troupe.move_kind`, the kind of a shard move.
    pub(crate) fn with_move_kind(self, kind: &str) -> Self {
        self.span.record("troupe.move_kind", kind);
        self
    }

    /// Sets `troupe.from` and `troupe.to`.
    pub(crate) fn with_nodes(self, from: Option<NodeId>, to: Option<NodeId>) -> Self {
        for (field, node) in [("troupe.from", from), ("troupe.to", to)] {
            if let Some(node) = node {
                self.span.record(field, display(transport::NodeId(node)));
            }
        }
        self
    }

    /// Returns the span, for instrumenting the operation's futures.
    pub(crate) fn span(&self) -> Span {
        self.span.clone()
    }

    /// Adds to `troupe.bytes`, which is recorded when the operation ends.
    pub(crate) fn add_bytes(&mut self, bytes: u64) {
        *self.bytes.get_or_insert(0) += bytes;
    }

    pub(crate) fn succeed(mut self) {
        self.error = None;
    }

    pub(crate) fn fail(mut self, error: &dyn Display) {
        self.error = Some(error.to_string());
    }

    pub(crate) fn finish<T, E: Display>(self, result: &Result<T, E>) {
        match result {
            Ok(_) => self.succeed(),
            Err(error) => self.fail(error),
        }
    }
}

impl Drop for Operation {
    fn drop(&mut self) {
        if let Some(bytes) = self.bytes {
            // OpenTelemetry has no unsigned attributes.
            let bytes = i64::try_from(bytes).unwrap_or(i64::MAX);
            self.span.record("troupe.bytes", bytes);
        }
        if let Some(error) = &self.error {
            self.span.record("otel.status_code", "ERROR");
            self.span.record("otel.status_description", error.as_str());
        }
    }
}

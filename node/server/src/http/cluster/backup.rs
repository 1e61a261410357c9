//! `/v1/cluster/backup`: streams a consistent backup of the cluster as one file.
//!
//! An error aborts the connection, so a partial file never looks complete. `?cut=N&from=BYTE` resumes the download of
//! backup `N`, and `DELETE` releases the state that the node retains for resuming.

use std::sync::atomic::Ordering;

use axum::Json;
use axum::body::Body;
use axum::extract::State;
use axum::http::header;
use axum::response::{IntoResponse, Response};
use cluster_raft::backup::Backup;
use serde::Deserialize;

use crate::gateway::GatewayError;
use crate::http::Context;
use crate::http::request::Parameters;

/// `?credentials=true`, or `?cut=N&from=BYTE`
#[derive(Debug, Default, Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
pub(in crate::http) struct ResumeParameters {
    /// The `cut` of an interrupted backup, to resume it.
    cut: Option<u64>,
    /// The byte offset at which to resume.
    from: Option<u64>,
    /// Confirms that the client encrypts the backup, or accepts that it has the cluster's credentials in plain text.
    #[serde(default)]
    #[param(required = false)]
    credentials: bool,
}

/// `POST /v1/cluster/backup`
pub(in crate::http) async fn make(
    State(context): State<Context>,
    Parameters(resume): Parameters<ResumeParameters>,
) -> Result<Response, GatewayError> {
    let backup = match (resume.cut, resume.from) {
        (None, None) => {
            let started = context.administration()?.backup(resume.credentials).await?;
            context
                .has_undecided_backup
                .store(started.is_undecided, Ordering::Relaxed);
            started.backup
        }
        (Some(cut), Some(from)) => context.administration()?.resume_backup(cut, from)?,
        _ => {
            let reason = "pass both `cut` and `from` to resume a backup, or neither to start one";
            return Err(GatewayError::BadRequest(reason.to_owned()));
        }
    };
    tracing::info!(
        cut = backup.head().cut,
        offset = resume.from,
        "backup download started"
    );
    let kind = [(header::CONTENT_TYPE, "application/octet-stream")];
    let body = Body::from_stream(futures::stream::try_unfold(backup, next));
    Ok((kind, body).into_response())
}

/// `?cut=N`
#[derive(Debug, Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
pub(in crate::http) struct ReleaseParameters {
    /// The backup's `cut`.
    cut: u64,
}

/// `DELETE /v1/cluster/backup`
pub(in crate::http) async fn release(
    State(context): State<Context>,
    Parameters(parameters): Parameters<ReleaseParameters>,
) -> Result<Json<api::ReleasedBackup>, GatewayError> {
    context.administration()?.release_backup(parameters.cut)?;
    Ok(Json(api::ReleasedBackup {
        released: parameters.cut,
    }))
}

async fn next(mut backup: Backup) -> std::io::Result<Option<(bytes::Bytes, Backup)>> {
    match backup.read().await {
        Ok(bytes) => Ok(bytes.map(|bytes| (bytes, backup))),
        Err(error) => {
            tracing::error!(cut = backup.head().cut, %error, "backup download failed");
            Err(std::io::Error::other(error))
        }
    }
}
